/**
 * `npm run test:deploy` tests the files in deploy/. help.ts has the flags and the parts.
 *
 * Parts with machines run in pid and mount namespaces of their own. However such a part ends, the kernel
 * removes its processes, mounts and networks, and this process never sees a mount in the folder that it
 * removes.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { removeCgroupsScript } from '../../cluster/testbed/hosts/cgroup.ts';
import { Flags } from '../setup/flags.ts';
import { PartResults, type Outcome } from '../setup/part-results.ts';
import { interruption, PART_FLAGS, Parts } from '../setup/parts.ts';
import { HELP } from './help.ts';
import { NEEDED_PROGRAMS } from './needed-programs.ts';
import { changedSysctls, readSysctls } from './sysctls.ts';

/** The shell takes in orphans. */
const APART = ['unshare', '--pid', '--kill-child', '--mount-proc', 'sh', '-c', '"$@"; exit', 'sh'];

const flags = new Flags('test:deploy', HELP);
const { cache, list, ...choice } = flags.parse({ ...PART_FLAGS, cache: { type: 'string' } });
const parts = new Parts(Object.keys(NEEDED_PROGRAMS), new PartResults('deploy'), (text) =>
  process.stdout.write(text),
);
const chosen = parts.choose(choice, flags);
if (list === true) {
  parts.list(chosen);
  process.exit(0);
}
const succeeds = (command: string): boolean => spawnSync('sh', ['-c', command]).status === 0;
for (const part of chosen) {
  const missing = NEEDED_PROGRAMS[part]?.find((program) => !succeeds(`command -v ${program}`));
  if (missing !== undefined)
    flags.refuse(`${part} needs ${missing} — install it, or choose parts with --only`);
  if (part === 'cgroup2' && process.arch !== 'x64')
    flags.refuse('cgroup2 needs an x64 machine — choose other parts with --only');
  if (part !== 'schemas' && !succeeds('unshare --mount --net true'))
    flags.refuse(`${part} needs namespaces — run it as root on Linux, or give --only schemas`);
}

const interrupted = interruption();
// /tmp may be in memory, and refuse device files.
const folder = mkdtempSync('/var/tmp/baton-deploy-');
try {
  if (!(await parts.run(chosen, runPart, interrupted))) process.exitCode = 1;
} finally {
  if (process.platform === 'linux') succeeds(removeCgroupsScript(basename(folder)));
  rmSync(folder, { recursive: true, force: true, maxRetries: 10 });
}

async function runPart(part: string): Promise<Outcome> {
  mkdirSync(join(folder, part));
  const script = fileURLToPath(new URL(`parts/${part}.ts`, import.meta.url));
  const node = [process.execPath, script, join(folder, part), resolve(cache ?? folder)];
  const [program = '', ...args] = part === 'schemas' ? node : [...APART, ...node];
  const sysctls = readSysctls();
  const child = spawn(program, args, { stdio: 'inherit', detached: true });
  // Its whole group: a command that went on would make the folder again.
  const end = (): void => void succeeds(`kill -9 -${child.pid}`);
  interrupted.addEventListener('abort', end);
  await once(child, 'exit');
  interrupted.removeEventListener('abort', end);
  end();
  const changed = changedSysctls(sysctls);
  for (const line of changed) process.stderr.write(`${line}\n`);
  return { state: child.exitCode === 0 && changed.length === 0 ? 'passed' : 'FAILED' };
}
