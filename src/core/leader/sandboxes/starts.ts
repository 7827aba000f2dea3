/**
 * Times the starts that this leader orders, so that a cold start can be explained to the user. Each start is
 * divided into placement (from the first waiting request until the command is sent), the worker's own stages,
 * and delivery (the rest, which is mostly the messages' travel).
 *
 * scaling/starting.ts calls `created`, the sending of the command calls `commanded`, and the worker's report
 * calls `ready`. The times are taken out when the endpoint is published, and go to the data planes with it.
 * An entry is also dropped when its sandbox ends.
 */
import type { SandboxId } from '../../../lib/ids.ts';
import type { StartStage } from '../../model/sandbox.ts';
import type { StartTimes } from '../../model/messages/timing.ts';
import { micros } from '../../timing/cold-start.ts';

interface Start {
  /** Since when requests have waited for it. */
  readonly wantedMs: number;
  commandedMs: number | undefined;
  times: StartTimes | undefined;
}

/** The times of the starts in progress, by sandbox. */
export class Starts {
  readonly #starts = new Map<SandboxId, Start>();

  /**
   * Begins the entry of a start.
   * @param wantedMs since when requests have waited, or the present time if none does
   */
  created(sandbox: SandboxId, wantedMs: number): void {
    this.#starts.set(sandbox, { wantedMs, commandedMs: undefined, times: undefined });
  }

  /** Records when the create command was first sent. Repeats of the command change nothing. */
  commanded(sandbox: SandboxId, nowMs: number): void {
    const start = this.#starts.get(sandbox);
    if (start !== undefined) start.commandedMs ??= nowMs;
  }

  /** Returns when the command was sent, or undefined if it is still queued or came from an earlier leader. */
  commandedMs(sandbox: SandboxId): number | undefined {
    return this.#starts.get(sandbox)?.commandedMs;
  }

  /**
   * Computes the times of a start that has become ready.
   * @param stages as the worker measured them. Empty: that report was lost, and the start gets no times
   */
  ready(sandbox: SandboxId, stages: readonly StartStage[], nowMs: number, isResumed = false): void {
    const start = this.#starts.get(sandbox);
    if (start?.commandedMs === undefined || start.times !== undefined || stages.length === 0) return;
    const { wantedMs, commandedMs } = start;
    const startMicros = stages.reduce((sum, stage) => sum + stage.micros, 0);
    start.times = {
      placement: micros(commandedMs - wantedMs),
      delivery: Math.max(0, micros(nowMs - commandedMs) - startMicros),
      start: startMicros,
      ...(isResumed && { isResumed }),
    };
  }

  /** Removes the entry, and returns its times. Undefined: they are not known, or were taken already. */
  take(sandbox: SandboxId): StartTimes | undefined {
    const times = this.#starts.get(sandbox)?.times;
    this.#starts.delete(sandbox);
    return times;
  }
}
