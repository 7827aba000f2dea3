import { expect, it, onTestFinished } from 'vitest';
import {
  judgeEvents,
  judgeGoodput,
  judgeIdleHost,
  judgePatientRecovery,
  judgeRecovery,
  judgeScaling,
  patientRecoveryOf,
  RECOVERY_MS,
  recoveryOf,
  servedPerSecond,
} from '../../../chaos/verifiers/overload.ts';
import type { Sample } from '../../../cluster/testbed/load.ts';
import { IMPATIENT, Shop } from '../../sim/load/shop.ts';
import { switchOff } from '../../sim/load/table.ts';

const served = (dueMs: number, ms = 100): Sample => ({ dueMs, ms, failure: '' });
const gaveUp = (dueMs: number): Sample => ({ dueMs, ms: 5_000, failure: 'response timed out' });

it('the served rate counts the successes that arrive within the span', () => {
  const inside = [served(2_000, 4_000), served(5_500), served(6_000)];
  const others = [served(1_000), served(6_500, 4_000), served(6_950), gaveUp(1_000)];
  expect(servedPerSecond([...inside, ...others], { fromMs: 5_000, toMs: 7_000 })).toBe(1.5);
});

it.each([
  { hasLimit: true, capacity: 10, servedPerSecond: 8, ok: true },
  { hasLimit: true, capacity: 10, servedPerSecond: 7.9, ok: false },
  { hasLimit: false, capacity: 10, servedPerSecond: 0, ok: true },
  { hasLimit: true, capacity: 0, servedPerSecond: 1, ok: false },
])('$servedPerSecond of $capacity a second (limit: $hasLimit) passes: $ok', ({ ok, ...row }) => {
  const good = { function: 'f', factor: 2, hasLimit: true, capacity: 10, servedPerSecond: 10 };
  expect(judgeGoodput([good, { ...good, ...row }]).ok).toBe(ok);
});

it('99 % of the callers from 40 s after the burst on must succeed', () => {
  const successes = Array.from({ length: 99 }, (_, n) => served(50_000 + n));
  const judge = (...samples: Sample[]) => judgeRecovery([recoveryOf('f', samples, 10_000)]);
  expect(judge(gaveUp(49_999), gaveUp(50_000), ...successes)).toEqual({
    ok: true,
    what: 'f served 99 of 100 callers',
  });
  expect(judge(gaveUp(50_000), gaveUp(60_000), ...successes).ok).toBe(false);
  expect(judge(served(20_000)).ok).toBe(false);
});

it('most patient callers from 45 s after the burst on must have a response within 2 s', () => {
  const isOk = (...samples: Sample[]) => judgePatientRecovery([patientRecoveryOf('f', samples, 10_000)]).ok;
  expect(isOk(served(54_999, 9_000), served(55_000, 9_000), served(56_000, 2_000), served(57_000))).toBe(
    true,
  );
  expect(isOk(served(55_000, 2_001), { ...gaveUp(56_000), ms: 10 }, served(57_000))).toBe(false);
  expect(isOk(served(20_000))).toBe(false);
});

/** The scenario's burst, on a simulated core that serves ten requests a second. */
async function recoveryInSimulation(concurrency: number): Promise<boolean> {
  const shop = new Shop();
  const caller = { tries: 3, ...IMPATIENT };
  const rate = 5.5;
  let samples: Sample[] = [];
  await shop.play({ concurrency }, async () => {
    await shop.offer(28, 10, caller);
    const latencies = await (await shop.offer(rate, RECOVERY_MS / 1_000 + 20, caller)).latencies;
    samples = latencies.map((ms, n) => (Number.isFinite(ms) ? served : gaveUp)((1_000 * n) / rate));
  });
  return judgeRecovery([recoveryOf('shop', samples, 0)]).ok;
}

it.each([
  ['newest first', 1],
  ['throttle', 0],
] as const)(
  'the check of the recovery fails a cluster without the controller "%s"',
  async (name, concurrency) => {
    expect(await recoveryInSimulation(concurrency)).toBe(true);
    const spy = switchOff(name);
    onTestFinished(() => spy.mockRestore());
    expect(await recoveryInSimulation(concurrency)).toBe(false);
  },
);

it('an idle host that never responds fails, and so does a scale that is never reached', () => {
  expect(judgeIdleHost([{ after: 'the load', ms: undefined }]).ok).toBe(false);
  expect(judgeScaling([{ sandboxes: 10, byLoadMs: undefined, byMinMs: 4_000 }]).ok).toBe(false);
  expect(judgeScaling([{ sandboxes: 10, byLoadMs: 4_000, byMinMs: undefined }]).ok).toBe(false);
});

it('a function whose starts are held, although it only waits, fails', () => {
  expect(judgeScaling([{ sandboxes: 10, byLoadMs: 4_500, byMinMs: 4_000 }]).ok).toBe(true);
  expect(judgeScaling([{ sandboxes: 10, byLoadMs: 12_000, byMinMs: 4_000 }]).ok).toBe(false);
});

it('an avoided host fails the run, and scaling does not', () => {
  const events = (...kinds: string[]) => kinds.map((kind) => ({ kind, subject: 'f', message: 'on w1' }));
  expect(judgeEvents(events('scaled', 'withdrawn')).ok).toBe(true);
  expect(judgeEvents(events('host-avoided', 'scaled', 'host-avoided'))).toEqual({
    ok: false,
    what: '2 × host-avoided (f: on w1)',
  });
});

it('a phase that did not run fails', () => {
  for (const judge of [judgeGoodput, judgeRecovery, judgePatientRecovery, judgeIdleHost, judgeScaling])
    expect(judge([])).toEqual({ ok: false, what: 'nothing was measured' });
});
