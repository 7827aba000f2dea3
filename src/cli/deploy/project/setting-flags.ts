/**
 * Defines the flags for a function's settings, which `baton deploy` and `baton dev` share. settings.ts
 * interprets them. The two files are separate because every baton process loads the flags of `baton dev` at
 * its start, and need not load the code that interprets them.
 */
import type { Command } from 'commander';
import { collect, milliseconds, wholeNumber } from '../../arguments/flags.ts';

/** The parsed flags. The help texts in `addSettingOptions` describe those that it defines. */
export interface SettingFlags {
  readonly concurrency?: number;
  readonly target?: number;
  readonly min?: number;
  readonly max?: number;
  readonly stopFirst?: boolean;
  readonly timeout?: number;
  readonly startTimeout?: number;
  readonly scratch?: string;
  readonly volume?: readonly string[];
  readonly access?: string;
  readonly arg?: readonly string[];
  readonly user?: string;
  readonly env?: readonly string[];
  readonly envFile?: readonly string[];
  readonly set?: readonly string[];
  readonly traffic?: number;
  readonly tag?: string;
  readonly release?: string | false;
  readonly process?: readonly string[];
  readonly scale?: readonly string[];
  readonly web?: boolean;
}

export function addSettingOptions<Own extends Command>(command: Own): Own {
  return command
    .optionsGroup('Runtime:')
    .option('--env <key=value>', 'set an environment variable; KEY- unsets it; repeatable', collect)
    .option(
      '--env-file <file>',
      'read environment variables from a file of KEY=VALUE lines; repeatable',
      collect,
    )
    .option(
      '--timeout <time>',
      'time limit for the response headers: a duration such as 30s, or milliseconds (default: 60s)',
      milliseconds('--timeout'),
    )
    .option(
      '--start-timeout <time>',
      'time limit for a sandbox to listen, and to pass its ready path (default: the worker’s, 10s)',
      milliseconds('--start-timeout'),
    )
    .option(
      '--scratch <size>',
      'space for the files that a jail writes, such as 2Gi (default: half the memory limit, at least 512Mi)',
    )
    .option(
      '--volume <name:path>',
      'keep this path in a volume; append :file for one file, :ro for read-only; NAME- unmounts it; repeatable',
      collect,
    )
    .option('--access <mode>', 'who may call: public, internal, key or jwt (default: public)')
    .option('--arg <word>', 'argument for an image’s ENTRYPOINT, instead of its CMD; repeatable', collect)
    .option(
      '--set <key=value>',
      'set any other key (docs/reference/function-keys.md), such as selector.disk=ssd; KEY- restores the default; repeatable',
      collect,
    )
    .optionsGroup('Scaling:')
    .option(
      '--concurrency <n>',
      'concurrency limit: requests in flight per sandbox, 0 for no limit (default: 0)',
      wholeNumber('--concurrency'),
    )
    .option(
      '--target <n>',
      'autoscaling target: requests in flight per sandbox (default: the concurrency limit, or 100)',
      wholeNumber('--target'),
    )
    .option('--min <n>', 'minimum number of sandboxes (default: 0)', wholeNumber('--min'))
    .option('--max <n>', 'maximum number of sandboxes, 0 for no limit (default: 0)', wholeNumber('--max'))
    .option(
      '--stop-first',
      'run one sandbox at most, and stop it before the next one starts; default with a writable volume; --set stopFirst=false --set max- allows several',
    )
    .optionsGroup('Processes:')
    .option('--release <command>', 'run this command before each new revision, such as a migration')
    .option('--no-release', 'remove the release command')
    .option(
      '--process <name=command>',
      'keep a background process running; NAME- removes it; repeatable',
      collect,
    )
    .option('--scale <name=count>', 'number of instances of a process (default: 1); repeatable', collect)
    .option('--no-web', 'run only the processes, and serve no requests; --set web- undoes it')
    .option('--procfile', 'run the Procfile’s release command and processes (default for a new function)')
    .option('--no-procfile', 'use only the Procfile’s web process');
}
