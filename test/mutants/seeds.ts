/**
 * Runs inside a copy: seeds `--from N --count N` of one `--length`, one after the other, until one breaks a
 * promise. Each is a line of JSON on the standard output. Without `--as-drawn` it adds rare faults
 * ({@link roughen}).
 */
import { parseArgs } from 'node:util';
import { drawOptions, isLength, type Length } from '../sim/options.ts';
import { simulate } from '../sim/run.ts';
import { roughen } from './rough.ts';

export interface SeedLine {
  readonly seed: number;
  readonly violation: string | undefined;
  /** The code itself is broken, and not a promise. */
  readonly broken: boolean;
}

async function runSeed(seed: number, length: Length): Promise<SeedLine> {
  const drawn = drawOptions(seed, length);
  const { violations } = await simulate(
    seed,
    values['as-drawn'] || drawn.changesMembers || length === 'tasks' || length === 'effects'
      ? drawn
      : roughen(drawn),
  );
  // A fault that strikes nobody is no bug of the cluster.
  const violation = violations.find((text) => !text.includes('vacuous'));
  return { seed, violation, broken: /the run ended: (Reference|Syntax)Error:/.test(violation ?? '') };
}

const { values } = parseArgs({
  options: {
    from: { type: 'string', default: '1' },
    count: { type: 'string', default: '1' },
    length: { type: 'string', default: 'quick' },
    'as-drawn': { type: 'boolean', default: false },
  },
});
const from = Number(values.from);
for (let seed = from; seed < from + Number(values.count); seed++) {
  const line = await runSeed(seed, isLength(values.length) ? values.length : 'quick');
  process.stdout.write(`${JSON.stringify(line)}\n`);
  if (line.violation !== undefined) break;
}
// What a simulated cluster left scheduled is nobody's business any more.
process.exit(0);
