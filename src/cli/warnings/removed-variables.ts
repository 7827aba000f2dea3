/**
 * A file defines all variables of its function, so deploying it drops those that a flag has set, such as
 * passwords.
 */
import type { FunctionMessage } from '../../api/client/client.ts';
import { BatonError } from '../../lib/errors.ts';
import { keysText } from '../commands/functions/answers.ts';
import type { Context } from '../context.ts';
import type { Change } from '../deploy/project/settings.ts';

/**
 * Asks before variables are removed, unless flags unset them. Without an interactive terminal the
 * deployment's answer names them.
 * @throws BatonError `canceled`
 */
export async function confirmRemovals(
  { terminal }: Context,
  { name, spec }: FunctionMessage,
  document: Readonly<Record<string, unknown>>,
  changes: readonly Change[],
): Promise<void> {
  const isUnset = (variable: string): boolean =>
    changes.some(({ key, inner = variable }) => key === 'env' && inner === variable);
  const removed = Object.keys(spec?.env ?? {}).filter(
    (variable) => !Object.hasOwn(document['env'] ?? {}, variable) && !isUnset(variable),
  );
  if (removed.length === 0 || terminal.ask === undefined) return;
  const answer = await terminal.ask(
    `${name} has variables that the file does not set: ${keysText(removed)}; remove them? [y/N] `,
  );
  if (/^y(es)?$/i.test(answer.trim())) return;
  throw new BatonError('canceled', `${name} was not changed`, {
    hint: 'keep them with the key env, --env-file or --env; or confirm with --yes',
  });
}
