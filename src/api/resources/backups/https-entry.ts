/**
 * Validates the entries of a backup that contain certificates, or the ACME account with which certificates
 * are requested. The API's calls for a restore use it, because those entries come from a client.
 */
import { z } from 'zod';
import type { HttpsEdit } from '../../../core/model/cluster/https.ts';
import { invalidField } from '../invalid.ts';

function entrySchema(): z.ZodType {
  // 8.64e15 is the last time that a `Date` can hold.
  const [text, time] = [z.string(), z.int().min(0).max(8.64e15)];
  const key = z.strictObject({ dataKey: text, ciphertext: z.base64() });
  const certificate = z.strictObject({
    ...{ fingerprint: text, chain: text, issuer: text, renewalId: text, directory: text, prefix: text },
    ...{ notBeforeMs: z.int(), notAfterMs: time, storedMs: time },
    names: z.array(text).min(1),
    isUploaded: z.boolean(),
    key,
  });
  const account = z.strictObject({
    ...{ directory: text, email: text, ca: text, resolver: text, url: text, terms: text, thumbprint: text },
    ...{ isEnabled: z.boolean(), skipsCheck: z.boolean(), ignoresRateLimits: z.boolean() },
    key,
    binding: z.strictObject({ keyId: text, hmacKey: key }).optional(),
  });
  return z
    .strictObject({ certificates: z.array(certificate), account, budgets: z.record(text, time) })
    .partial();
}

let schema: z.ZodType | undefined;

/** @throws BatonError `invalid-argument` */
export function demandValidHttpsEntry(edit: HttpsEdit): void {
  if (!(schema ??= entrySchema()).safeParse(edit).success)
    throw invalidField('entry', 'not a valid certificate or account', 'send one entry of a backup');
}
