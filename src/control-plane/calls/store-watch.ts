/**
 * Checks the store of asynchronous calls every few seconds by writing a probe to it, for leader-calls.ts.
 * The store is a NATS stream of numbered records, which the leader follows to keep an index of the calls.
 * No probe is written until the cluster has queued its first call.
 *
 * Reading would not reveal two faults. A stream whose disk was full still serves reads. And a stream that was
 * restored from an older copy gives new records numbers that the leader has already passed. Such a stream is
 * called rewound, and the leader then rebuilds its index.
 *
 *   QW1  A failure counts once two checks in a row have found it, because elections and restarts of NATS
 *        are shorter.
 *   QW2  Only an acknowledged write proves that the stream went back. A read may come from a server that is
 *        cut off.
 */
import { isFull, type CallRecords } from '../../calls/records.ts';
import { natsServerOf } from '../../core/model/cluster/host.ts';
import { BatonError, explain } from '../../lib/errors.ts';
import { ABSENT_SEQ, removalFaultOf, type StorageFault } from '../../lib/nats/jetstream-health.ts';
import type { Timer } from '../../ports/system.ts';
import type { Leadership } from '../leader/leadership.ts';
import { StoreLeader } from './store-leader.ts';

const CHECK_MS = 3_000;
/**
 * If a check takes longer than this, store-leader.ts examines the NATS servers, and moves the stream's
 * leadership away from a sick one.
 */
const SLOW_CHECK_MS = 300;
/**
 * The key of the probe's record. Its header has the time at which the stream last went back, for later
 * leaders.
 */
const PROBE_KEY = 'probe.leader.write';
const NO_BODY: Uint8Array = new Uint8Array(0);

export const REWOUND =
  'the stream of the queue went back to an older state: later calls and results are lost';

export interface StoreFindings {
  readonly writeError: Error | undefined;
  readonly faults: readonly StorageFault[];
  readonly silentCopies: readonly string[];
  /** The wall-clock time at which the stream last went back, or 0 if it never did. */
  readonly rewoundMs: number;
  /** Returns a NATS server's host, or undefined if `baton host` does not manage that server. */
  readonly hostOf: (server: string) => string | undefined;
}

export interface WatchedIndex {
  /**
   * Returns the stream that the index follows and its last record there, or undefined if there is no index
   * yet.
   */
  position(): { readonly identity: string; readonly seq: number } | undefined;
  rebuild(): void;
}

type Check = Pick<StoreFindings, 'writeError' | 'faults' | 'silentCopies'>;

const PASSED: Check = { writeError: undefined, faults: [], silentCopies: [] };

export class StoreWatch {
  readonly #host: Leadership;
  readonly #records: CallRecords;
  readonly #index: WatchedIndex;
  readonly #leader: StoreLeader | undefined;
  #previous = PASSED;
  #last = PASSED;
  /** The last probe that this leader wrote. */
  #probe: { readonly identity: string; readonly seq: number } | undefined;
  #rewoundMs = 0;
  #timer: Timer | undefined;

  constructor(host: Leadership, records: CallRecords, index: WatchedIndex) {
    this.#host = host;
    this.#records = records;
    this.#index = index;
    const { serverHealth } = host.ports;
    this.#leader =
      serverHealth &&
      new StoreLeader(host, serverHealth, {
        records,
        seq: () => index.position()?.seq ?? 0,
        describe: (server) => [server, this.findings.hostOf(server) ?? []].flat().join(' on '),
      });
  }

  start(): void {
    if (this.#host.isOver) return;
    this.#timer = this.#host.ports.clock.after(CHECK_MS, () => void this.#check().then(() => this.start()));
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** The failures that two checks in a row have found. Elections and restarts of NATS are shorter (QW1). */
  get findings(): StoreFindings {
    const [previous, last] = [this.#previous, this.#last];
    const { hosts } = this.#host.raft.state.tables;
    return {
      writeError: previous.writeError && last.writeError,
      faults: last.faults.filter(({ server }) => previous.faults.some((one) => one.server === server)),
      silentCopies: last.silentCopies.filter((server) => previous.silentCopies.includes(server)),
      rewoundMs: this.#rewoundMs,
      hostOf: (server) => hosts.list().find((host) => natsServerOf(host) === server)?.address,
    };
  }

  async #check(): Promise<void> {
    const leader = this.#leader;
    const slow = leader && this.#host.ports.clock.after(SLOW_CHECK_MS, () => leader.suspect());
    const [faults = [], stream] = await Promise.all([
      this.#host.ports.serverHealth?.faults(),
      this.#checkStream()
        .then(
          (silentCopies) => ({ silentCopies, writeError: undefined }),
          (error: unknown) => ({
            silentCopies: [],
            writeError: error instanceof Error ? error : new Error(String(error)),
          }),
        )
        .finally(() => slow?.cancel()),
    ]);
    if (stream.silentCopies.length > 0) leader?.suspect();
    const isUnexplained = stream.writeError !== undefined && faults.length === 0;
    const sole = isUnexplained ? await this.#faultOfSoleCopy().catch(() => undefined) : undefined;
    this.#previous = this.#last;
    this.#last = { faults: sole === undefined ? faults : [sole], ...stream };
  }

  /**
   * Finds out why writes fail if the stream has only one copy. It removes a record that does not exist, and
   * reads the cause from the error.
   */
  async #faultOfSoleCopy(): Promise<StorageFault | undefined> {
    const { soleServer } = await this.#records.refresh();
    if (soleServer === undefined) return undefined;
    return this.#records.store.remove(ABSENT_SEQ).then(
      () => undefined,
      (error: unknown) => removalFaultOf(soleServer, explain(error)),
    );
  }

  /**
   * Writes the probe, unless the cluster has never queued a call, and returns the copies that do not respond.
   * It checks nothing while the leader has no index.
   */
  async #checkStream(): Promise<readonly string[]> {
    const position = this.#index.position();
    if (position === undefined) return [];
    const { silentCopies = [] } = await this.#records.refresh();
    if (this.#host.raft.state.tables.callStore.note !== undefined) await this.#write(position);
    return silentCopies;
  }

  async #write({ identity, seq: followedSeq }: { identity: string; seq: number }): Promise<void> {
    const { store } = this.#records;
    const { clock, logger } = this.#host.ports;
    const stored = await store.read(PROBE_KEY);
    if (this.#host.isOver) return;
    const expectedSeq = stored?.seq ?? 0;
    this.#rewoundMs = Math.max(this.#rewoundMs, Number(stored?.meta) || 0);
    const result = await store.write({
      key: PROBE_KEY,
      meta: `${this.#rewoundMs}`,
      body: NO_BODY,
      expectedSeq,
    });
    if (result.kind === 'full' && !isFull(await this.#records.refresh()))
      throw new BatonError('unavailable', 'the queue is unavailable: NATS is at a storage limit of its own', {
        hint: 'raise max_file_store of the servers and max_file of the account, or remove their other streams',
      });
    if (result.kind !== 'written') return;
    // A stream that has gone back normally gives the probe a sequence number that the index has already
    // passed. But new calls may have used up those numbers meanwhile. So the loss of the previous probe's
    // record counts as evidence too.
    const isProbeLost = this.#probe?.identity === identity && expectedSeq < this.#probe.seq;
    // The write proves that the stream went back (QW2), unless the stream is a new one. A new stream also has
    // low sequence numbers, and is reported as a loss elsewhere.
    const isRewound =
      (isProbeLost || result.seq <= followedSeq) && (await this.#records.refresh()).identity === identity;
    this.#probe = { identity, seq: result.seq };
    if (!isRewound || this.#host.isOver) return;
    this.#rewoundMs = clock.wall();
    logger.error({}, REWOUND);
    this.#host.event('queue-lost', this.#host.config.cluster, REWOUND);
    this.#index.rebuild();
  }
}
