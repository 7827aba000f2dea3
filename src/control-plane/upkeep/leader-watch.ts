/**
 * Sends the alert that the cluster has no leader, which the leader's own service (alerts.ts) cannot.
 * control-plane.ts runs it on every replica. It keeps its state in memory, because nothing can be committed
 * without a leader.
 */
import { isUp, problemsOf } from '../../api/resources/problems/health.ts';
import type { Observation } from '../../core/alerts/tracker.ts';
import { EMPTY_LEDGER } from '../../core/model/cluster/upkeep.ts';
import { explain } from '../../lib/errors.ts';
import { keysText } from '../../lib/wording.ts';
import type { Timer } from '../../ports/system.ts';
import type { ControlPlaneConfig, ControlPlanePorts } from '../config.ts';
import { PrivateKeys } from '../https/keys.ts';
import type { Replica } from '../replica.ts';
import { Channel, type Sender } from './channel.ts';
import { findingOf } from './findings.ts';

const TICK_MS = 1_000;
/**
 * How long the alert stays valid in Alertmanager. It is short, because a restart of this replica forgets the
 * alert.
 */
const VALID_MS = 300_000;

export class LeaderWatch {
  readonly #self: string;
  readonly #ports: ControlPlanePorts;
  readonly #replica: Replica;
  readonly #sender: Sender;
  /**
   * The channels that send the messages, one for each receiver of alerts that is not paused and does not have
   * the format `heartbeat`. The key is the ciphertext of the receiver's URL, which is new whenever the
   * receiver is replaced.
   */
  #channels = new Map<string, Channel>();
  #timer: Timer | undefined;

  constructor({ cluster, replica: self }: ControlPlaneConfig, ports: ControlPlanePorts, replica: Replica) {
    this.#self = self;
    this.#ports = ports;
    this.#replica = replica;
    this.#sender = {
      cluster,
      ports,
      keys: () => new PrivateKeys(replica.driver().state, ports),
      validMs: VALID_MS,
    };
  }

  start(): void {
    if (this.#ports.callWebhook === undefined || this.#replica.isStopped) return;
    this.#timer = this.#ports.clock.after(TICK_MS, () => void this.#tick());
  }

  stop(): void {
    this.#timer?.cancel();
  }

  async #tick(): Promise<void> {
    this.#followReceivers();
    try {
      const observation = this.#channels.size === 0 ? undefined : await this.#observe();
      for (const channel of this.#channels.values()) void channel.step(observation);
    } catch (error) {
      this.#ports.logger.debug({ error: explain(error) }, 'cannot read the status for alerts');
    }
    this.start();
  }

  #followReceivers(): void {
    const before = this.#channels;
    this.#channels = new Map();
    for (const receiver of this.#replica.driver().state.tables.upkeep.receivers.values()) {
      if (receiver.isPaused || receiver.format === 'heartbeat') continue;
      const key = receiver.url.ciphertext;
      this.#channels.set(
        key,
        before.get(key) ?? new Channel(this.#sender, receiver, EMPTY_LEDGER, () => Promise.resolve()),
      );
    }
  }

  /**
   * Checks whether the cluster has a leader. To avoid duplicate alerts, only the first voting replica among
   * those that reach each other reports that it has none.
   */
  async #observe(): Promise<Observation | undefined> {
    const { leader, isRemoved } = this.#replica.driver().status();
    const led = { findings: [], mayMiss: () => false };
    if (leader !== '' || isRemoved) return led;
    const status = await this.#ports.readStatus?.();
    if (status === undefined) return undefined;
    const { replicas } = status;
    if (replicas.some(({ role }) => role === 'leader')) return led;
    const reporter = replicas.find((one) => isUp(one) && one.voter)?.id ?? this.#self;
    const missing = replicas.filter((one) => !isUp(one)).map(({ id }) => id);
    const view = `${this.#self} ${missing.length === 0 ? 'reaches all replicas' : `cannot reach ${keysText(missing)}`}`;
    const findings = problemsOf(status, undefined, { events: [], nowMs: this.#ports.clock.wall() })
      .filter(({ kind }) => kind === 'leader' && reporter === this.#self)
      .map((problem) => findingOf({ ...problem, text: `${problem.text} (${view})` }));
    return { findings, mayMiss: () => true };
  }
}
