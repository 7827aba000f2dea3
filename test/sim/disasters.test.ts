/**
 * The replicas' log is replaced under running workers and data planes
 * (docs/internals/adr/0030-replaced-history.md).
 */
import { expect, it } from 'vitest';
import { DISASTERS, Run, simulateDisaster, type Disaster } from './disasters.ts';

const disasters = Object.keys(DISASTERS) as Disaster[];

it.each(disasters)(
  'after %s no function answers for another, a log line names the cause, and the cluster serves',
  async (disaster) => {
    const { violations, trace } = await simulateDisaster(disaster, 1 + disasters.indexOf(disaster));
    const story = trace.lines.join('\n');
    expect(violations, story).toEqual([]);
    expect(story).toMatch(/as after a restore or a recovery|from another cluster|whose history differs/);
  },
);

it('a leader of a lower epoch is rejected, and data planes report that they are not ready', async () => {
  const run = new Run(1);
  const { world } = run;
  await run.prepare();
  world.network.heal();
  await run.putBack(2);
  await run.check();
  await run.putBack(1);
  await run.deploy('delta');
  await world.scheduler.runUntil(world.nowMs + 5_000);
  expect(world.planes.filter(({ plane }) => plane?.isReady)).toEqual([]);
  for (const { id } of [...world.planes, ...world.workers])
    expect(world.trace.lines.join('\n')).toContain(`${id}: ignoring the leader`);
  expect(world.violations).toEqual([]);
});

it('a replica that has diverged within the same term is found, and only it logs the repair', async () => {
  const run = new Run(1);
  await run.prepare(1);
  await run.putBackUnequal(true);
  const { violations, trace } = run.world;
  expect(violations).toEqual([]);
  expect(trace.lines.filter((line) => line.includes('start it empty'))).toEqual([
    expect.stringMatching(
      /(r\d): the history of this replica differs from that of the majority .* stop \1, /,
    ),
  ]);
});
