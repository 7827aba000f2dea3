/** The flags for settings, which `deploy` and `dev` share. Apart from `settings.ts`, because every process loads the definitions of `dev`. */
import type { Command } from 'commander';
import { collect, milliseconds, wholeNumber } from './flags.ts';

export interface SettingFlags {
  readonly concurrency?: number;
  readonly target?: number;
  readonly min?: number;
  readonly max?: number;
  readonly timeout?: number;
  readonly env?: readonly string[];
  readonly envFile?: readonly string[];
  readonly set?: readonly string[];
  readonly traffic?: number;
  readonly tag?: string;
}

export function addSettingOptions(command: Command): Command {
  return command
    .option(
      '--concurrency <n>',
      'concurrency limit: requests in flight per sandbox, 0 for none',
      wholeNumber('--concurrency'),
    )
    .option('--target <n>', 'desired requests in flight per sandbox', wholeNumber('--target'))
    .option('--min <n>', 'minimum number of sandboxes', wholeNumber('--min'))
    .option('--max <n>', 'maximum number of sandboxes, 0 for no bound', wholeNumber('--max'))
    .option(
      '--timeout <time>',
      'from the request to the response head: 30s, or milliseconds',
      milliseconds('--timeout'),
    )
    .option('--env <key=value>', 'environment variable; KEY- unsets it; may be repeated', collect)
    .option('--env-file <file>', 'environment variables, a line each; may be repeated', collect)
    .option(
      '--set <key=value>',
      'any other key of docs/reference/function-keys.md, also selector.disk=ssd; KEY- restores the default; may be repeated',
      collect,
    );
}
