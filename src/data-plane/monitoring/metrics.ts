/**
 * The metrics of a data plane as a whole, which its parts update and own-paths.ts serves. Those by function
 * are in function-series.ts. docs/reference/metrics.md is generated from the two tables here and from their
 * doc comments, as lib/exposition.ts describes.
 */
import { ERRORS } from '../../core/dispatch/retry-table.ts';
import type { ColdStart } from '../../core/model/messages/timing.ts';
import { stagesOf } from '../../core/timing/cold-start.ts';
import { family } from '../../lib/exposition.ts';
import { ANSWERS } from '../http/answers.ts';
import { Counter, SecondsHistogram } from './instruments.ts';

const PREFIX = 'baton_data_plane_';
/** The outcomes of a request other than the platform's errors. */
const OUTCOMES = ['ok', 'accepted', 'call-status', 'client-left', 'preflight', 'resource-metadata'];
const STAGES = ['queue', 'placement', 'command', 'start', 'resume', 'travel', 'dispatch'];
const RETRY_CAUSES = [...Object.keys(ERRORS).filter((cause) => cause !== 'recalled'), 'unreachable'];

type Row = readonly [name: string, help: string, label?: string];
type Instrument = Exclude<keyof DataPlaneMetrics, 'coldStart' | 'render'>;

const INSTRUMENTS: Readonly<Record<Instrument, Row>> = {
  /**
   * Completed invocations: `ok` for any response of a function, `accepted` and `call-status` for asynchronous
   * calls, `client-left`, `preflight`, `resource-metadata`, or the platform's error (`X-Baton-Error`).
   * @alert `no-capacity`, `queue-full`, `overloaded`, `sandbox-crashed`, `bad-response`, `function-timeout`,
   * `no-leader` or `not-synced` rise
   */
  requests: ['requests_total', 'Completed invocations, by outcome', 'outcome'],
  /**
   * From a request's arrival until a sandbox has a slot for it.
   * @alert the 99th percentile of a warm cluster exceeds the duration of a cold start
   */
  queueSeconds: ['queue_seconds', 'Time from the arrival of a request to its dispatch'],
  /** From the dispatch to the response headers: the function's own time. */
  headSeconds: ['head_seconds', 'Time from dispatch to the response headers'],
  coldStartSeconds: [
    /**
     * Duration of each [stage of a cold start](../functions/debugging.md#a-request-is-slow) that a request
     * waited for.
     */
    'cold_start_seconds',
    'Duration of the cold starts that requests waited for, by stage',
    'stage',
  ],
  /** @alert it rises while no sandbox stops */
  retries: ['retries_total', 'Attempts beyond the first, by cause', 'cause'],
  /** Requests forwarded to the data plane that owns their revision (`concurrency`). */
  forwarded: ['forwarded_total', 'Requests forwarded to the data plane that owns their revision'],
  /** Responses that were cut off because their sandbox exited. @alert it rises */
  brokenResponses: ['broken_responses_total', 'Responses cut off because their sandbox failed'],
  /** Responses that were `compressed`, or left plain when `busy`. */
  compressions: ['compressions_total', 'Responses that qualified for compression, by result', 'result'],
  /**
   * Sandboxes that [hang or fail](../functions/debugging.md#sandboxes-that-hang-or-fail) and were ejected:
   * `outlier` for a while, `failing` and `silent` for replacement.
   * @alert it rises
   */
  ejections: ['ejections_total', 'Sandboxes ejected because they hang or fail, by reason', 'reason'],
  /** @alert it rises fast without a leader, and does not stop when there is one */
  demands: ['demand_messages_total', 'Demand messages sent, including retries'],
  /**
   * Names and revisions that were looked up at the leader: `found`, `unknown`, `failed`.
   * @alert `failed` rises: there is no leader, or it is out of reach; `unknown` rises: a caller tries names
   */
  lookups: ['lookups_total', 'Lookups of functions and revisions at the leader, by result', 'answer'],
  /**
   * Snapshots of `endpoints` or `specs` that were pulled after a missed batch. @alert it rises steadily: the
   * bus loses messages
   */
  pulls: ['pulls_total', 'Snapshots pulled from the leader, by stream', 'stream'],
  /** @alert it rises */
  malformed: ['malformed_messages_total', 'Malformed bus messages dropped, by kind', 'kind'],
  /** @alert it rises for longer than a failover takes */
  fenced: ['fenced_messages_total', 'Bus messages rejected because they came from a former leader'],
  withdrawals: ['withdrawals_total', 'Endpoints withdrawn by a leader'],
  /**
   * Attempts of asynchronous calls: `succeeded`, `retried`, or `failed` for a dead letter. @alert `failed`
   * rises
   */
  callAttempts: ['call_attempts_total', 'Attempts of asynchronous calls, by result', 'result'],
  /** @alert it rises as fast as the requests: callers do not reuse their tokens, or send invalid ones */
  jwtVerifications: ['jwt_verifications_total', 'JWTs that were checked without a cached verdict'],
  /**
   * Fetches of the key sets of JWT issuers: `ok`, `failed`. @alert `failed` rises: rotated keys are not
   * picked up
   */
  keySetFetches: ['key_set_fetches_total', 'Fetches of the key sets of JWT issuers, by result', 'result'],
};

const GAUGES: Readonly<Record<keyof DataPlaneFigures, Row>> = {
  inFlight: ['in_flight', 'Requests in flight'],
  /** @alert above 0 for longer than a cold start takes */
  queued: ['queued', 'Requests waiting for a slot'],
  /** @alert it differs between data planes for more than 10 s */
  endpoints: ['endpoints', 'Endpoints in the table'],
  /**
   * Endpoints that the current leader has not confirmed; they are used. @alert above 0 for more than 10 s
   * while there is a leader
   */
  unconfirmed: ['endpoints_unconfirmed', 'Endpoints that the current leader has not confirmed'],
  functions: ['functions', 'Functions in the table'],
  /** @alert it differs between data planes for more than 10 s */
  keys: ['keys', 'Keys of callers in the table'],
  rateBuckets: ['rate_buckets', 'Token buckets of rate limits in memory'],
  /**
   * Functions whose newest routes are not in use yet: a revision there has no sandbox, and the previous one
   * serves.
   * @alert above 0 for longer than a cold start takes
   */
  unfollowed: ['functions_unfollowed', 'Functions whose newest routes are not in use yet'],
  /** @alert see `baton_endpoint_seq` */
  endpointSeq: ['endpoint_seq', 'Last endpoint batch applied'],
  /** @alert it stays below the other data planes' for more than 10 s */
  specIndex: ['spec_index', 'Log index of the last function change applied'],
  /** @alert it stays below `baton_raft_term` for more than 5 s */
  term: ['term', 'Highest term seen'],
  /**
   * 1 once the tables were filled, by a leader or from the file. @alert 0 for more than 10 s: it returns 503
   */
  synced: ['synced', '1 once the function and endpoint tables are loaded'],
};

/** The present values of the gauges, which parts.ts collects for each scrape. */
export interface DataPlaneFigures {
  readonly inFlight: number;
  readonly queued: number;
  readonly endpoints: number;
  readonly unconfirmed: number;
  readonly functions: number;
  readonly keys: number;
  readonly rateBuckets: number;
  readonly unfollowed: number;
  readonly endpointSeq: number;
  readonly specIndex: number;
  readonly term: number;
  readonly synced: boolean;
}

export class DataPlaneMetrics {
  /**
   * Counts requests by outcome: `ok` for every response of a function, another of `OUTCOMES`, or the reason
   * in the platform's own error response.
   */
  readonly requests: Counter = new Counter([...OUTCOMES, ...Object.keys(ANSWERS)]);
  readonly queueSeconds: SecondsHistogram = new SecondsHistogram();
  readonly headSeconds: SecondsHistogram = new SecondsHistogram();
  readonly coldStartSeconds: SecondsHistogram = new SecondsHistogram(STAGES);
  readonly retries: Counter = new Counter(RETRY_CAUSES);
  readonly forwarded: Counter = new Counter();
  readonly brokenResponses: Counter = new Counter();
  readonly compressions: Counter = new Counter(['compressed', 'busy']);
  readonly ejections: Counter = new Counter(['outlier', 'failing', 'silent', 'refused']);
  readonly demands: Counter = new Counter();
  readonly lookups: Counter = new Counter(['found', 'unknown', 'failed']);
  readonly pulls: Counter = new Counter(['endpoints', 'specs']);
  readonly malformed: Counter = new Counter();
  readonly fenced: Counter = new Counter();
  readonly withdrawals: Counter = new Counter();
  readonly callAttempts: Counter = new Counter(['succeeded', 'retried', 'failed']);
  readonly jwtVerifications: Counter = new Counter();
  readonly keySetFetches: Counter = new Counter(['ok', 'failed']);

  coldStart(coldStart: ColdStart): void {
    for (const [stage, micros] of stagesOf(coldStart)) this.coldStartSeconds.observe(micros / 1e6, stage);
  }

  render(figures: DataPlaneFigures): string {
    const instruments = rowsOf(INSTRUMENTS).map(([key, [name, help, label]]) =>
      this[key].render(PREFIX + name, help, label),
    );
    const gauges = rowsOf(GAUGES).map(([key, [name, help]]) =>
      family(PREFIX + name, 'gauge', help, Number(figures[key])),
    );
    return [...instruments, ...gauges].join('');
  }
}

function rowsOf<Key extends string>(table: Readonly<Record<Key, Row>>): [Key, Row][] {
  return Object.entries(table) as [Key, Row][];
}
