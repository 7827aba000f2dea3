/**
 * `npm run test:responses -- [--responses 5000] [--seed N] [--only CALLER]`: the differential test, with more
 * responses than in the gate.
 */
import { randomInt } from 'node:crypto';
import { isOnPath } from '../../../src/os/machine.ts';
import { Flags } from '../../setup/flags.ts';
import { CALLERS, openCallers } from './callers.ts';
import { Comparison, summaryOf } from './comparison.ts';
import { drawScenarios } from './scenarios.ts';

const PATIENCE_MS = 3_000;

const flags = new Flags('test:responses');
const values = flags.parse({
  responses: { type: 'string', default: '5000' },
  seed: { type: 'string', default: String(randomInt(1_000_000_000)) },
  only: { type: 'string', default: '' },
});
const seed = flags.whole('seed', values.seed);
const all = Object.entries(CALLERS);
const scenarios = await drawScenarios(seed, flags.whole('responses', values.responses, all.length));
const chosen = all.filter(([name]) => name.includes(values.only));
if (chosen.length === 0) flags.refuse(`--only: no such caller — there is ${Object.keys(CALLERS).join(', ')}`);
for (const [name, { needs }] of chosen)
  if (!isOnPath(needs))
    flags.refuse(`${name} needs the program ${needs} — install it, or choose a caller with --only`);

const print = (line: string): boolean => process.stdout.write(`${line}\n`);
print(`seed ${seed}`);
const callers = await openCallers();
process.once('SIGINT', () => void callers.close().finally(() => process.exit(130)));
try {
  for (const entry of chosen) {
    const [name] = entry;
    const own = scenarios.filter((_, i) => all[i % all.length] === entry);
    const { differences } = await new Comparison(callers.stage, await callers.start(name), PATIENCE_MS).run(
      own,
    );
    print(`${name}: ${own.length} responses, ${differences.length} differences`);
    for (const line of summaryOf(differences)) print(`  ${line}`);
    if (differences.length > 0) process.exitCode = 1;
  }
} finally {
  await callers.close();
}
