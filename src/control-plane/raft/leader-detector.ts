/**
 * Lets a follower detect that the leader is gone, long before the election timeout. A probe is a request to
 * the leader's Raft subject, and the leader counts as gone if NATS returns "no responders" twice in a row. A
 * follower probes periodically, and after an advisory, in which NATS reports that a connection of the leader
 * was closed. The Raft driver treats the result as a hint, which starts an election early and decides
 * nothing.
 *
 *   LD1  "No responders" may only mean that the route to the leader's NATS server is down. So it counts
 *        only on a connection that has been up for a second, and has carried messages of this leader.
 */
import { isBatonError } from '../../lib/errors.ts';
import type { ReplicaId } from '../../lib/ids.ts';
import type { BusSubscription } from '../../ports/bus.ts';
import type { Timer } from '../../ports/system.ts';
import type { Subjects } from '../../wire/subjects.ts';
import type { ControlPlaneConfig, ControlPlanePorts } from '../config.ts';
import type { HintSource } from '../monitoring/failover-timeline.ts';

const TRUSTED_AFTER_MS = 1_000;
const PROBE_TIMEOUT_MS = 200;
/**
 * With advisories, periodic probes are only a fallback. They are this many times rarer, and are sent only
 * while a heartbeat is late.
 */
const RARER = 4;
const PROBES_IN_A_ROW = 2;
const NO_PAYLOAD: Uint8Array = new Uint8Array(0);

/** Returns the NATS user of a replica's Raft connection (deploy/nats.conf). */
export const raftUser = (replica: string): string => `replica-${replica}`;

type DetectorConfig = Pick<ControlPlaneConfig, 'replica' | 'heartbeatMs' | 'probeMs' | 'advisories'>;
type DetectorPorts = Pick<ControlPlanePorts, 'clock' | 'raftBus'>;

export class LeaderDetector {
  readonly #config: DetectorConfig;
  readonly #ports: DetectorPorts;
  readonly #subjects: Subjects;
  readonly #onGone: (leader: ReplicaId, source: HintSource) => void;
  #leader: ReplicaId | '' = '';
  #heardSinceUp = false;
  #heardMs = Number.NEGATIVE_INFINITY;
  #timer: Timer | undefined;
  #advisories: BusSubscription | undefined;
  #status: BusSubscription | undefined;
  #stopped = false;

  constructor(
    config: DetectorConfig,
    ports: DetectorPorts,
    subjects: Subjects,
    onGone: (leader: ReplicaId, source: HintSource) => void,
  ) {
    this.#config = config;
    this.#ports = ports;
    this.#subjects = subjects;
    this.#onGone = onGone;
  }

  start(): void {
    const { raftBus } = this.#ports;
    this.#status = raftBus.onStatus(() => {
      this.#heardSinceUp = false;
    });
    if (this.#config.advisories) {
      this.#advisories = raftBus.onPeerDisconnect((user) => {
        if (this.#leader !== '' && user === raftUser(this.#leader)) this.#probe(this.#leader, 'advisory');
      });
    }
  }

  /**
   * Schedules the periodic probes. Each is sent when it is due, even if the one before is still open. A probe
   * gets no result while the leader's process is killed but its connection is not closed yet, and must not
   * delay the next. `PROBE_TIMEOUT_MS` bounds how many are open.
   */
  #schedule(afterMs: number): void {
    const { heartbeatMs, probeMs, advisories } = this.#config;
    const { clock } = this.#ports;
    this.#timer = clock.after(afterMs, () => {
      if (this.#stopped || this.#leader === '') return;
      const untilLateMs = this.#heardMs + heartbeatMs + probeMs - clock.now();
      if (advisories && untilLateMs > 0) return this.#schedule(Math.ceil(untilLateMs));
      this.#probe(this.#leader, 'probe');
      this.#schedule(advisories ? RARER * probeMs : probeMs);
    });
  }

  #probe(leader: ReplicaId, source: HintSource): void {
    void this.isGone(leader).then((isGone) => {
      if (isGone && this.#leader === leader && !this.#stopped) this.#onGone(leader, source);
      return undefined;
    });
  }

  /** Sets the leader to watch. An empty id means that this replica follows none. */
  follow(leader: ReplicaId | ''): void {
    if (this.#leader === leader) return;
    this.#leader = leader;
    this.#heardSinceUp = false;
    // A leader or candidate has nobody to probe, and needs no timer.
    this.#timer?.cancel();
    if (leader !== '' && this.#config.probeMs > 0) this.#schedule(this.#config.probeMs);
  }

  heard(from: ReplicaId): void {
    if (from !== this.#leader) return;
    this.#heardSinceUp = true;
    this.#heardMs = this.#ports.clock.now();
  }

  /** Probes the leader, and returns whether nobody subscribes to its subject (LD1). It never rejects. */
  async isGone(leader: ReplicaId): Promise<boolean> {
    for (let probes = 0; probes < PROBES_IN_A_ROW; probes++) {
      if (!this.#isTrusted() || !(await this.#hasNoResponders(leader))) return false;
    }
    return this.#isTrusted();
  }

  #isTrusted(): boolean {
    const status = this.#ports.raftBus.status();
    return status.up && this.#ports.clock.now() - status.upSinceMs >= TRUSTED_AFTER_MS && this.#heardSinceUp;
  }

  async #hasNoResponders(leader: ReplicaId): Promise<boolean> {
    const subject = this.#subjects.raft(leader, this.#config.replica);
    try {
      await this.#ports.raftBus.request(subject, NO_PAYLOAD, PROBE_TIMEOUT_MS);
      return false;
    } catch (error) {
      return isBatonError(error, 'no-responders');
    }
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#advisories?.unsubscribe();
    this.#status?.unsubscribe();
  }
}
