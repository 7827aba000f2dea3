/** Frequent scrapes of a large cluster do not compute its status each time. */
import { expect, it, vi } from 'vitest';
import { StatusSeries } from '../../../src/api/server/metrics.ts';
import { ClusterStatus } from '../../../src/wire/gen/baton/api/v1/api.ts';

it.for([
  { workers: 3, laterMs: 3, term: 1, calls: 2 },
  { workers: 5_000, laterMs: 4_999, term: 1, calls: 1 },
  { workers: 5_000, laterMs: 5_000, term: 1, calls: 2 },
  { workers: 5_000, laterMs: 0, term: 2, calls: 2 },
])(
  '$workers workers, $laterMs ms later in term $term: $calls calls',
  async ({ workers, laterMs, term, calls }) => {
    const call = vi.fn<() => Promise<ClusterStatus>>(async () => ClusterStatus.decode(new Uint8Array()));
    const series = new StatusSeries({ call } as never);
    const scrape = (inTerm: number, ageMs: number): Promise<string> =>
      series.text({
        leader: () => ({ kind: 'self' }),
        raft: () => ({ term: inTerm }),
        alerts: () => ({ countProblems: () => [] }),
        term: () => ({ ageMs, knownWorkers: workers, phase: 'reconciled' }),
      } as never);
    await scrape(1, 100);
    expect(await scrape(term, 100 + laterMs)).toContain('baton_problems{kind="disk"} 0');
    expect(call).toHaveBeenCalledTimes(calls);
  },
);

it.for([
  { workers: 3, ageMs: 100, isShown: false },
  { workers: 3, ageMs: 1_000, isShown: true },
  { workers: 5_000, ageMs: 1_000, isShown: false },
  { workers: 5_000, ageMs: 15_000, isShown: true },
])(
  '$workers workers, $ageMs ms into a reconstruction: shown is $isShown',
  async ({ workers, ageMs, isShown }) => {
    const series = new StatusSeries({ call: async () => ClusterStatus.decode(new Uint8Array()) } as never);
    const text = await series.text({
      leader: () => ({ kind: 'self' }),
      raft: () => ({ term: 2 }),
      alerts: () => ({ countProblems: () => [] }),
      term: () => ({ ageMs, knownWorkers: workers, phase: 'known-workers' }),
    } as never);
    expect(text.includes('baton_problems')).toBe(isShown);
  },
);
