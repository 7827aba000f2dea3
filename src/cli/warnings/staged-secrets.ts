/**
 * Every deployment makes staged secrets live, also one that only changes a key such as `max`. A rollback does
 * not bring the old values back.
 */
import {
  changedKeys,
  documentFromWire,
  type ApiClient,
  type FunctionMessage,
} from '../../api/client/client.ts';
import { parseFunctionDocument, toFunctionDocument } from '../../api/resources/documents/spec.ts';
import { BatonError } from '../../lib/errors.ts';
import { keysText } from '../commands/functions/answers.ts';
import type { Context } from '../context.ts';

const CODE_KEY = /^(?:artifact|runtime|entry|command|args|secrets|env\..+)$/;

/**
 * Asks before a staged change replaces a value of unchanged code. Without an interactive terminal it warns.
 * @throws BatonError `canceled`
 */
export async function confirmStagedSecrets(
  { terminal, progress }: { readonly terminal: Pick<Context['terminal'], 'ask'> } & Pick<Context, 'progress'>,
  client: ApiClient,
  { name, spec }: FunctionMessage,
  document: unknown,
): Promise<void> {
  if (spec === undefined) return;
  const changed = changedKeys(documentFromWire(spec), toFunctionDocument(parseFunctionDocument(document)));
  if (changed.some((key) => CODE_KEY.test(key))) return;
  const { rows } = await client.call('listSecrets', { name });
  const live = new Set(rows.filter(({ state }) => state === 'live').map(({ key }) => key));
  const keys = rows.filter(({ key, state }) => state !== 'live' && live.has(key)).map(({ key }) => key);
  if (keys.length === 0) return;
  const effect = `the code of ${name} is unchanged, and gets the staged change of ${keysText(keys)}`;
  if (terminal.ask === undefined) return progress(`warning: ${effect}`);
  if (/^y(es)?$/i.test((await terminal.ask(`${effect}; continue? [y/N] `)).trim())) return;
  throw new BatonError('canceled', `${name} was not changed`, {
    hint: 'deploy the new code, set the old value again to discard the staged one, or confirm with --yes',
  });
}
