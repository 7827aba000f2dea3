/**
 * The record (see call.ts) of the API call for the charts of one function. Each data plane stores its own
 * counts in time slots. The handler asks them all, and merges each slot into one period. A period is
 * incomplete if the counts of some data plane are missing.
 */
import type { HistorySlot } from '../../core/metrics/function-history.ts';
import { periodOf, rangeOf, type Range } from '../../core/metrics/periods.ts';
import { RequestHistory } from '../../core/metrics/request-history.ts';
import type { FunctionRecord } from '../../core/model/function.ts';
import { limits } from '../../lib/limits.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import { unknownFunction } from '../errors.ts';
import { invalidField } from '../resources/invalid.ts';
import { historiesOf } from '../resources/views/metric-views.ts';
import { reachedName } from '../resources/credentials/rights.ts';
import type { LeaderState } from '../server/backend.ts';
import type { Call } from './call.ts';
import { collectEvents } from './earlier-events.ts';
import { wholeNumber } from './http-input.ts';

const DEFAULT_RANGE_MS = limits.metricsSlotMs * limits.metricsSlots;

export const getMetricsHistory: Call<'getMetricsHistory'> = {
  role: 'view',
  http: [
    {
      route: 'GET /v1/functions/{name}/history',
      summary: 'Returns the requests, errors and latency of a function over up to a day',
      query: { rangeMs: wholeNumber(`how far to go back (default ${DEFAULT_RANGE_MS})`, 2 ** 31) },
    },
  ],
  async handle(request, context) {
    const { backend, by, clock } = context;
    const name = reachedName(by, request.name);
    const record = (await backend.read()).get(name);
    if (record === undefined) throw unknownFunction(name);
    await collectEvents(context);
    const wallMs = Math.floor(clock.wall());
    const range = rangeOf(request.rangeMs || DEFAULT_RANGE_MS, wallMs);
    if (range === undefined)
      throw invalidField('rangeMs', 'longer than a day', `ask for at most ${limits.historyMs}`);
    const { slotMs, slots, lastAgoMs } = range;
    const leader = backend.leading();
    const own = leadersSlots(leader, record, range, clock.now());
    // A new leader may not know all data planes yet. An empty history stands for those, and makes the periods
    // incomplete.
    const unheard = leader.isReconstructed ? [] : [[]];
    const { byDataPlane, lostUntilMs } = await backend.histories({ uid: record.uid, ...range });
    const all: (readonly HistorySlot[])[] = [...byDataPlane.values(), ...unheard];
    const rows = own.map((fallback, at): api.MetricsPeriod => {
      const startMs = wallMs - lastAgoMs - (slots - 1 - at) * slotMs;
      // A data plane that was lost had counts for this period. An undefined slot makes the period incomplete.
      const lost = startMs < lostUntilMs ? [undefined] : [];
      const merged = periodOf([...all.map((history) => history[at]), ...lost], slotMs);
      const period = merged.coverage !== 'complete' && fallback ? periodOf([fallback], slotMs) : merged;
      return { startMs, ...period };
    });
    const unanswered = [...byDataPlane].filter(([, history]) => history.length === 0).map(([id]) => id);
    return { rows, slotMs, unanswered: unanswered.sort() };
  },
};

/**
 * Returns the leader's own counts of the last minutes, with undefined for each slot that it lacks. They stand
 * in for the counts of a data plane that has restarted.
 */
function leadersSlots(
  leader: LeaderState,
  { revisions }: FunctionRecord,
  { slotMs, slots }: Range,
  nowMs: number,
): (HistorySlot | undefined)[] {
  const dataPlanes = leader.dataPlanes();
  const isUsable =
    slotMs === limits.metricsSlotMs && dataPlanes.length > 0 && dataPlanes.every(({ live }) => live);
  const histories = historiesOf(revisions.flatMap(({ id }) => leader.revisionActivity(id) ?? []));
  const series = RequestHistory.series(histories, nowMs);
  // `known` is the number of recent slots that can be used. The first slot of a term also has the requests
  // that arrived during the election, so it is left out.
  const known = isUsable ? Math.floor(leader.reconstruction().ageMs / slotMs) - 2 : 0;
  return Array.from({ length: slots }, (_slot, at) => {
    const back = slots - at;
    if (back > known) return undefined;
    const figure = (key: Exclude<keyof HistorySlot, 'knownMs'>): number => series?.[key].at(-back) ?? 0;
    const counts = {
      requests: figure('requests'),
      errors: figure('errors'),
      abandoned: figure('abandoned'),
      coldStarts: figure('coldStarts'),
      rateLimited: figure('rateLimited'),
    };
    return { knownMs: slotMs, p50Ms: figure('p50Ms'), p99Ms: figure('p99Ms'), ...counts };
  });
}
