/**
 * Runs a tracker as the leader does, in steps of virtual time, with changes of leader and failed deliveries.
 */
import { AlertTracker, type Message } from '../../../src/core/alerts/tracker.ts';
import {
  EMPTY_LEDGER,
  type AlertFormat,
  type Finding,
  type Ledger,
} from '../../../src/core/model/cluster/upkeep.ts';

export const STEP_MS = 5_000;
export const AFTER_MS = 60_000;

/** The receiver gets the message unless it `refuses`, but only with `accepts` does the ledger learn that. */
export const DELIVERIES = ['accepts', 'refuses', 'response is lost', 'leader dies'] as const;

export const problem = (subject: string, more: Partial<Finding> = {}): Finding => ({
  kind: 'disk',
  subject,
  severity: 'warning',
  message: `${subject} is broken`,
  hint: 'repair it',
  relearnMs: 0,
  ...more,
});

export class Timeline {
  nowMs = 1e9;
  delivery: (typeof DELIVERIES)[number] = 'accepts';
  retryAfterMs = 0;
  readonly attempts: number[] = [];
  readonly received: (Message & { readonly atMs: number; readonly isRecorded: boolean })[] = [];
  ledger: Ledger = EMPTY_LEDGER;
  readonly #format: AlertFormat;
  #tracker!: AlertTracker;
  #electedMs = 0;

  constructor(format: AlertFormat = 'json') {
    this.#format = format;
    this.elect();
  }

  elect(): void {
    const stored = JSON.parse(JSON.stringify(this.ledger)) as Ledger;
    this.#tracker = new AlertTracker({ format: this.#format, afterMs: AFTER_MS }, stored, this.nowMs);
    this.#electedMs = this.nowMs;
  }

  /** A new leader sees each problem only after its `relearnMs`. @returns the messages of this time */
  pass(ms: number, problems: readonly Finding[] = []): Message[] {
    const from = this.received.length;
    const mayMiss = ({ relearnMs }: Finding): boolean => this.nowMs - this.#electedMs < relearnMs;
    for (const endMs = this.nowMs + ms; this.nowMs < endMs; this.nowMs += STEP_MS) {
      this.#tracker.observe({ findings: problems.filter((one) => !mayMiss(one)), mayMiss }, this.nowMs);
      const message = this.#tracker.next(this.nowMs);
      this.ledger = this.#tracker.ledger;
      if (message !== undefined) this.#send(message);
    }
    return this.received.slice(from);
  }

  #send(message: Message): void {
    const { delivery, nowMs } = this;
    this.attempts.push(nowMs);
    if (delivery !== 'refuses')
      this.received.push({ atMs: nowMs, isRecorded: delivery === 'accepts', ...message });
    if (delivery === 'leader dies') return this.elect();
    if (delivery === 'accepts') this.#tracker.delivered(message, nowMs);
    else this.#tracker.failed('no', this.retryAfterMs, nowMs);
    this.ledger = this.#tracker.ledger;
  }
}
