/**
 * Records which stored flags the user of this machine has approved.
 *
 * A function without a project file stores its build flags in the cluster, and the next deployment reuses
 * them. Someone else may have stored a flag that runs a command here, so remembered.ts uses such a flag only
 * if this user has typed or confirmed it. Each approval is an empty file beside the user's contexts.
 */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { userContextsFile } from '../../config/contexts.ts';
import { BatonError } from '../../lib/errors.ts';
import type { Context } from '../context.ts';
import { printable } from '../terminal/terminal.ts';

/** Records that the user approves these flags for the function `name`. Each flag includes its value. */
export function approve(name: string, flags: readonly string[]): void {
  for (const file of flags.map((flag) => fileOf(name, flag)))
    try {
      mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
      writeFileSync(file, '');
    } catch {
      // If the home directory is read-only, the next deployment asks for the approval.
    }
}

/**
 * Asks the user to confirm each flag that is not approved yet. `--yes` does not count, because scripts always
 * pass it.
 * @throws BatonError `canceled` if the user declines, or cannot be asked
 */
export async function demandApproval(
  { terminal }: Pick<Context, 'terminal'>,
  name: string,
  flags: readonly string[],
): Promise<void> {
  for (const flag of flags.filter((one) => !existsSync(fileOf(name, one)))) {
    const fact = printable(`${name} was last deployed with ${flag}, which you have not used on this machine`);
    const answer = (await terminal.ask?.(`${fact}; use it? [y/N] `)) ?? '';
    if (!/^y(es)?$/i.test(answer.trim()))
      throw new BatonError('canceled', fact, {
        hint: `repeat the flag if you trust it, or drop it with ${flag.startsWith('--set') ? '--set assets-' : '--kind auto'}`,
      });
    approve(name, [flag]);
  }
}

/** Returns the path of the file whose existence shows that the flag is approved for the function `name`. */
function fileOf(name: string, flag: string): string {
  const digest = createHash('sha256').update(`${name} ${flag}`).digest('hex');
  return join(dirname(userContextsFile()), 'approved', digest);
}
