/**
 * Fetches the last log lines of an asynchronous call's failed attempt from the workers. When a call has
 * failed for good, its data plane writes a last record, the dead letter. It first asks the leader for these
 * lines, to store them in that record, and leader-calls.ts passes the request here.
 */
import { uidOfCall, type AttemptOutput, type OutputRequest } from '../../core/model/call.ts';
import { NO_FILTER } from '../../core/model/messages/query.ts';
import type { DataPlaneId, SandboxId } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import { sleep } from '../../lib/waiting.ts';
import { encodeAttemptOutput } from '../../wire/call-codec.ts';
import type { Leadership } from '../leader/leadership.ts';
import { workerLogs } from '../monitoring/worker-logs.ts';

/** The wait before the query, because a worker reads a sandbox's output a little after the response. */
const SETTLE_MS = 20;
/** With this many queries to workers in flight, a further request gets no lines. */
const AT_ONCE = 4_096;
const LINE_CHARACTERS = 1_000;

export class AttemptOutputs {
  readonly #term: Leadership;
  #queries = 0;

  constructor(term: Leadership) {
    this.#term = term;
  }

  async answer(to: DataPlaneId, request: OutputRequest): Promise<void> {
    const { ports, subjects, config, fence } = this.#term;
    await sleep(ports.clock, SETTLE_MS);
    if (this.#term.isOver) return;
    const output = { id: request.id, lines: await this.#read(request) };
    ports.bus.publish(subjects.calls(to, config.replica), encodeAttemptOutput(fence, output));
  }

  async #read({ id, sandbox, fromMs, toMs }: OutputRequest): Promise<AttemptOutput['lines']> {
    const { ports, subjects, config, leader } = this.#term;
    if (this.#queries >= AT_ONCE) return undefined;
    // The leader no longer knows the worker of a sandbox that has crashed, so it then asks all.
    const known = leader.workerOf(sandbox as SandboxId);
    const workers = known
      ? [known]
      : leader.workers().flatMap((one) => (one.state === 'alive' ? [one.id] : []));
    const mayLackWorker = known === undefined && !leader.isReconstructed;
    this.#queries += workers.length;
    const { rows, gaps } = await workerLogs({ bus: ports.bus, subjects, self: config.replica }, workers, {
      uid: uidOfCall(id),
      sandbox: '',
      cursors: [],
      newestFirst: true,
      limit: limits.deadLetterLines,
      filter: { ...NO_FILTER, callId: id, sinceMs: fromMs, windows: [{ sandbox, fromMs, toMs }] },
      nameOf: () => '',
    }).finally(() => (this.#queries -= workers.length));
    if (rows.length === 0 && (gaps.length > 0 || workers.length === 0 || mayLackWorker)) return undefined;
    const lines = rows
      .slice(-limits.deadLetterLines)
      .map(({ text }) => (text.length > LINE_CHARACTERS ? `${text.slice(0, LINE_CHARACTERS)}…` : text));
    let bytes = 0;
    // The newest lines that fit into `deadLetterBytes` are returned.
    return lines.slice(
      1 + lines.findLastIndex((line) => (bytes += Buffer.byteLength(line)) > limits.deadLetterBytes),
    );
  }
}
