/**
 * `npm run test:callers -- [--callers 10000] [--seed N]`: more callers that leave than in the gate, and what
 * remains of them.
 */
import { Flags } from '../../setup/flags.ts';
import { leave } from './leave.ts';

const flags = new Flags('test:callers');
const values = flags.parse({
  callers: { type: 'string', default: '10000' },
  seed: { type: 'string', default: '1' },
});
const left = await leave(values.seed, flags.whole('callers', values.callers, 1));
process.stdout.write(`${JSON.stringify(left, null, 2)}\n`);
const isClean = Object.values(left.remains).every((count) => count === 0);
process.exitCode = isClean && left.afterwards.every((status) => status === 200) ? 0 : 1;
