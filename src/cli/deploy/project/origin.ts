/**
 * Protects a function from being replaced unnoticed by one of the same name from another folder. A revision
 * can record its origin, the place from which it was deployed, and put-code.ts and put-functions.ts compare
 * that with the new origin before they deploy, unless `--yes` is given.
 */
import { realpathSync, statSync } from 'node:fs';
import { hostname } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { changedKeys, documentFromWire, type FunctionMessage } from '../../../api/client/client.ts';
import { parseFunctionDocument, toFunctionDocument } from '../../../api/resources/documents/spec.ts';
import { BatonError } from '../../../lib/errors.ts';
import { parseImageName } from '../../../images/image-name.ts';
import type { Context } from '../../context.ts';

/**
 * Returns the origin of the code at a path: this machine's host name and the path, with the links among its
 * directories resolved.
 */
export function originOf(path: string): string {
  const source = resolve(path);
  const real = statSync(source).isDirectory()
    ? realpathSync(source)
    : join(realpathSync(dirname(source)), basename(source));
  return `${hostname()}:${real}`;
}

/**
 * Returns the part of an origin that is compared. For an image it is the repository, whose tags are versions
 * of one application.
 */
const placeOf = (origin: string): string => parseImageName(origin)?.repository ?? origin;

/**
 * Asks before a function that was deployed from elsewhere is replaced. Without an interactive terminal it
 * only prints a warning.
 * @throws BatonError `canceled`
 */
export async function confirmReplacement(
  { terminal, progress }: Context,
  current: FunctionMessage,
  next: { readonly document: unknown; readonly origin: string },
): Promise<void> {
  const { name, spec, revisions } = current;
  const before = revisions.find(({ number }) => number === current.revision)?.origin ?? '';
  if (before === '' || placeOf(before) === placeOf(next.origin) || spec === undefined) return;
  const document = toFunctionDocument(parseFunctionDocument(next.document));
  // A deployment that changes no key, and thus no code, replaces nothing.
  if (changedKeys(documentFromWire(spec), document).length === 0) return;
  const was = `${name} was deployed from ${before}`;
  if (terminal.ask === undefined) return progress(`warning: ${was} and is being replaced`);
  const answer = await terminal.ask(`${was}; replace it? [y/N] `);
  if (/^y(es)?$/i.test(answer.trim())) return;
  throw new BatonError('canceled', `${name} was not changed`, {
    hint: 'choose another name with --name, or confirm with --yes',
  });
}
