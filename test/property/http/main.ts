/**
 * `npm run test:http -- [--requests 10000000] [--seed N]`: many more drawn requests than in the gate, read by
 * the parser and by the reference.
 */
import { Flags } from '../../setup/flags.ts';
import { compare } from './compare.ts';

const AT_ONCE = 500_000;

const flags = new Flags('test:http');
const values = flags.parse({
  requests: { type: 'string', default: '10000000' },
  seed: { type: 'string', default: '1' },
});
const wanted = flags.whole('requests', values.requests, 1);
const seed = flags.whole('seed', values.seed);

for (let read = 0; read < wanted && process.exitCode === undefined; read += AT_ONCE) {
  const { disagreement, ends } = compare(`${seed}/${read}`, Math.min(AT_ONCE, wanted - read));
  process.stdout.write(`${read} requests and more: ${JSON.stringify(ends)}\n`);
  if (disagreement === undefined) continue;
  process.stdout.write(`${JSON.stringify(disagreement, null, 2)}\n`);
  process.exitCode = 1;
}
