/**
 * A data plane on a memory bus, with a leader that the test speaks for, and sandboxes that do as they are
 * told.
 */
import { MemoryBroker } from '../../../src/adapters/memory-bus/broker.ts';
import type { EndpointChange } from '../../../src/core/model/messages/broadcast.ts';
import { OLDEST_PEER_VERSION } from '../../../src/core/model/capabilities.ts';
import type { DataPlaneReport, LookupReply } from '../../../src/core/model/messages/data-plane-report.ts';
import { NO_INCARNATION } from '../../../src/core/model/fence.ts';
import { routingDigest, type RoutedFunction } from '../../../src/core/model/function.ts';
import { DATA_PLANE_DEFAULTS } from '../../../src/data-plane/config.ts';
import { DataPlane } from '../../../src/data-plane/data-plane.ts';
import { hopHeaders } from '../../../src/data-plane/http/peer-hop.ts';
import {
  clusterId,
  dataPlaneId,
  functionUid,
  replicaId,
  revisionId,
  sandboxId,
  type FunctionUid,
} from '../../../src/lib/ids.ts';
import { prng } from '../../../src/lib/prng.ts';
import type { Bus } from '../../../src/ports/bus.ts';
import type { ByteSource } from '../../../src/ports/byte-stream.ts';
import type { HeaderList } from '../../../src/ports/http-front.ts';
import type {
  Exchange,
  Upstream,
  UpstreamFailure,
  UpstreamHandlers,
  UpstreamRequest,
} from '../../../src/ports/upstream.ts';
import {
  encodeBeacon,
  encodeEndpointBatch,
  encodeEndpointSnapshot,
  encodeSpecBatch,
  encodeSpecSnapshot,
} from '../../../src/wire/broadcast-codec.ts';
import {
  decodeDataPlaneMessage,
  decodeLookup,
  decodePull,
  encodeLookupReply,
  encodePullReply,
} from '../../../src/wire/data-plane-codec.ts';
import { kindOf, subjects } from '../../../src/wire/subjects.ts';
import { EMPTY_BEACON } from '../../fixtures/beacons.ts';
import { SimFront, type SimAnswer } from '../../sim/sim-http.ts';
import { endpoint, owner, routed } from '../dispatch/fixtures.ts';
import { quiet } from '../system/quiet-logger.ts';
import { ManualClock } from '../turn-loop/manual-clock.ts';

/** The address of a trusted proxy. */
export const PROXY = 'proxy';
const CLUSTER = clusterId('c');
const ID = dataPlaneId('dp-1');
const STEP_MS = 10;
const FENCE = { epoch: 1, term: 1 };
const names = subjects(CLUSTER);

/** Under one name, whatever the uid. */
export const ant = (uid: number, concurrency = 0): RoutedFunction =>
  routed({ uid, name: 'ant', concurrency });

/** Say nothing; the first few may fail. */
class Sandboxes implements Upstream {
  readonly sent: string[] = [];
  /** Of the request that came last. */
  headers: HeaderList = [];
  headTimeoutMs = 0;
  failures: UpstreamFailure[] = [];
  #last: UpstreamHandlers | undefined;

  send({ address, headers, headTimeoutMs }: UpstreamRequest, handlers: UpstreamHandlers): Exchange {
    this.sent.push(address);
    this.headers = headers;
    this.headTimeoutMs = headTimeoutMs;
    this.#last = handlers;
    const failure = this.failures.shift();
    if (failure !== undefined) queueMicrotask(() => fail(handlers, failure));
    return { cancel: () => undefined };
  }

  /** Whoever has the request that came last dies of it. */
  crash(): void {
    if (this.#last !== undefined) fail(this.#last, 'lost');
  }

  forget(): void {}

  close(): Promise<void> {
    return Promise.resolve();
  }
}

function fail(handlers: UpstreamHandlers, failure: UpstreamFailure): void {
  handlers.onFailure(failure, new Error(failure));
  handlers.onDone(true);
}

export class Plane {
  readonly sandboxes: Sandboxes = new Sandboxes();
  readonly answers: SimAnswer[] = [];
  /** What the leader says of the name. */
  registered: RoutedFunction | undefined;
  /** Names that the leader was asked about, and the reports that it has heard. */
  readonly lookups: string[] = [];
  readonly reports: DataPlaneReport[] = [];
  /** Requests for a snapshot that have reached the leader. */
  pulls = 0;
  #pullDelayMs = 0;
  #seq = 0;
  #specIndex = 8;
  readonly #functions = new Map([[functionUid(7), ant(7)]]);
  readonly #clock: ManualClock = new ManualClock();
  readonly #front: SimFront;
  readonly #peerFront: SimFront = new SimFront();
  readonly #broker: MemoryBroker = new MemoryBroker(this.#clock, quiet);
  readonly #leader: Bus = this.#broker.connect('replica-r1');
  readonly #dataPlane: DataPlane;

  private constructor(front: SimFront) {
    this.#front = front;
    const address = { host: '127.0.0.1', port: 0 };
    this.#dataPlane = new DataPlane(
      {
        ...DATA_PLANE_DEFAULTS,
        cluster: CLUSTER,
        id: ID,
        caller: address,
        peer: address,
        peerToken: 't',
        isTrustedProxy: (from) => from === PROXY,
      },
      {
        clock: this.#clock,
        random: { ...prng(1), fork: (name) => prng(name) },
        bus: this.#broker.connect('data-plane-dp-1'),
        front,
        peerFront: this.#peerFront,
        upstream: this.sandboxes,
        tableFile: {
          load: () => Promise.resolve(undefined),
          save: () => Promise.resolve(),
          remove: () => Promise.resolve(),
        },
        logger: quiet,
      },
    );
  }

  /** It knows the function `ant(7)`, which has no sandbox. */
  static async open(front: SimFront = new SimFront(), pullDelayMs = 0): Promise<Plane> {
    const plane = new Plane(front);
    plane.#pullDelayMs = pullDelayMs;
    plane.#answerPulls();
    await plane.#dataPlane.start();
    plane.beacon();
    await plane.quiet();
    return plane;
  }

  get isReady(): boolean {
    return this.#dataPlane.isReady;
  }

  /** @param voucherKey the public key that verifies vouchers */
  beacon(voucherKey?: string): void {
    const at = { endpointSeq: this.#seq, specIndex: this.#specIndex, ...(voucherKey && { voucherKey }) };
    const specDigest = [...this.#functions.values()].reduce((sum, fn) => (sum + routingDigest(fn)) >>> 0, 0);
    const beacon = encodeBeacon({ ...EMPTY_BEACON, fence: FENCE, ...at, specDigest, complete: true });
    this.#leader.publish(names.beacon(replicaId('r1')), beacon);
  }

  /** Promises and turns, until nothing more happens by itself. */
  async quiet(): Promise<void> {
    for (let i = 0; i < 40; i++) await this.turn();
  }

  async turn(): Promise<void> {
    this.#clock.turn();
    await Promise.resolve();
  }

  async pass(ms: number): Promise<void> {
    for (const endMs = this.#clock.nowMs + ms; this.#clock.nowMs < endMs;) {
      this.#clock.advance(Math.min(STEP_MS, endMs - this.#clock.nowMs));
      await this.quiet();
    }
  }

  stop(): Promise<void> {
    return this.#dataPlane.stop();
  }

  call(headers: HeaderList = [], method = 'GET'): void {
    this.#front.send('/function/ant', headers, (answer) => this.answers.push(answer), { method });
  }

  /** A request without a length. */
  upload(body: ByteSource): void {
    const request = { method: 'POST', target: '/function/ant', headers: [], remoteAddress: 'client', body };
    this.#front.receive(request, () => undefined);
  }

  /** @returns what the caller does to leave */
  callAndMayLeave(): () => void {
    const request = { target: '/function/ant', headers: [], remoteAddress: 'client' };
    return this.#front.receive(request, () => undefined) ?? (() => undefined);
  }

  /** @param headers of the call @returns those of its answer, once there is one */
  callGrpc(headers: HeaderList): Record<string, string> {
    const answer: Record<string, string> = {};
    const request = {
      method: 'POST',
      target: '/function/ant/a.B/C',
      headers,
      remoteAddress: 'client',
      isGrpc: true,
    };
    this.#front.receive(request, (status, answered) =>
      Object.assign(answer, { status: String(status) }, Object.fromEntries(answered)),
    );
    return answer;
  }

  /** What a caller gets to read. */
  get(target: string, host = ''): { status: number; message: string }[] {
    const answers: { status: number; message: string }[] = [];
    this.#front.receive({ target, host, headers: [], remoteAddress: 'client' }, (status, _headers, body) => {
      const text = body instanceof Uint8Array ? new TextDecoder().decode(body) : '{}';
      answers.push({ status, message: (JSON.parse(text) as { message: string }).message });
    });
    return answers;
  }

  /** Another data plane takes this one for the owner of this revision. */
  callFromPeer(revision: number, queueMs = 60_000): void {
    const hop = { revision: revisionId(revision), queueMs, position: { fence: FENCE, seq: 0 } };
    this.#peerFront.send('/function/ant', hopHeaders(hop, 't'), (answer) => this.answers.push(answer));
  }

  /** The same from a data plane of the last release. */
  callFromOldPeer(revision: number): void {
    const hop = { revision: revisionId(revision), queueMs: 60_000, position: { fence: FENCE, seq: 0 } };
    const headers: HeaderList = hopHeaders(hop, 't').map(([name, value]) => [
      name,
      name === 'x-baton-settings-version' ? `${OLDEST_PEER_VERSION}` : value,
    ]);
    this.#peerFront.send('/function/ant', headers, (answer) => this.answers.push(answer));
  }

  /** The function is deleted; these are put. */
  publish(put: RoutedFunction[]): void {
    this.#tell(20, put, [functionUid(7)]);
  }

  /** The function has changed. */
  change(fn: RoutedFunction): void {
    this.#tell(fn.specIndex, [fn], []);
  }

  #tell(specIndex: number, put: RoutedFunction[], deleted: FunctionUid[]): void {
    const batch = { fence: FENCE, prevSpecIndex: this.#specIndex, specIndex, put, deleted };
    this.#specIndex = specIndex;
    for (const uid of deleted) this.#functions.delete(uid);
    for (const fn of put) this.#functions.set(fn.uid, fn);
    this.#leader.publish(names.specs(replicaId('r1')), encodeSpecBatch(batch));
  }

  /** A sandbox of this revision. */
  start(revision: number, name = `s-${revision}`): void {
    this.#change({ kind: 'put', endpoint: endpoint(name, { revision }) });
  }

  /** It ended by itself. */
  end(revision: number, name: string, why: string, hasExited = true): void {
    this.#change({
      kind: 'withdraw',
      sandbox: sandboxId(name),
      revision: revisionId(revision),
      why,
      hasExited,
    });
  }

  /** Another data plane dispatches for this revision. */
  giveAway(revision: number): void {
    this.#change({ kind: 'owner', revision: revisionId(revision), owner: owner('dp-2') });
  }

  /** This data plane dispatches for this revision. */
  appoint(revision: number): void {
    const self = { ...owner(ID), incarnation: this.reports[0]?.incarnation ?? owner(ID).incarnation };
    this.#change({ kind: 'owner', revision: revisionId(revision), owner: self });
  }

  #change(change: EndpointChange): void {
    const batch = encodeEndpointBatch({ fence: FENCE, seq: ++this.#seq, changes: [change] });
    this.#leader.publish(names.endpoints(replicaId('r1')), batch);
  }

  #answerPulls(): void {
    this.#leader.subscribe(names.leadInbox(FENCE.term), ({ subject, payload, reply }) => {
      switch (kindOf(subject)) {
        case 'pull': {
          const { stream, chunk } = decodePull(payload);
          const bytes =
            stream === 'specs'
              ? encodeSpecSnapshot({ fence: FENCE, specIndex: 8, functions: [ant(7)] })
              : encodeEndpointSnapshot({
                  fence: FENCE,
                  seq: 0,
                  complete: true,
                  endpoints: [],
                  owners: [],
                  withdrawn: [],
                });
          const heard = this.reports.at(-1)?.incarnation ?? NO_INCARNATION;
          const part = encodePullReply({ fence: FENCE, bound: 1, chunk, chunks: 1, bytes, heard });
          const send = (): void => this.#leader.publish(reply, part);
          this.pulls++;
          return this.#pullDelayMs === 0 ? send() : void this.#clock.after(this.#pullDelayMs, send);
        }
        case 'report': {
          const message = decodeDataPlaneMessage(payload);
          if (message.kind === 'report') this.reports.push(message);
          return;
        }
        case 'lookup': {
          this.lookups.push(decodeLookup(payload).name);
          const answer: LookupReply = { fence: FENCE, specIndex: 20, record: this.registered };
          return this.#leader.publish(reply, encodeLookupReply(answer));
        }
        default:
      }
    });
  }
}
