import { ROOT, type ApiToken } from '../../core/model/token.ts';
import { invalidField } from './invalid.ts';

/** `<base>-<nonce>`. Each token has ids of its own: it can neither spend another's nor get the answer to it. */
export function parseRequestId(text: string, by: ApiToken): { base: number; nonce: string } {
  const match = /^(\d{1,15})-([A-Za-z0-9_-]{1,64})$/.exec(text);
  const owner = by === ROOT ? '' : `.${by.hash.slice(0, 32)}`;
  if (match !== null) return { base: Number(match[1]), nonce: `${match[2] ?? ''}${owner}` };
  throw invalidField(
    'requestId',
    `${JSON.stringify(text.slice(0, 80))} is not a request id`,
    'send "<commit index>-<nonce>", with a commit index read from GetReplica',
  );
}
