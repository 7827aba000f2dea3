/**
 * `npm run test:long`: the long tier, part by part. help.ts has the flags, and the programs that tests need.
 */
import { assert } from '../../src/lib/assert.ts';
import { Flags } from '../setup/flags.ts';
import { PartResults, type Outcome } from '../setup/part-results.ts';
import { interruption, PART_FLAGS, Parts } from '../setup/parts.ts';
import { longParts } from './catalogue.ts';
import { runCommand } from './command.ts';
import { HELP } from './help.ts';

/** The properties' own default. The simulator would draw one, which the result could not name. */
const DEFAULT_SEED = 1;

const interrupted = interruption();

const flags = new Flags('test:long', HELP);
const choice = flags.parse({ ...PART_FLAGS, seed: { type: 'string' } });
const askedSeed = choice.seed === undefined ? undefined : flags.whole('seed', choice.seed);
const commands = longParts();
const results = new PartResults('long');
const parts = new Parts([...commands.keys()], results, (text) => process.stdout.write(text));
const chosen = parts.choose(choice, flags);
if (choice.list === true) parts.list(chosen);
else if (!(await parts.run(chosen, runPart, interrupted))) process.exitCode = 1;

async function runPart(part: string): Promise<Outcome> {
  const command = commands.get(part);
  assert(command !== undefined, 'only known parts are chosen');
  if ('vitest' in command || command.takesSeed !== true) return runCommand(command, interrupted);
  const seed = askedSeed ?? results.openSeed(part) ?? DEFAULT_SEED;
  const script = [...command.script, '--', '--seed', String(seed)];
  return { ...(await runCommand({ script }, interrupted)), seed };
}
