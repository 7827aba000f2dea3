/**
 * The durations that show where the time of requests goes, above all in a cold start. The leader sends
 * `StartTimes` with a new endpoint, and data planes report `RevisionTimes` back. Clocks of hosts differ, so
 * these messages carry only durations, in microseconds. A demand is a data plane's message that requests are
 * queued.
 */
import type { RevisionId } from '../../../lib/ids.ts';

/** The stages of a sandbox's start, as the leader and the worker measure them. */
export interface StartTimes {
  /** The time from the first demand until the command was sent to the worker. */
  readonly placement: number;
  /** The time from that command until the worker's report arrived, without the start itself. */
  readonly delivery: number;
  /** The start itself, as the worker measures it. */
  readonly start: number;
  /** The start resumed a paused sandbox. */
  readonly isResumed?: true;
}

/** The stages of a request's cold start. They add up to the time from its arrival to its dispatch. */
export interface ColdStart {
  /** The time from the request's arrival until the demand was sent. */
  readonly queue: number;
  /**
   * The stages `placement`, `command` and `start` come from {@link StartTimes}, where `command` is called
   * `delivery`.
   */
  readonly placement: number;
  readonly command: number;
  readonly start: number;
  /** The remaining time, in which the demand and the endpoint were on their way. */
  readonly travel: number;
  /** The time from the endpoint's arrival to the request's dispatch. */
  readonly dispatch: number;
  /** The start resumed a paused sandbox. */
  readonly isResumed?: true;
}

/** The times of one revision's requests, since the last report that named it. */
export interface RevisionTimes {
  readonly revision: RevisionId;
  /**
   * A histogram of the durations of warm requests: `counts[i]` of them are in bucket `buckets[i]`
   * (durations.ts).
   */
  readonly buckets: readonly number[];
  readonly counts: readonly number[];
  /** The last cold start, if there was one. */
  readonly coldStart: ColdStart | undefined;
}
