/**
 * Validates and formats the data that records who changed what: the author of a revision, with its token, git
 * commit and message, and the records of the audit list. The API's handlers, the control plane and the
 * command line use it.
 */
import type { AuditRecord, Author } from '../../core/model/cluster/audit.ts';
import { limits } from '../../lib/limits.ts';
import { invalidField } from './invalid.ts';

const COMMIT = /^(?:[\da-f]{7,64})?$/;
/** The longest name of a token, in bytes. */
const NAME_BYTES = 64;
const ELLIPSIS = '…';
/** The last time that a `Date` can hold. */
const LATEST_MS = 8.64e15;

/**
 * Validates the commit and the message of a deployment.
 * @throws BatonError `invalid-argument`
 */
export function parseAuthor(
  token: string,
  given: { readonly [Key in Exclude<keyof Author, 'token'>]?: Author[Key] | undefined },
): Author {
  const { commit = '', dirty = false, message = '' } = given;
  if (!COMMIT.test(commit))
    throw invalidField('commit', 'not the id of a commit', 'send 7 to 64 lowercase hexadecimal digits');
  if (message.length > limits.revisionMessageChars)
    throw invalidField('message', `longer than ${limits.revisionMessageChars} characters`, 'shorten it');
  return { token, commit, dirty, message };
}

/**
 * Validates an author in a backup, which comes from a client.
 * @throws BatonError `invalid-argument`
 */
export function demandValidAuthor(author: Author): void {
  parseAuthor(author.token, author);
  if (Buffer.byteLength(author.token) > NAME_BYTES)
    throw invalidField('author.token', 'too long', 'send one entry of a backup');
}

/**
 * Validates an audit record in a backup, which comes from a client.
 * @throws BatonError `invalid-argument`
 */
export function demandValidRecord({ wallMs, token, action, object, detail }: AuditRecord): void {
  const fits = (text: string, bytes: number): boolean => Buffer.byteLength(text) <= bytes;
  const isShort =
    fits(token + action, NAME_BYTES + NAME_BYTES / 2) &&
    fits(object, limits.auditObjectBytes) &&
    fits(detail, limits.auditDetailBytes);
  if (!isShort || wallMs > LATEST_MS)
    throw invalidField('audit', 'a record is out of range', 'send one entry of a backup');
}

/** Shortens the text to at most `bytes` bytes of UTF-8, and marks a cut with an ellipsis. */
export function clipped(text: string, bytes: number): string {
  if (Buffer.byteLength(text) <= bytes) return text;
  const room = new Uint8Array(bytes - Buffer.byteLength(ELLIPSIS));
  return text.slice(0, new TextEncoder().encodeInto(text, room).read) + ELLIPSIS;
}

/** Returns a text such as `3f2a9c1` or `3f2a9c1+dirty`, or an empty one without a commit. */
export function commitText({
  commit = '',
  dirty,
}: {
  commit?: string | undefined;
  dirty?: boolean | undefined;
}): string {
  return commit === '' ? '' : `${commit.slice(0, 7)}${dirty === true ? '+dirty' : ''}`;
}
