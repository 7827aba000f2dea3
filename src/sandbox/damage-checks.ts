/**
 * Decides when a worker compares unpacked code with its checksums. Most sandboxes fail for their own reasons,
 * and again and again, so the checks of one artifact or image are spaced out.
 */
import type { Digest } from '../lib/ids.ts';
import { within } from '../lib/waiting.ts';
import type { Clock } from '../ports/system.ts';

const LEAST_PAUSE_MS = 10_000;
const LONGEST_PAUSE_MS = 3_600_000;
/** The pause after a check that found nothing, as a multiple of its duration. */
const PAUSE_FACTOR = 100;
/** No start waits longer for a check. */
const PATIENCE_MS = 3_000;

interface Checks {
  running: Promise<void> | undefined;
  nextMs: number;
  /** In a row. Each causes a download, so each doubles the pause. */
  findings: number;
}

export class DamageChecks {
  readonly #clock: Clock;
  readonly #checks = new Map<Digest, Checks>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Does nothing while a check runs, or during the pause after it.
   * @param check resolves with true for damage, and never rejects
   */
  begin(digest: Digest, check: () => Promise<boolean>): void {
    const beganMs = this.#clock.now();
    const checks = this.#checks.get(digest) ?? { running: undefined, nextMs: beganMs, findings: 0 };
    if (checks.running !== undefined || beganMs < checks.nextMs) return;
    this.#checks.set(digest, checks);
    checks.running = check().then((isDamaged) => {
      const nowMs = this.#clock.now();
      const pauseMs = isDamaged
        ? LEAST_PAUSE_MS * (2 ** checks.findings - 1)
        : Math.max(LEAST_PAUSE_MS, PAUSE_FACTOR * (nowMs - beganMs));
      checks.running = undefined;
      checks.nextMs = nowMs + Math.min(pauseMs, LONGEST_PAUSE_MS);
      checks.findings = isDamaged ? checks.findings + 1 : 0;
    });
  }

  /** Waits a short time for the running check. */
  async waitFor(digest: Digest): Promise<void> {
    const running = this.#checks.get(digest)?.running;
    if (running !== undefined) await within(this.#clock, PATIENCE_MS, running);
  }

  forget(digest: Digest): void {
    this.#checks.delete(digest);
  }
}
