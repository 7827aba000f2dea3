/** A Node handler beside the same function as a Bun server. It needs npm's registry, for Bun. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { distribution, median, round, type Distribution } from '../lib/figures.ts';
import type { Bench } from '../lib/program.ts';
import { table } from '../lib/table.ts';
import { FRESH_PROCESS, Starter, type Costs, type StarterOptions } from './starts.ts';
import { javascriptIn } from './subjects.ts';

const BUN_SERVER = `Bun.serve({ port: process.env.PORT, fetch: () => new Response('hello') });`;

const LABELS = {
  handler: 'Node handler, with a stem cell',
  'handler-no-pool': 'Node handler, no stem cell',
  bun: 'Bun server',
} as const;

export interface RuntimeRow extends Omit<Costs, 'ms'> {
  readonly target: keyof typeof LABELS;
  readonly firstByteMs: Distribution;
}

/** @returns the project's directory */
function writeBunServer(parent: string): string {
  const directory = join(parent, 'bun');
  mkdirSync(directory);
  writeFileSync(join(directory, 'server.js'), BUN_SERVER);
  writeFileSync(join(directory, 'package.json'), JSON.stringify({ scripts: { start: 'bun server.js' } }));
  return directory;
}

export async function measureRuntimes(
  bench: Bench,
  options: StarterOptions & { readonly times: number },
): Promise<readonly RuntimeRow[]> {
  const handler = await javascriptIn(bench.directory);
  const starter = await Starter.open(bench, 'runtimes', [handler], options);
  const bun = await starter.deployOnce(writeBunServer(bench.directory));
  const play = async (): Promise<Record<RuntimeRow['target'], Costs>> => ({
    handler: await starter.costsOf(handler),
    'handler-no-pool': await starter.costsOf(handler, FRESH_PROCESS),
    bun: await starter.costsOf(bun),
  });
  bench.say(`${options.times} rounds of Node and Bun, after one that unpacks their code`);
  await play();
  const rounds: Awaited<ReturnType<typeof play>>[] = [];
  while (rounds.length < options.times) rounds.push(await play());
  await starter.close();
  return (Object.keys(LABELS) as RuntimeRow['target'][]).map((target) => {
    const all = (figure: keyof Costs): number[] => rounds.map((each) => each[target][figure]);
    return {
      target,
      firstByteMs: distribution(all('ms')),
      cpuMs: round(median(all('cpuMs'))),
      anonymousMiB: round(median(all('anonymousMiB'))),
      proportionalMiB: round(median(all('proportionalMiB'))),
    };
  });
}

export function runtimeTable(rows: readonly RuntimeRow[]): string {
  return table([
    ['medians', 'first byte, ms', 'CPU of a start, ms', 'idle, anonymous MiB', 'with mapped files'],
    ...rows.map(({ target, firstByteMs, cpuMs, anonymousMiB, proportionalMiB }) => [
      LABELS[target],
      ...[firstByteMs.p50, cpuMs, anonymousMiB, proportionalMiB].map((value) => value.toFixed(1)),
    ]),
  ]);
}
