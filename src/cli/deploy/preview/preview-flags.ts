/**
 * Defines and checks the flags of `baton deploy` for previews. A preview is a copy of a project that is
 * deployed beside production, and expires (deploy-preview.ts).
 */
import { previewName } from '../../../api/client/preview-document.ts';
import { functionName } from '../../../lib/ids.ts';
import { collect, duration, usage } from '../../arguments/flags.ts';
import type { UserCommand } from '../../user-command.ts';

const DAY_MS = 86_400_000;
const DEFAULT_DAYS = 7;
const MAX_DAYS = 365;

export const DEFAULT_LIFETIME_MS: number = DEFAULT_DAYS * DAY_MS;

/** The parsed flags. The help texts in `addPreviewOptions` describe them. */
export interface PreviewFlags {
  readonly preview?: string;
  /** The preview's lifetime in milliseconds. */
  readonly expires?: number;
  readonly inheritSecret?: readonly string[];
  readonly allowCall?: readonly string[];
  readonly keepHost?: readonly string[];
  readonly withRelease?: boolean;
  readonly withProcesses?: boolean;
}

export function addPreviewOptions(command: UserCommand): void {
  command
    .optionsGroup('Preview:')
    .option(
      '--preview <name>',
      'deploy beside production as FUNCTION--NAME, without its secrets, envFile and triggers',
      previewName,
    )
    .option(
      '--expires <time>',
      `delete the preview this long after the deployment (default: ${DEFAULT_DAYS}d, or its present expiry if that is later)`,
      lifetime,
    )
    .option('--inherit-secret <key>', 'copy this secret of production to the preview; repeatable', collect)
    .option('--allow-call <function>', 'let the preview call this function outside it; repeatable', collect)
    .option(
      '--keep-host <host>',
      'leave this host of production in the settings of the preview; repeatable',
      collect,
    )
    .option('--with-release', 'run the release command in the preview, which may share production’s database')
    .option('--with-processes', 'start the background processes in the preview');
}

function lifetime(text: string): number {
  const ms = duration('--expires')(text);
  if (ms >= 1_000 && ms <= MAX_DAYS * DAY_MS) return Math.ceil(ms);
  throw usage('--expires', `${text} is out of range`, `use a duration from 1s to ${MAX_DAYS}d`);
}

/**
 * Checks the flags for previews.
 * @throws BatonError `invalid-argument` for an invalid value, or a flag that would have no effect
 */
export function demandPreviewFlags(flags: PreviewFlags): void {
  const { preview, expires, inheritSecret, allowCall, keepHost } = flags;
  const given = Object.entries({
    '--expires': expires,
    '--inherit-secret': inheritSecret,
    '--allow-call': allowCall,
    '--keep-host': keepHost,
    '--with-release': flags.withRelease,
    '--with-processes': flags.withProcesses,
  });
  const [flag] = given.find(([, value]) => value !== undefined) ?? [];
  if (preview === undefined && flag !== undefined) throw usage(flag, 'needs --preview', 'add --preview NAME');
  for (const name of allowCall ?? []) functionName(name, '--allow-call');
  for (const host of keepHost ?? [])
    if (!/^[^\s/:,]+$/.test(host))
      throw usage(
        '--keep-host',
        `${JSON.stringify(host)} is not a host`,
        'write one name, such as auth.example.com',
      );
}
