/**
 * Whoever calls functions: each request ends once (LEDGER), and is answered by a revision that it may go to
 * (R5, R7, R8).
 */
import { Ledger, SERVED } from '../../../../chaos/verifiers/ledger.ts';
import type { ErrorReason } from '../../../../src/data-plane/http/answers.ts';
import type { SimAnswer } from '../../../sim/sim-http.ts';
import type { SimDataPlane } from '../../../sim/members.ts';
import type { World } from '../../../sim/world.ts';
import type { SimReply } from '../../../sim/sim-sandboxes.ts';
import { Request } from '../request.ts';
import type { RoutingChecks } from '../checks/routing.ts';
import type { Committed } from './committed-log.ts';
import type { BusChecks } from './bus-checks.ts';

export class Callers {
  readonly #world: World;
  readonly #busChecks: BusChecks;
  readonly #committed: Committed;
  readonly #traffic: RoutingChecks;
  readonly #ledger = new Ledger();
  readonly #requests: Request[] = [];

  constructor(world: World, busChecks: BusChecks, committed: Committed, traffic: RoutingChecks) {
    this.#world = world;
    this.#busChecks = busChecks;
    this.#committed = committed;
    this.#traffic = traffic;
  }

  get count(): number {
    return this.#requests.length;
  }

  get requests(): readonly Request[] {
    return this.#requests;
  }

  get open(): number {
    return this.#ledger.open;
  }

  /** Undefined: nobody listens there. */
  call(address: string, plane: SimDataPlane): Request | undefined {
    const { process } = plane;
    if (process?.alive !== true) return undefined;
    const { nowMs } = this.#world;
    const request = new Request(address, nowMs);
    this.#committed.catchUp();
    this.#traffic.onCall(request, this.#busChecks.incarnationOf(plane.id));
    const id = this.#ledger.begin({ workload: 'calls', function: address, via: plane.id, dueMs: nowMs });
    const end = (cause: string): void => {
      this.#ledger.end(id, cause, this.#world.nowMs);
      for (const breach of this.#ledger.breaches.splice(0)) this.#world.violation(`LEDGER: ${breach}`);
    };
    const isSent = plane.front.send(`/function/${address}`, [], (answer) => {
      if (!process.alive) return;
      end(answer.status === 200 ? SERVED : `${answer.status} ${answer.reason}`);
      if (request.outcome !== undefined) return;
      request.end(answer.status === 200 ? 'ok' : (answer.reason as ErrorReason));
      this.#judge(request, plane.id, answer);
    });
    if (!isSent) {
      end('nobody listens');
      return undefined;
    }
    process.onExit(() => {
      if (request.outcome !== undefined) return;
      request.end('data plane died');
      end('data plane died');
    });
    this.#requests.push(request);
    return request;
  }

  #judge(request: Request, dataPlane: string, { status, reason, body }: SimAnswer): void {
    const { address } = request;
    this.#committed.catchUp();
    if (reason === 'unknown-function' && !this.#traffic.mayBeUnknown(request))
      this.#world.violation(`R5: ${dataPlane} does not know ${address}, which was acknowledged before`);
    if (status !== 200) return;
    const reply = JSON.parse(body) as SimReply;
    const misled = this.#traffic.misled(request, this.#busChecks.revisionOf(reply.sandbox), reply);
    if (misled !== undefined) this.#world.violation(misled);
  }
}
