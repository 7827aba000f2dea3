import { hashLane } from '../../../src/lib/lanes.ts';
import type { AcmeAccount, Certificate } from '../../../src/core/model/cluster/https.ts';

export const DAY_MS = 86_400_000;
export const START_MS: number = Date.UTC(2030, 0, 1);

const key = { dataKey: 'k', ciphertext: 'AAAA' };

export const ACCOUNT: AcmeAccount = {
  ...{
    directory: 'https://ca.test/dir',
    url: 'https://ca.test/1',
    email: '',
    ca: '',
    resolver: '',
    terms: '',
  },
  ...{ isEnabled: true, skipsCheck: false, ignoresRateLimits: false, thumbprint: 'print', key },
};

/** An ordered certificate of 90 days. */
export function certificateOf(
  host: string,
  fromMs: number = START_MS,
  more: Partial<Certificate> = {},
): Certificate {
  return {
    ...{
      fingerprint: `${hashLane(`${host} ${fromMs} ${more.isUploaded}`)}`,
      names: [host],
      chain: 'PEM',
      issuer: 'test',
      key,
    },
    ...{ notBeforeMs: fromMs, storedMs: fromMs, notAfterMs: fromMs + 90 * DAY_MS, renewalId: '' },
    ...{ isUploaded: false, directory: ACCOUNT.directory, prefix: '' },
    ...more,
  };
}
