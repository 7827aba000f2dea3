/**
 * The parts of the long tier.
 *
 * Besides the test files, mutants and chaos scenarios, it runs these commands with their default arguments.
 * The header of each program has its flags.
 *
 *   test:http                 the proxy's parser against a slow reference, on random requests split at
 *                             random. The gate compares 100,000
 *   test:callers              HTTP/1.1, HTTP/2 and gRPC callers that leave midway leak no slot or connection.
 *                             The gate plays 3,000
 *   test:responses            generated responses reach Node, curl, Go and Python, also behind nginx and Go's
 *                             proxy, as they do without baton. The gate compares about 200
 *   test:endpoints            more histories of the endpoint stream
 *   test:service              more histories in which no command and no open stream takes a function down
 *   test:frameworks           projects of the tested frameworks are made from the registries, deployed and
 *                             called
 *   test:leaks                jails and clones leave nothing behind
 *   test:neighbours           the cost of a jail's blocked operations to other functions
 *   test:recovery, sim, demo  more histories of recovery, more full simulations, and the demo
 */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { scenarios } from '../../chaos/scenarios/index.ts';
import { packageRoot } from '../../src/hosting/package-root.ts';
import { mutants } from '../mutants/catalogue.ts';
import type { Command } from './command.ts';

const SUFFIX = '.long.test.ts';

/** By name, in the order of a run. */
export function longParts(): ReadonlyMap<string, Command> {
  const parts = new Map<string, Command>();
  for (const { group } of mutants)
    parts.set(`mutants/${group}`, { script: ['sim:mutants', '--', '--group', group] });
  parts.set('logic', { vitest: ['--project', 'long-logic'] });
  for (const name of ['recovery', 'endpoints', 'callers', 'http', 'responses', 'service'])
    parts.set(`properties/${name}`, { script: [`test:${name}`], takesSeed: true });
  parts.set('sim', { script: ['sim'], takesSeed: true });
  parts.set('sim/first-seeds', { script: ['sim', '--', '--seeds', '20'] });
  parts.set('demo', { script: ['demo'] });
  for (const name of ['leaks', 'neighbours']) parts.set(`jails/${name}`, { script: [`test:${name}`] });
  for (const folder of ['integration', 'e2e']) {
    const files = readdirSync(join(packageRoot(), 'test', folder), { recursive: true, encoding: 'utf8' });
    for (const file of files.filter((name) => name.endsWith(SUFFIX)).sort())
      parts.set(`${folder}/${file.slice(0, -SUFFIX.length)}`, {
        vitest: ['--project', 'long-system', `test/${folder}/${file}`],
      });
  }
  parts.set('frameworks', { script: ['test:frameworks'] });
  // `--seeds` shortens a run, and the short flood of `neighbours` has no check `levels`.
  for (const { name } of scenarios) {
    const seedFlag = name === 'neighbours' ? '--seed' : '--seeds';
    parts.set(`chaos/${name}`, { script: ['chaos', '--', '--scenario', name, seedFlag, '1'] });
  }
  return parts;
}
