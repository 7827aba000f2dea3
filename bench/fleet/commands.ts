/** Measures an operator's commands. */
import { appendFileSync } from 'node:fs';
import { BatonError, explain } from '../../src/lib/errors.ts';
import { distribution, median } from '../lib/figures.ts';
import type { Bench } from '../lib/program.ts';
import { keyFileOf, newTestbed, type Fleet } from './fleet.ts';
import { operatorBytes } from './meters.ts';
import type { Cost, SeriesResult } from './result.ts';

export async function costOf(
  fleet: Fleet,
  rounds: number,
  argsOf: (round: number) => readonly string[],
): Promise<Cost> {
  const times: number[] = [];
  const sizes: number[] = [];
  for (let round = 0; round < rounds; round++) {
    const args = argsOf(round);
    const bytes = operatorBytes();
    const beganMs = performance.now();
    await fleet.testbed.baton(args);
    times.push(performance.now() - beganMs);
    sizes.push((operatorBytes() - bytes) / 1_024);
  }
  return { ms: distribution(times), kiB: median(sizes) };
}

/** Of a new project with one function, with its trial. */
export async function deploymentCost(fleet: Fleet, rounds: number): Promise<Cost> {
  const cost = await costOf(fleet, rounds, (round) => ['deploy', fleet.writeProject(`more${round}`)]);
  for (let round = 0; round < rounds; round++) await fleet.api.deleteFunction(`more${round}`);
  return cost;
}

export async function deployAtOnce(fleet: Fleet, deployments: number): Promise<SeriesResult['atOnce']> {
  await fleet.untilHealthy();
  const deployed: string[] = [];
  const errors: string[] = [];
  const deploy = (name: string): Promise<unknown> =>
    fleet.testbed.baton(['deploy', fleet.writeProject(name)]).then(
      () => deployed.push(name),
      (error: unknown) => errors.push(explain(error)),
    );
  await Promise.all(Array.from({ length: deployments }, (_, i) => deploy(`job${i}`)));
  for (const name of deployed) await fleet.api.deleteFunction(name);
  return { hosts: fleet.hosts.length, functions: fleet.functions, deployments, errors };
}

/** Into one new host, as after the loss of all replicas. @param key the old cluster's, for secrets */
export async function restoreMs(bench: Bench, file: string, key: string, functions: number): Promise<number> {
  const testbed = newTestbed(bench);
  await testbed.start({ isSingle: true });
  appendFileSync(keyFileOf(testbed.hosts[0]), key);
  const beganMs = performance.now();
  await testbed.baton(['restore', file]);
  const tookMs = Math.round(performance.now() - beganMs);
  const status = JSON.parse(await testbed.baton(['status', '--json'])) as { functions: unknown[] };
  await testbed.close();
  if (status.functions.length === functions) return tookMs;
  throw new BatonError('damaged', `the restore brought ${status.functions.length} of ${functions} functions`);
}
