/** A process' version and earliest certificate expiry, within heartbeats and reports. */
import { CERTIFICATE_KINDS, type ProcessInfo } from '../core/model/process-info.ts';
import { limits } from '../lib/limits.ts';
import type * as wire from './gen/baton/v1/bus.ts';

/** The latest time that a `Date` can hold. */
const MAX_DATE_MS = 8.64e15;

/** It is only displayed, so a value that this release cannot read is left out, and the report stays valid. */
export function infoFrom({ version, certificate }: wire.ProcessInfo): ProcessInfo {
  const cut = (text: string): string => text.slice(0, limits.processInfoChars);
  const kind = CERTIFICATE_KINDS.find((known) => known === certificate?.kind);
  if (certificate === undefined || kind === undefined || !(Math.abs(certificate.expiresMs) <= MAX_DATE_MS))
    return { version: cut(version) };
  const { subject, expiresMs, warnMs } = certificate;
  return { version: cut(version), certificate: { kind, subject: cut(subject), expiresMs, warnMs } };
}
