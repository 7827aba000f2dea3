/**
 * Gives a release npm and npx, which release commands and processes use. Workers find them beside their Node.
 */
import { createHash } from 'node:crypto';
import { existsSync, lstatSync, mkdirSync, realpathSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { explain } from '../../../lib/errors.ts';
import { remove, setLink } from '../files.ts';
import { run, withProgress, type Surroundings } from '../machine.ts';
import { copyFile, copyTree, manifestOf } from './package-copy.ts';

const PLACE = 'lib/node_modules/npm';
const PROGRAMS = ['npm', 'npx'];
/** For a host that has only a copy of `node` left. It runs on every Node that baton supports. */
const PINNED = {
  path: 'npm/-/npm-11.21.3.tgz',
  sha512: '5Cf+jE+XctbhH/zjOOqXC+ity7eec/Tkk4Ql38tf6w+1htp2wYPHmE4c1R1Es3DY227Ac14+SLrlYJwkBicbTg==',
} as const;
const DOWNLOAD_MS = 120_000;

/**
 * A host also works without npm, so a failure is a warning.
 * @param nodes the programs whose npm is preferred. In an upgrade, the parent process is the command that the
 *   user has started
 */
export async function bringInNpm(
  at: Surroundings,
  release: string,
  nodes: readonly string[] = [process.execPath, `/proc/${process.ppid}/exe`],
): Promise<void> {
  const node = join(release, 'bin/node');
  if (existsSync(join(dirname(realpathSync(node)), 'npm'))) return;
  const found = installedNpm(at, nodes);
  // The units find the system's npm, which may need other packages of the system.
  if (found?.startsWith('/usr/') === true) return;
  const warning = 'warning: functions on this host cannot run npm or npx';
  if (lstatSync(node).isSymbolicLink()) {
    if (found === undefined) at.progress(`${warning}; install the system’s package npm`);
    return;
  }
  const bin = dirname(node);
  try {
    if (found === undefined)
      await withProgress(at.progress, 'downloading npm', () => downloadNpm(at, join(release, PLACE)));
    else copyTree(found, join(release, PLACE), () => false, copyFile);
    for (const name of PROGRAMS) setLink(join(bin, name), `../${PLACE}/bin/${name}-cli.js`);
    await run(at.machine, [join(bin, 'npm'), '--version'], { env: { PATH: bin } });
  } catch (error) {
    for (const path of [join(release, PLACE), ...PROGRAMS.map((name) => join(bin, name))]) remove(path);
    at.signal.throwIfAborted();
    at.progress(`${warning} (${explain(error)}); run baton host upgrade with npm on the PATH`);
  }
}

/** sudo replaces the PATH, so nvm's directory is searched too. @returns the directory of the package */
function installedNpm(
  { machine: { env }, paths }: Surroundings,
  nodes: readonly string[],
): string | undefined {
  const { HOME, SUDO_USER, SUDO_HOME = SUDO_USER && `/home/${SUDO_USER}`, NVM_DIR, PATH = '' } = env;
  const ofNvm = [NVM_DIR, ...[HOME, SUDO_HOME].map((home) => home && join(home, '.nvm'))];
  return [
    ...nodes.filter((node) => existsSync(node)).map((node) => dirname(realpathSync(node))),
    join(paths.current, 'bin'),
    ...ofNvm.flatMap((directory) =>
      directory ? join(directory, 'versions/node', process.version, 'bin') : [],
    ),
    ...PATH.split(delimiter).filter((directory) => directory.startsWith('/')),
  ]
    .map((directory) => join(directory, 'npm'))
    .flatMap((program) =>
      existsSync(program) ? [join(realpathSync(program), '../..'), join(program, '../..', PLACE)] : [],
    )
    .find((directory) => manifestOf(directory).name === 'npm');
}

async function downloadNpm({ machine }: Surroundings, target: string): Promise<void> {
  const { npm_config_registry: lower, NPM_CONFIG_REGISTRY: upper } = machine.env;
  const registry = (lower || upper || 'https://registry.npmjs.org').replace(/\/*$/, '/');
  const bytes = await machine.download(registry + PINNED.path, DOWNLOAD_MS);
  if (createHash('sha512').update(bytes).digest('base64') !== PINNED.sha512)
    throw new Error(`${PINNED.path} does not match its pinned checksum`);
  const file = join(target, 'npm.tgz');
  mkdirSync(target, { recursive: true });
  writeFileSync(file, bytes);
  const { extract } = await import('tar');
  await extract({ file, cwd: target, strip: 1, strict: true, preserveOwner: false });
  remove(file);
}
