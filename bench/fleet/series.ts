/**
 * The program that measures one series, at the switch of its hosts. Arguments: the series as JSON, and the
 * file for the result.
 */
import { join } from 'node:path';
import { systemClock } from '../../src/os/clock.ts';
import { sleep } from '../../src/lib/waiting.ts';
import { loadAverage } from '../lib/machine.ts';
import { runBench, writeJson } from '../lib/program.ts';
import { costOf, deployAtOnce, deploymentCost, restoreMs } from './commands.ts';
import { failoverMs, restartMs, settle } from './faults.ts';
import { Fleet } from './fleet.ts';
import { measureIdle } from './meters.ts';
import type { Row, Series, SeriesResult } from './result.ts';

const [plan = '', file] = process.argv.slice(2);

await runBench('bench fleet', async (bench) => {
  const series = JSON.parse(plan) as Series;
  const { grows, sizes, rounds } = series;
  const fleet = await Fleet.start(bench, Math.max(...sizes.map(({ hosts }) => hosts)));
  const backupFile = (step: number): string => join(bench.directory, `${step}.backup`);
  const measured: Omit<Row, 'restoreMs'>[] = [];
  for (const [step, size] of sizes.entries()) {
    bench.say(`growing to ${size.hosts} hosts and ${size.functions} functions …`);
    await fleet.growTo(size);
    await sleep(systemClock, series.restMs);
    bench.say('measuring …');
    measured.push({
      grows,
      ...size,
      idle: await measureIdle(fleet.hosts, await fleet.untilHealthy(), series.idleMs),
      loadAverage: loadAverage(),
      deploy: await deploymentCost(fleet, rounds),
      list: await costOf(fleet, rounds, () => ['list']),
      status: await costOf(fleet, rounds, () => ['status']),
      backup: await costOf(fleet, 1, () => ['backup', backupFile(step)]),
      failoverMs: await failoverMs(fleet, step),
      restartMs: await restartMs(fleet),
    });
  }
  const atOnce = await deployAtOnce(fleet, series.atOnce);
  const settling = series.settling && (await settle(fleet, series.settling, bench.say));
  const key = fleet.secretsKey();
  await fleet.close();
  const rows: Row[] = [];
  for (const [step, row] of measured.entries()) {
    bench.say(`restoring ${row.functions} functions on a new host …`);
    rows.push({ ...row, restoreMs: await restoreMs(bench, backupFile(step), key, row.functions) });
  }
  writeJson(file, { rows, atOnce, settling } satisfies SeriesResult);
  return true;
});
