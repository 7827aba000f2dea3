/** Writes the names of new, lost and removed workers to the replicated state, for function-logs.ts. */
import { changedWorkers } from '../../core/leader/known-workers.ts';
import { CAPABILITIES } from '../../core/model/capabilities.ts';
import type { KnownWorker } from '../../core/model/metadata.ts';
import { explain } from '../../lib/errors.ts';
import type { Timer } from '../../ports/system.ts';
import type { Leadership } from '../leader/leadership.ts';
import type { LeaderService } from '../leader/service.ts';

const POLL_MS = 1_000;
/** Rows in one command. */
const BATCH = 500;

export class WorkerNames implements LeaderService {
  readonly #term: Leadership;
  #timer: Timer | undefined;
  #writes = 0;

  constructor(term: Leadership) {
    this.#term = term;
  }

  start(): void {
    this.applied();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** It waits until the cluster's version is recorded, because its command would record it and end the chance to downgrade (CV2). */
  applied(): void {
    const { raft, ports } = this.#term;
    if (raft.state.clusterVersion >= CAPABILITIES.workerNames.replica)
      this.#timer ??= ports.clock.after(0, () => void this.#poll());
  }

  /** Records that workers were removed for good. It also works for those that this leader has never heard. */
  async remove(ids: readonly string[]): Promise<void> {
    const { raft, ports } = this.#term;
    const wallMs = Math.round(ports.clock.wall());
    const removed = new Set(ids);
    const rows = raft.state.tables.workers
      .list()
      .filter(({ id, isRemoved }) => removed.has(id) && !isRemoved);
    await this.#write(rows.map(({ id, lostMs }) => ({ id, lostMs: lostMs || wallMs, isRemoved: true })));
  }

  /** The next poll repeats a failure. */
  async #poll(): Promise<void> {
    const { raft, ports, leader } = this.#term;
    const times = { wallMs: ports.clock.wall(), termAgeMs: leader.reconstruction().ageMs };
    await this.#write(changedWorkers(raft.state.tables.workers.list(), leader.heardWorkers(), times)).catch(
      (error: unknown) => ports.logger.debug({ error: explain(error) }, 'cannot record the names of workers'),
    );
    if (!this.#term.isOver) this.#timer = ports.clock.after(POLL_MS, () => void this.#poll());
  }

  async #write(workers: readonly KnownWorker[]): Promise<void> {
    const { raft, fence } = this.#term;
    for (let at = 0; at < workers.length; at += BATCH) {
      const requestId = { base: raft.state.appliedIndex, nonce: `workers-${fence.term}-${++this.#writes}` };
      await raft.propose({ kind: 'put-workers', requestId, workers: workers.slice(at, at + BATCH) }, '');
    }
  }
}
