/**
 * The leader's service that writes the names of new, lost and removed workers and data planes to the
 * replicated table of processes. A new leader would otherwise not know of a process that died before its
 * term. function-logs.ts, histories.ts and observer.ts read the table to report such processes.
 */
import { changedExpectations, changedProcesses } from '../../core/leader/cluster/known-processes.ts';
import { CAPABILITIES } from '../../core/model/capabilities.ts';
import type { KnownProcess } from '../../core/model/metadata.ts';
import { explain } from '../../lib/errors.ts';
import { dataPlaneId } from '../../lib/ids.ts';
import type { Timer } from '../../ports/system.ts';
import type { Leadership } from '../leader/leadership.ts';
import type { LeaderService } from '../leader/service.ts';

const POLL_MS = 1_000;
/** The most rows in one command. */
const BATCH = 500;

export class ProcessNames implements LeaderService {
  readonly #term: Leadership;
  #timer: Timer | undefined;
  #writes = 0;

  constructor(term: Leadership) {
    this.#term = term;
  }

  start(): void {
    const { raft, ports, leader } = this.#term;
    for (const { id, isDataPlane, lostMs } of raft.state.tables.processes.list())
      if (isDataPlane && lostMs === 0) leader.expectReport(dataPlaneId(id), ports.clock.now());
    this.#begin();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  applied(): void {
    this.#begin();
  }

  /**
   * Records that processes were removed for good. It also works for those that have never reported to this
   * leader.
   */
  async remove(ids: readonly string[]): Promise<void> {
    const { raft, ports } = this.#term;
    const wallMs = Math.round(ports.clock.wall());
    const removed = new Set(ids);
    const rows = raft.state.tables.processes
      .list()
      .filter(({ id, isRemoved }) => removed.has(id) && !isRemoved);
    await this.#write(rows.map((row) => ({ ...row, lostMs: row.lostMs || wallMs, isRemoved: true })));
  }

  /**
   * Starts the polls once the version of the replicated state supports these rows. After an upgrade, the
   * state must stay unchanged, with the same hash, until a user's change raises its version.
   */
  #begin(): void {
    const { raft, ports } = this.#term;
    if (raft.state.clusterVersion >= CAPABILITIES.processNames)
      this.#timer ??= ports.clock.after(0, () => void this.#poll());
  }

  /** Writes the changes, and schedules the next poll, which also retries after a failure. */
  async #poll(): Promise<void> {
    const { ports } = this.#term;
    await this.#update().catch((error: unknown) =>
      ports.logger.debug({ error: explain(error) }, 'cannot record the names of processes'),
    );
    if (!this.#term.isOver) this.#timer = ports.clock.after(POLL_MS, () => void this.#poll());
  }

  async #update(): Promise<void> {
    const { raft, ports, leader } = this.#term;
    const times = { wallMs: ports.clock.wall(), termAgeMs: leader.reconstruction().ageMs };
    const heard = leader.heardProcesses();
    await this.#write(changedProcesses(raft.state.tables.processes.list(), heard, times));
    if (raft.state.clusterVersion >= CAPABILITIES.expectedDataPlanes)
      await this.#write(changedExpectations(raft.state.tables.processes.list(), heard));
  }

  async #write(processes: readonly KnownProcess[]): Promise<void> {
    const { raft, fence } = this.#term;
    for (let at = 0; at < processes.length; at += BATCH) {
      const requestId = { base: raft.state.appliedIndex, nonce: `processes-${fence.term}-${++this.#writes}` };
      await raft.propose(
        { kind: 'put-processes', requestId, processes: processes.slice(at, at + BATCH) },
        '',
      );
    }
  }
}
