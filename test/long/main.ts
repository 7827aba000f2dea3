/** `npm run test:long -- [--list] [--only PART,…] [--failed]`: the long tier, part by part. Exit code 1: a part failed. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { scenarios } from '../../chaos/scenarios/index.ts';
import { packageRoot } from '../../cluster/package-root.ts';
import { mutants } from '../mutants/catalogue.ts';
import { Flags } from '../setup/flags.ts';
import { PART_FLAGS, Parts, resultsFile } from '../setup/parts.ts';

const SUFFIX = '.long.test.ts';

/** By part, in the order of a run: the arguments of npm. */
const COMMANDS = new Map<string, readonly string[]>();
const vitest = (project: string): string[] => ['exec', '--', 'vitest', 'run', '--project', project];

for (const { group } of mutants)
  COMMANDS.set(`mutants/${group}`, ['run', 'sim:mutants', '--', '--group', group]);
COMMANDS.set('logic', vitest('long-logic'));
for (const folder of ['integration', 'e2e'])
  for (const file of readdirSync(join(packageRoot(), 'test', folder), {
    recursive: true,
    encoding: 'utf8',
  }).sort())
    if (file.endsWith(SUFFIX))
      COMMANDS.set(`${folder}/${file.slice(0, -SUFFIX.length)}`, [
        ...vitest('long-system'),
        `test/${folder}/${file}`,
      ]);
COMMANDS.set('frameworks', ['run', 'test:frameworks']);
// `--seeds` shortens a run, and the short flood of `neighbours` has no check `levels`.
for (const { name } of scenarios) {
  const seedFlag = name === 'neighbours' ? '--seed' : '--seeds';
  COMMANDS.set(`chaos/${name}`, ['run', 'chaos', '--', '--scenario', name, seedFlag, '1']);
}

const interrupted = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => interrupted.abort());
process.stdout.on('error', () => interrupted.abort());

const flags = new Flags('test:long');
const choice = flags.parse(PART_FLAGS);
const parts = new Parts([...COMMANDS.keys()], resultsFile('long'), (text) => process.stdout.write(text));
const chosen = parts.choose(choice, flags);
if (choice.list === true) parts.list(chosen);
else if (!(await parts.run(chosen, passes, interrupted.signal))) process.exitCode = 1;

async function passes(part: string): Promise<boolean> {
  const args = ['--silent', ...(COMMANDS.get(part) ?? [])];
  const child = spawn('npm', args, {
    cwd: packageRoot(),
    stdio: ['ignore', 'inherit', 'inherit'],
    detached: true,
  });
  // As with Ctrl-C, the whole process group gets the signal, and the part stops its clusters.
  const interrupt = (): void => void (child.pid !== undefined && process.kill(-child.pid, 'SIGINT'));
  interrupted.signal.addEventListener('abort', interrupt);
  await once(child, 'exit');
  interrupted.signal.removeEventListener('abort', interrupt);
  return child.exitCode === 0;
}
