/**
 * Follows the host's other firewalls while a worker runs: Docker may start later, and the operator may add
 * the missing rules.
 */
import { backgroundClock, systemClock } from '../../../os/clock.ts';
import { explain, type BatonError } from '../../../lib/errors.ts';
import type { Logger } from '../../../ports/system.ts';
import { droppingRules } from './host-firewalls.ts';
import { examineNetwork, networkFault, type HostOptions } from '../checks/host.ts';

const EVERY_MS = 15_000;
/** A trial may also have failed because the host was overloaded. */
const RETRY_MS = 300_000;
/**
 * fail2ban changes its rules with every ban. So after a few trials in a row, a network that works is tried
 * only once a minute.
 */
const TRIALS = { burst: 4, everyMs: 60_000 };

export class NetworkWatch {
  /** Undefined: the network of jails works. */
  fault: BatonError | undefined;
  readonly #options: HostOptions;
  readonly #logger: Logger;
  /** As they were before the last trial. */
  #rules = '';
  #triedMs = 0;
  /** When the trials so far will have been paid off, at the rate of {@link TRIALS}. */
  #paidMs = Number.NEGATIVE_INFINITY;

  constructor(options: HostOptions, logger: Logger) {
    this.#options = options;
    this.#logger = logger;
  }

  /** Checks until the process exits. It resolves after the first check. */
  async start(): Promise<void> {
    await this.check().catch((error: unknown) =>
      this.#logger.warn({ error: explain(error) }, 'cannot check the network of jails'),
    );
    backgroundClock.after(EVERY_MS, () => void this.start());
  }

  /** A trial starts several processes, so it runs only if a firewall that may drop packets has changed. */
  async check(): Promise<void> {
    const rules = await droppingRules();
    const isRetryDue = this.fault !== undefined && systemClock.now() - this.#triedMs > RETRY_MS;
    if (rules === this.#rules && !isRetryDue) return;
    const nowMs = systemClock.now();
    if (this.fault === undefined && this.#paidMs - nowMs > (TRIALS.burst - 1) * TRIALS.everyMs) return;
    if (this.fault === undefined) this.#paidMs = Math.max(this.#paidMs, nowMs) + TRIALS.everyMs;
    const fault = rules === '' ? undefined : networkFault(await examineNetwork(this.#options));
    if (fault !== undefined && fault.message !== this.fault?.message)
      this.#logger.warn({ remedy: fault.hint }, fault.message);
    if (fault === undefined && this.fault !== undefined)
      this.#logger.info({}, 'the network of jails works again');
    this.fault = fault;
    this.#rules = rules;
    this.#triedMs = systemClock.now();
  }
}
