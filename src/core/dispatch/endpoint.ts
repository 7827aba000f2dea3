/**
 * A data plane's state of one endpoint: whether it gets requests, how many are in flight, and how earlier
 * ones ended. The dispatcher (dispatcher.ts) creates it when the leader publishes the endpoint. A slot is
 * room for one request, and a check is the data plane's test of a silent sandbox (health.ts).
 *
 * A session is the requests of one caller, which a cookie or a header ties to one sandbox (session affinity).
 * The leader sets `isSurplus` on an endpoint that is to stop because its revision was scaled down. Siblings
 * are the other sandboxes of the same revision.
 */
import { limits } from '../../lib/limits.ts';
import { prng } from '../../lib/prng.ts';
import type { Ending, Endpoint } from '../model/sandbox.ts';
import type { StartTimes } from '../model/messages/timing.ts';
import { Outcomes } from './outliers.ts';
import type { Verdict } from './peer.ts';

/**
 * - `serving`: it takes requests. With `isSurplus` it mostly takes only those of its sessions.
 * - `withdrawing`: it takes no new requests, and those in flight finish.
 * - `refused`: it refused a connection, and is tried again later.
 * - `checking`: it left a request without a response for its timeout. Others are used until its check ends.
 * - `silent`: it failed the check, or keeps timing out. Others are used while its replacement starts.
 * - `outlier`: it fails while its siblings succeed (outliers.ts). Only its sessions reach it during a pause.
 * - `failing`: it is an outlier that has not recovered. Others are used while its replacement starts.
 * - `quarantined`: it has a slot that can never be freed. It is not used again, even if it is withdrawn and
 *   published once more.
 */
export type EndpointPhase =
  'serving' | 'withdrawing' | 'refused' | 'checking' | 'silent' | 'outlier' | 'failing' | 'quarantined';

export class EndpointState {
  endpoint: Endpoint;
  phase: EndpointPhase = 'serving';
  /**
   * The verdict on whether its worker answers probes (peer.ts). The endpoint takes requests only while that
   * is `sound`.
   */
  verdict: Verdict = 'sound';
  inFlight = 0;
  /**
   * How many of the requests in flight are streams, which the timeout no longer limits
   * ({@link Ticket.stream}).
   */
  streams = 0;
  /**
   * How many requests wait for their caller's upload ({@link Ticket.hasSlowBody}). A synchronous server
   * responds to nothing else meanwhile.
   */
  slowBodies = 0;
  /** When its last request ended. It is set only with session affinity. */
  sessionRequestMs: number = Number.NEGATIVE_INFINITY;
  /**
   * Whether this data plane is the sandbox's owner, the only one that dispatches to it. It matters only with
   * a concurrency limit.
   */
  isOwn = false;
  /** How many requests it takes at a time. */
  slots: number = limits.requestsPerSandbox;
  /**
   * The reduced number of slots of a sandbox without a concurrency limit, while requests pile up inside it
   * (throttle.ts).
   */
  throttle: number | undefined = undefined;
  /**
   * Its indexes in the revision's list of ready endpoints, and in that of endpoints with a free slot. Each is
   * -1 while it is not in that list.
   */
  readyIndex = -1;
  freeIndex = -1;
  isQuarantined = false;
  /** The details that the leader sent when it withdrew the endpoint. */
  ending: Ending | undefined = undefined;
  /** A counter that grows with each response, and with each counted timeout. */
  answers = 0;
  /**
   * When it last sent a response or a piece of its body, or reacted to a check or to an abandoned request.
   */
  activeMs: number = Number.NEGATIVE_INFINITY;
  /**
   * The time of sending of the latest request or check that the sandbox has responded to. A request that was
   * sent earlier and is still open evidently does not block the sandbox.
   */
  servedUntilMs: number = Number.NEGATIVE_INFINITY;
  /** The number of timeouts since its last response. Those of concurrent requests count once. */
  timeouts = 0;
  readonly outcomes: Outcomes = new Outcomes();
  /** When a report to the leader last had its results (results.ts). */
  reportedMs: number = Number.NEGATIVE_INFINITY;
  /**
   * When an endpoint that was taken out of service is tried again. `backoffMs` is the length of that pause.
   */
  retryAtMs = 0;
  backoffMs = 0;

  /** When the endpoint arrived at this data plane. */
  readonly sinceMs: number;
  /** Whether a request has waited for it, which was counted as one cold start. */
  wasAwaited = false;
  /**
   * The durations of its start, if they are known. They are cleared when a request that waited for it is
   * dispatched (cold-start.ts).
   */
  times: StartTimes | undefined;
  #token: string | undefined = undefined;

  constructor(endpoint: Endpoint, sinceMs: number, times: StartTimes | undefined) {
    this.endpoint = endpoint;
    this.sinceMs = sinceMs;
    this.times = times;
  }

  /**
   * The name of the sandbox in an affinity cookie or header. It is a hash of its id, so it is the same in all
   * data planes.
   */
  get token(): string {
    return (this.#token ??= prng(this.endpoint.sandbox).uint32().toString(36));
  }
}
