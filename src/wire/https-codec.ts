/** Codecs for certificates: edits of their table, which are JSON text, and the copies of data planes. */
import type {
  CertificatePage,
  CertificatePull,
  HttpsEdit,
  ServedCertificate,
} from '../core/model/cluster/https.ts';
import { isMap } from '../lib/objects.ts';
import * as wire from './gen/baton/v1/bus.ts';
import { encode, pack, unpack, WireError } from './wire-error.ts';

const EDIT_KEYS: Readonly<Record<keyof HttpsEdit, true>> = {
  account: true,
  pause: true,
  certificates: true,
  removed: true,
  orders: true,
  closed: true,
  budgets: true,
};

/** An edit is applied completely or not at all (ADR 15). */
export function httpsEditFrom(text: string): HttpsEdit {
  const edit: unknown = JSON.parse(text);
  if (!isMap(edit)) throw new WireError('malformed', 'edit of certificates');
  if (!Object.keys(edit).every((key) => Object.hasOwn(EDIT_KEYS, key)))
    throw new WireError('unknown-kind', 'edit of certificates');
  return edit;
}

/** It is a `Pull`, because data planes already have the permission for that subject. */
export function encodeCertificatePull(certificates: CertificatePull): Uint8Array {
  return pack(wire.Pull, { stream: 0, bound: 0, chunk: 0, certificates });
}

/** Undefined: it asks for a snapshot. */
export function decodeCertificatePull(bytes: Uint8Array): CertificatePull | undefined {
  return unpack('pull', wire.Pull, bytes, ({ certificates }) => certificates);
}

export const encodeCertificatePage = (page: CertificatePage): Uint8Array => pack(wire.CertificatePage, page);

/** Also reads a data plane's file. Each `pem` is a view of the bytes. */
export function decodeCertificatePage(bytes: Uint8Array): CertificatePage {
  return unpack('certificates', wire.CertificatePage, bytes, ({ added, removed, digest, thumbprint }) => ({
    added,
    removed,
    digest,
    thumbprint,
  }));
}

const FILE_PIECE_ROWS = 100;

/**
 * A data plane's file, in pieces that decode as one page. The digest is last, so a truncated file has none.
 */
export function* encodeCertificateFile(
  certificates: readonly ServedCertificate[],
  { thumbprint, digest }: Pick<CertificatePage, 'thumbprint' | 'digest'>,
): Generator<Uint8Array, void> {
  const empty = { added: [], removed: [], thumbprint: '' };
  for (let at = 0; at < certificates.length; at += FILE_PIECE_ROWS)
    yield encode(wire.CertificatePage, { ...empty, added: certificates.slice(at, at + FILE_PIECE_ROWS) });
  yield encode(wire.CertificatePage, { ...empty, thumbprint, digest });
}
