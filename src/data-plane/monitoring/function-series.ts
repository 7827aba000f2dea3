/**
 * Renders a data plane's metrics by function and revision, which own-paths.ts serves at `/metrics`. Requests
 * are counted by revision id (counting.ts), and the labels are resolved only at a scrape. The number of
 * series is bounded, so revisions beyond the limit share the function `(other)`.
 *
 * The doc comments of the metrics are the source of docs/reference/metrics.md, as lib/exposition.ts
 * describes.
 */
import type { Dispatcher } from '../../core/dispatch/dispatcher.ts';
import type { SpecReplica } from '../../core/dispatch/spec-replica.ts';
import type { RequestMeter } from '../../core/metrics/request-meter.ts';
import { LATENCY_BOUNDS_MS, type Totals } from '../../core/metrics/revision-totals.ts';
import type { RoutedFunction } from '../../core/model/function.ts';
import { family, histogramSamples, OTHER_FUNCTIONS, type Labels, type Sample } from '../../lib/exposition.ts';
import type { RevisionId } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import { Slices } from '../../lib/slices.ts';
import type { Clock } from '../../ports/system.ts';

const LATENCY_BOUNDS_SECONDS = LATENCY_BOUNDS_MS.map((ms) => ms / 1_000);

export interface SeriesSources {
  readonly meter: RequestMeter;
  readonly dispatcher: Pick<Dispatcher<unknown>, 'presentLoads'>;
  readonly specs: Pick<SpecReplica, 'revision' | 'find' | 'functions'>;
  /** Whether callers can read the series. Internal functions are then left out. */
  readonly isPublic: boolean;
}

interface Row {
  readonly labels: Labels;
  readonly totals: Totals;
  readonly hasRateLimit: boolean;
  /** The present load, which is undefined if the revision has no recent requests. */
  readonly load: Load | undefined;
}

type Load = Readonly<Record<'inFlight' | 'queued', number>>;

const NO_LOAD: Load = { inFlight: 0, queued: 0 };

export class FunctionSeries {
  readonly #sources: SeriesSources;
  /** The position in Raft's log of the latest change to a function, as of the last scrape. */
  #specIndex = Number.POSITIVE_INFINITY;

  constructor(sources: SeriesSources) {
    this.#sources = sources;
  }

  async text(clock: Clock): Promise<string> {
    const { meter, dispatcher } = this.#sources;
    const slices = new Slices(clock);
    const functions = await latestFunctions(this.#sources, slices);
    const reachable = new Set<RevisionId>();
    for (const fn of functions) {
      for (const revision of reachableOf(fn)) reachable.add(revision);
      if (slices.count()) await slices.pause();
    }
    const changed = functions.slice(0, limits.revisionSeries).filter((fn) => fn.specIndex > this.#specIndex);
    this.#specIndex = functions[0]?.specIndex ?? 0;
    const loads = new Map(dispatcher.presentLoads().map((load) => [load.revision, load]));
    meter.refresh([...loads.keys()], clock.now());
    meter.totals.prepare(reachable, changed.flatMap(reachableOf));
    return render(rowsOf(this.#sources, loads), errorsOfOthers(this.#sources, functions));
  }
}

/** Lists the functions that may be shown, with the one that changed last first. */
async function latestFunctions(
  { specs, isPublic }: SeriesSources,
  slices: Slices,
): Promise<RoutedFunction[]> {
  const functions: RoutedFunction[] = [];
  for (const fn of specs.functions()) {
    if (!isPublic || !isInternal(fn)) functions.push(fn);
    if (slices.count()) await slices.pause();
  }
  return functions.sort((a, b) => b.specIndex - a.specIndex);
}

/**
 * Returns the revisions that get traffic or may stand in for those, those with a tag, and the newest, which
 * may be tried by its number.
 */
function reachableOf({ routes, settled, tags, revisions }: RoutedFunction): RevisionId[] {
  const named = [...routes, ...(settled?.routes ?? []), ...tags].map(({ revision }) => revision);
  return [...named, ...revisions.slice(-1).map(({ id }) => id)];
}

function render(rows: readonly Row[], ofOthers: readonly Sample[]): string {
  const each = (value: (row: Row) => number | undefined): Sample[] =>
    rows.flatMap((row): Sample[] => {
      const given = value(row);
      return given === undefined ? [] : [[row.labels, given]];
    });
  return [
    /**
     * Requests by status class, from `1xx` (upgrades) to `5xx`. Those that baton refuses before it chooses a
     * revision count for the oldest one with traffic.
     */
    family('baton_function_requests_total', 'counter', 'Requests, by status class', [
      ...rows.flatMap(classesOf),
      ...ofOthers,
    ]),
    family(
      /** From a request's arrival to the response headers, including the queue and cold starts. */
      'baton_function_request_seconds',
      'histogram',
      'Time from the arrival of a request to the response headers',
      rows.flatMap(histogramOf),
    ),
    family(
      /**
       * Requests whose callers [left before the
       * response](../functions/debugging.md#sandboxes-that-hang-or-fail).
       */
      'baton_function_abandoned_total',
      'counter',
      'Requests whose callers left before the response',
      each(({ totals }) => totals.abandoned),
    ),
    family(
      /** Starts and resumes of sandboxes that a request waited for. */
      'baton_function_cold_starts_total',
      'counter',
      'Starts of sandboxes that a request waited for',
      each(({ totals }) => totals.coldStarts),
    ),
    family(
      /**
       * Requests that a function's `rateLimit` refused; absent without one. They are also among the `4xx`.
       */
      'baton_function_rate_limited_total',
      'counter',
      'Requests that a rate limit refused',
      each(({ totals, hasRateLimit }) =>
        hasRateLimit || totals.rateLimited > 0 ? totals.rateLimited : undefined,
      ),
    ),
    family(
      'baton_function_in_flight',
      'gauge',
      'Requests in flight',
      each(({ load }) => load?.inFlight),
    ),
    family(
      'baton_function_queued',
      'gauge',
      'Requests waiting for a slot',
      each(({ load }) => load?.queued),
    ),
  ].join('');
}

function rowsOf({ meter, specs, isPublic }: SeriesSources, loads: ReadonlyMap<RevisionId, Load>): Row[] {
  const { recent, idle, shared, isFull } = meter.totals;
  const rows: Row[] = [];
  for (const [id, totals] of [...recent, ...idle]) {
    const named = specs.revision(id);
    const fn = named && specs.find(named.name);
    if (named === undefined || (isPublic && isInternal(fn))) continue;
    const labels = { function: named.name, revision: named.revision.number };
    const load = recent.has(id) ? (loads.get(id) ?? NO_LOAD) : undefined;
    rows.push({ labels, totals, hasRateLimit: fn?.settings?.rateLimit !== undefined, load });
  }
  if (!isFull) return rows;
  const others = [...loads].flatMap(([id, load]) => (recent.has(id) ? [] : load));
  const sum = (key: keyof Load): number => others.reduce((total, load) => total + load[key], 0);
  const load = { inFlight: sum('inFlight'), queued: sum('queued') };
  return [
    ...rows,
    { labels: { function: OTHER_FUNCTIONS, revision: '' }, totals: shared, hasRateLimit: true, load },
  ];
}

const isInternal = (fn: RoutedFunction | undefined): boolean => fn?.settings?.access === 'internal';

/**
 * Returns the 5xx series of revisions that are routed to, but have no other series, up to about
 * `limits.idleSeries` of them. Prometheus' `increase()` needs an earlier sample, so a series that appeared
 * only with its first error would hide that error.
 */
function errorsOfOthers({ meter, specs }: SeriesSources, functions: readonly RoutedFunction[]): Sample[] {
  const samples: Sample[] = [];
  for (const { routes } of functions) {
    if (samples.length >= limits.idleSeries) break;
    for (const { revision } of routes) {
      const named = specs.revision(revision);
      if (named === undefined || meter.hasRecentRequests(revision) || meter.totals.idle.has(revision))
        continue;
      const labels = { function: named.name, revision: named.revision.number, status: '5xx' };
      samples.push([labels, meter.totals.errorsOf(revision)]);
    }
  }
  return samples;
}

/**
 * Returns a sample for each status class. Classes at zero are exported too, or `rate()` would miss their
 * first request.
 */
function classesOf({ labels, totals }: Row): Sample[] {
  return Array.from(totals.byClass, (count, at): Sample => [{ ...labels, status: `${at + 1}xx` }, count]);
}

function histogramOf({ labels, totals }: Row): Sample[] {
  return histogramSamples(labels, LATENCY_BOUNDS_SECONDS, totals.byLatency, totals.sumMs / 1_000);
}
