/**
 * The leader's service for alerts (docs/operate/monitoring.md#alerts), and the API's backend for their
 * receivers, which are URLs. Each receiver that is not paused has a channel (channel.ts). While there is one,
 * the service observes the cluster's problems periodically (observer.ts), and passes the latest observation
 * to the channels. A channel's ledger, its record of open alerts, is replicated, so the next leader continues
 * from it.
 */
import type {
  AlertsBackend,
  NewReceiver,
  CountedProblems,
  UpkeepChange,
} from '../../api/server/upkeep-backend.ts';
import { STEP_MS, type Observation } from '../../core/alerts/tracker.ts';
import { canonical } from '../../core/model/canonical.ts';
import { EMPTY_LEDGER, type Alert, type Ledger, type Receiver } from '../../core/model/cluster/upkeep.ts';
import { BatonError, explain, isBatonError } from '../../lib/errors.ts';
import { pick } from '../../lib/objects.ts';
import type { Timer } from '../../ports/system.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import type { Leadership } from '../leader/leadership.ts';
import type { LeaderService } from '../leader/service.ts';
import { Channel, deliver, type Sender } from './channel.ts';
import { unknownReceiver, type UpkeepEdits } from './edits.ts';
import { Observer } from './observer.ts';
import { pauseProblems } from './pause.ts';

/** The pause between observations. Each reads every worker and function, so a large cluster makes fewer. */
const OBSERVE_MS = { most: 2_000, perWorker: 2, perFunction: 0.1 } as const;
/**
 * A receiver with the format `heartbeat` gets regular calls that show that alerting works. They stop when an
 * observation is this late.
 */
const BLIND_MS = 20_000;
/** The number of failed deliveries in a row that make a receiver a problem. */
const FAILING = 3;
/**
 * How long an alert stays valid in Prometheus' Alertmanager. A real alert lasts long enough to outlast a time
 * without a leader, in which it is not repeated. A test ends soon by itself.
 */
const VALID_MS = { alert: 86_400_000, test: 120_000 } as const;

export class Alerts implements LeaderService, AlertsBackend {
  readonly observer: Observer;
  readonly #term: Leadership;
  readonly #edits: UpkeepEdits;
  readonly #sender: Sender;
  readonly #channels = new Map<string, Channel>();
  #timer: Timer | undefined;
  #observation: Observation | undefined;
  /** The time of the next observation, which is infinite while one runs. */
  #observeMs = Number.NEGATIVE_INFINITY;
  #heartbeatsUntilMs = Number.NEGATIVE_INFINITY;

  constructor(term: Leadership, edits: UpkeepEdits) {
    this.observer = new Observer(term);
    this.#term = term;
    this.#edits = edits;
    this.#sender = {
      cluster: term.config.cluster,
      ports: term.ports,
      keys: () => edits.keys,
      validMs: VALID_MS.alert,
    };
  }

  start(): void {
    this.#followReceivers();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  applied(): void {
    this.#followReceivers();
  }

  #followReceivers(): void {
    const { table } = this.#edits;
    for (const [name, { receiver }] of this.#channels)
      if (table.receivers.get(name) !== receiver) this.#channels.delete(name);
    for (const [name, receiver] of table.receivers) {
      if (receiver.isPaused || this.#channels.has(name)) continue;
      const store = (ledger: Ledger): Promise<void> => this.#store(receiver, ledger);
      this.#channels.set(name, new Channel(this.#sender, receiver, table.ledgerOf(name), store));
      this.#observation = undefined;
      this.#timer ??= this.#term.ports.clock.after(STEP_MS, () => this.#tick());
    }
  }

  #tick(): void {
    const { clock } = this.#term.ports;
    this.#timer = this.#channels.size === 0 ? undefined : clock.after(STEP_MS, () => this.#tick());
    const channels = [...this.#channels.values()];
    const waits = channels.map(({ receiver }) =>
      receiver.format === 'heartbeat' ? Infinity : receiver.afterMs,
    );
    if (waits.length > 0 && clock.now() >= this.#observeMs) void this.#observe(Math.min(...waits));
    const isObserving = clock.now() < this.#heartbeatsUntilMs;
    for (const channel of channels)
      if (isObserving || channel.receiver.format !== 'heartbeat') void channel.step(this.#observation);
  }

  async #observe(afterMs: number): Promise<void> {
    const { ports, leader, raft } = this.#term;
    this.#observeMs = Infinity;
    const sizeMs =
      leader.reconstruction().knownWorkers * OBSERVE_MS.perWorker + raft.state.size * OBSERVE_MS.perFunction;
    const pauseMs = Math.min(afterMs / 8, OBSERVE_MS.most) + sizeMs;
    try {
      this.#observation = await this.observer.observe();
      if (this.#observation !== undefined) this.#heartbeatsUntilMs = ports.clock.now() + pauseMs + BLIND_MS;
    } catch (error) {
      ports.logger[isBatonError(error) ? 'debug' : 'error'](
        { error: explain(error) },
        'cannot read the status for alerts',
      );
    }
    this.#observeMs = ports.clock.now() + pauseMs;
  }

  async #store(receiver: Receiver, ledger: Ledger): Promise<void> {
    const { name } = receiver;
    const { table } = this.#edits;
    this.#term.demandLeading();
    if (table.receivers.get(name) !== receiver) throw unknownReceiver(name);
    if (canonical(ledger) !== canonical(table.ledgerOf(name)))
      await this.#edits.commit({ ledger: { receiver: name, ...ledger } });
  }

  list(): api.AlertReceiver[] {
    return [...this.#edits.table.receivers.values()]
      .map((one) => this.#viewOf(one))
      .sort((a, b) => a.name.localeCompare(b.name));
  }

  #viewOf({ name, origin, format, afterMs, isPaused }: Receiver): api.AlertReceiver {
    const { failure } = this.#edits.table.ledgerOf(name);
    return {
      name,
      origin,
      format,
      ...(format === 'heartbeat' ? { heartbeatMs: afterMs } : { afterMs }),
      state: isPaused ? 'paused' : (failure?.count ?? 0) >= FAILING ? 'failing' : 'active',
      failure: failure?.reason ?? '',
      open: this.#openOf(name).map((alert) =>
        pick(alert, ['kind', 'subject', 'severity', 'message', 'hint']),
      ),
    };
  }

  #openOf(name: string): Alert[] {
    return this.#edits.table.ledgerOf(name).alerts.filter(({ phase }) => phase !== 'pending');
  }

  countProblems(brief: api.ClusterStatus): CountedProblems {
    return this.observer.countProblems(brief);
  }

  problems(): api.Problem[] {
    const receivers = this.list();
    const ofPause = receivers.some(({ state }) => state === 'paused')
      ? pauseProblems(this.#term, 'alerts')
      : [];
    const ofReceivers = receivers
      .filter(({ state }) => state === 'failing')
      .map(({ name, failure }): api.Problem => ({
        kind: 'receiver',
        subject: name,
        severity: 'warning',
        message: `alerts do not reach the receiver ${name}: ${failure}`,
        hint: `repair it and run baton alerts test ${name}, or replace its URL with baton alerts add ${name}`,
      }));
    return [...this.observer.problems(), ...ofReceivers, ...ofPause];
  }

  async add({ url, ...settings }: NewReceiver, change: UpkeepChange): Promise<api.AlertReceiver> {
    await change.ensureKey();
    const { name, format } = settings;
    const receiver = { ...settings, url: this.#edits.keys.encrypt('receiver URL', url), isPaused: false };
    const isReplaced = this.#edits.table.receivers.has(name);
    // The new URL gets the open alerts, and later their ends.
    const alerts = (format === 'heartbeat' ? [] : this.#openOf(name)).map((alert): Alert =>
      alert.isNotice ? alert : { ...alert, phase: 'due' },
    );
    await this.#edits.commit(
      { receivers: [receiver], ...(isReplaced && { ledger: { receiver: name, ...EMPTY_LEDGER, alerts } }) },
      change,
    );
    return this.#viewOf(receiver);
  }

  async remove(name: string, change: UpkeepChange): Promise<void> {
    const receiver = this.#edits.table.receivers.get(name);
    const firing = this.#openOf(name);
    await this.#edits.commit({ removed: name }, change);
    // Nothing will end these alerts any more, so they are sent again with an early expiry.
    if (receiver?.format === 'alertmanager' && firing.length > 0) await this.#sendBriefly(receiver, firing);
  }

  async test(name: string): Promise<api.AlertReceiver> {
    const receiver = this.#edits.table.receivers.get(name);
    if (receiver === undefined) throw unknownReceiver(name);
    const failure = await this.#sendBriefly(receiver, [testAlert(name, this.#term.ports.clock.wall())]);
    if (failure !== undefined)
      throw new BatonError('io', `the test did not reach ${name} at ${receiver.origin}: ${failure.reason}`, {
        hint: `check the URL, the format, and that the leader ${this.#term.config.replica} can connect to it`,
      });
    const channel = this.#channels.get(name);
    channel?.tracker.endBackoff();
    await channel?.step(this.#observation);
    return this.#viewOf(receiver);
  }

  #sendBriefly(receiver: Receiver, firing: readonly Alert[]): ReturnType<typeof deliver> {
    return deliver({ ...this.#sender, validMs: VALID_MS.test }, receiver, { firing, resolved: [] });
  }

  /** Resumes the receivers that a restore has paused. */
  async resume(change: UpkeepChange): Promise<void> {
    const paused = [...this.#edits.table.receivers.values()].filter(({ isPaused }) => isPaused);
    if (paused.length > 0)
      await this.#edits.commit({ receivers: paused.map((one) => ({ ...one, isPaused: false })) }, change);
  }

  async restore(receiver: Receiver, change: UpkeepChange): Promise<void> {
    if (this.#edits.table.receivers.has(receiver.name)) return;
    // This throws if the cluster cannot decrypt the URL.
    this.#edits.keys.decrypt('receiver URL', receiver.url);
    await this.#edits.commit({ receivers: [receiver] }, change);
  }
}

function testAlert(name: string, wallMs: number): Alert {
  return {
    kind: 'test',
    subject: name,
    severity: 'warning',
    message: `this is a test of the receiver ${name}`,
    hint: 'nothing needs to be done',
    relearnMs: 0,
    phase: 'due',
    sinceMs: wallMs,
    sentMs: 0,
    repeats: 0,
  };
}
