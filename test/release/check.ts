/**
 * `npm run release:check -- [--since COMMIT]`: lists the parts of test:long and test:deploy, with their last
 * results and the changes since then. Exit code 1: a part has not passed on this code, nor since the
 * version's candidate (candidate.json).
 */
import { changesSince, isCommit } from '../../cluster/commit.ts';
import { packageRoot } from '../../src/hosting/package-root.ts';
import { NEEDED_PROGRAMS } from '../deploy/needed-programs.ts';
import { longParts } from '../long/catalogue.ts';
import { Flags } from '../setup/flags.ts';
import { PartResults } from '../setup/part-results.ts';
import { PART_FLAGS, Parts } from '../setup/parts.ts';

const TIERS = { long: [...longParts().keys()], deploy: Object.keys(NEEDED_PROGRAMS) };

const flags = new Flags('release:check');
const { since } = flags.parse({ since: PART_FLAGS.since });
const print = (text: string): void => void process.stdout.write(text);

for (const [tier, all] of Object.entries(TIERS)) {
  const results = new PartResults(tier);
  const parts = new Parts(all, results, print);
  const missing = parts.choose({ missing: true, since }, flags);
  const first = since ?? results.candidate();
  const code = first === undefined ? `on ${results.commit()}` : `since ${first}`;
  print(`test:${tier}: ${all.length - missing.length} of ${all.length} parts have passed ${code}\n`);
  const changes = first === undefined ? '' : changesSince(first, packageRoot());
  if (changes !== '') print(`Changed since ${first}: ${changes}. Repeat the parts that this can affect.\n`);
  if (!isCommit(results.commit())) print('The checkout also has uncommitted changes.\n');
  parts.list(all.filter((part) => !missing.includes(part)));
  if (missing.length === 0) continue;
  print('Missing:\n');
  parts.list(missing);
  print(
    `Run these with: npm run test:${tier} -- --missing${since === undefined ? '' : ` --since ${since}`}\n\n`,
  );
  process.exitCode = 1;
}
