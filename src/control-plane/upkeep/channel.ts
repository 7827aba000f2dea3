/**
 * Delivers the alerts of one receiver (a URL), one message at a time, for alerts.ts and leader-watch.ts. The
 * tracker of core/alerts decides which message is due, and the channel sends it and stores the tracker's
 * ledger, its record of open alerts. Each receiver has its own channel, so one that hangs delays only its own
 * messages.
 */
import { payloadOf } from '../../core/alerts/formats.ts';
import { AlertTracker, type Message, type Observation } from '../../core/alerts/tracker.ts';
import type { Ledger, Receiver } from '../../core/model/cluster/upkeep.ts';
import { explain, isBatonError } from '../../lib/errors.ts';
import type { DeliveryFailure } from '../../ports/webhook.ts';
import type { ControlPlanePorts } from '../config.ts';
import type { PrivateKeys } from '../https/keys.ts';

export interface Sender {
  readonly cluster: string;
  readonly ports: Pick<ControlPlanePorts, 'clock' | 'logger' | 'callWebhook'>;
  readonly keys: () => PrivateKeys;
  /** How long Alertmanager treats a sent alert as valid. */
  readonly validMs: number;
}

/** Makes one attempt, and returns the failure, or undefined if the receiver has accepted the message. */
export async function deliver(
  { cluster, ports, keys, validMs }: Sender,
  { url, format }: Receiver,
  message: Message,
): Promise<DeliveryFailure | undefined> {
  const envelope = { cluster, validMs, wallMs: ports.clock.wall() };
  const payload = format === 'heartbeat' ? undefined : payloadOf(format, message, envelope);
  if (ports.callWebhook === undefined) return { reason: 'this replica cannot send alerts', retryAfterMs: 0 };
  try {
    return await ports.callWebhook(keys().decrypt('receiver URL', url), payload);
  } catch (error) {
    if (!isBatonError(error)) throw error;
    return { reason: `its URL cannot be decrypted: ${explain(error)}`, retryAfterMs: 0 };
  }
}

export class Channel {
  readonly receiver: Receiver;
  readonly tracker: AlertTracker;
  readonly #sender: Sender;
  readonly #store: (ledger: Ledger) => Promise<void>;
  /**
   * The offset from the monotonic clock to the channel's time. That begins at the wall clock, and does not
   * follow later jumps.
   */
  readonly #offsetMs: number;
  #isBusy = false;
  #observed: Observation | undefined;

  /** @param store stores the ledger, and throws a BatonError if this replica may not send */
  constructor(sender: Sender, receiver: Receiver, ledger: Ledger, store: (ledger: Ledger) => Promise<void>) {
    const { clock } = sender.ports;
    this.receiver = receiver;
    this.#sender = sender;
    this.#store = store;
    this.#offsetMs = clock.wall() - clock.now();
    this.tracker = new AlertTracker(receiver, ledger, this.#nowMs());
  }

  /**
   * Takes the latest observation of the cluster's problems, and sends a message if one is due. If a step is
   * interrupted, the next one sends its message again.
   */
  async step(observation: Observation | undefined): Promise<void> {
    if (this.#isBusy) return;
    const { tracker, receiver } = this;
    this.#isBusy = true;
    try {
      if (observation !== undefined && observation !== this.#observed && receiver.format !== 'heartbeat')
        tracker.observe(observation, this.#nowMs());
      this.#observed = observation;
      const message = tracker.next(this.#nowMs());
      await this.#store(tracker.ledger);
      if (message === undefined) return;
      await this.#send(message);
      await this.#store(tracker.ledger);
    } catch (error) {
      const level = isBatonError(error) ? 'debug' : 'error';
      this.#sender.ports.logger[level](
        { receiver: receiver.name, error: explain(error) },
        'cannot update alerts',
      );
    } finally {
      this.#isBusy = false;
    }
  }

  async #send(message: Message): Promise<void> {
    const { receiver, tracker } = this;
    const failure = await deliver(this.#sender, receiver, message);
    if (failure === undefined) return tracker.delivered(message, this.#nowMs());
    this.#sender.ports.logger.warn(
      { receiver: receiver.name, reason: failure.reason },
      'cannot deliver an alert; retrying',
    );
    tracker.failed(failure.reason, failure.retryAfterMs, this.#nowMs());
  }

  #nowMs(): number {
    return Math.round(this.#sender.ports.clock.now() + this.#offsetMs);
  }
}
