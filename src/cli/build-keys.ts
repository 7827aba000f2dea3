/** The keys `build` and `dockerfile` of a project file, and the flags that override them. They stay on the client. */
import type { Command } from 'commander';
import type { BuildKeys } from '../packaging/kinds/project.ts';
import { usage } from './flags.ts';

export interface BuildFlags {
  readonly build?: boolean;
  readonly buildCommand?: string;
  readonly dockerfile?: boolean;
}

export function addBuildOptions(command: Command): Command {
  return command
    .optionsGroup('Build:')
    .option('--build', 'install and build, even if the directory would run as it is')
    .option('--no-build', 'take the directory as it is, without installing or building')
    .option('--build-command <command>', 'build with this shell command instead of the project’s build');
}

/** Only the keys that a flag sets. @throws BatonError `invalid-argument` */
export function buildKeysOf({ build, buildCommand, dockerfile }: BuildFlags): BuildKeys {
  if (build === false && buildCommand !== undefined)
    throw usage('--build-command', 'cannot be combined with --no-build', 'remove one of them');
  const chosen = buildCommand ?? build;
  return { ...(chosen !== undefined && { build: chosen }), ...(dockerfile === true && { dockerfile }) };
}

/** @throws BatonError `invalid-argument` that names the key */
export function writtenBuildKeys(build: unknown, dockerfile: unknown, where: string): BuildKeys {
  const valueOf = (key: string, value: unknown, example: string): string | boolean | undefined => {
    if (value === 'true' || value === 'false') return value === 'true';
    if (value === undefined || typeof value === 'boolean') return value;
    if (typeof value === 'string' && value !== '') return value;
    throw usage(`${where}: ${key}`, 'not a text, true or false', `write ${key}: ${example}`);
  };
  return {
    build: valueOf('build', build, 'npm run build'),
    dockerfile: valueOf('dockerfile', dockerfile, 'Dockerfile'),
  };
}
