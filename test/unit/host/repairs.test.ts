/** The decisions of a host after a wrong clock, a lost majority, and with an old NATS server. */
import { createPublicKey } from 'node:crypto';
import { expect, it } from 'vitest';
import { expiryOf, validityProblem } from '../../../src/hosting/host/certificates.ts';
import { demandBestSurvivor } from '../../../src/hosting/host/recover.ts';
import { canRemoveServers, natsVersionWarning } from '../../../src/lib/nats/nats-version.ts';
import { newAuthority } from '../../../src/tls/authority.ts';
import { certifyHost } from '../../../src/tls/host-certificates.ts';

const DAY_MS = 86_400_000;

it.each([
  [0, undefined, false],
  [40, expect.stringContaining('is not valid before'), true],
  [-100, expect.stringContaining('expired on'), false],
])('certificates that were signed %i days from now', async (days, problem, isRenewedAtOnce) => {
  const authority = await newAuthority('c');
  const worker = createPublicKey(authority.key).export({ type: 'spki', format: 'pem' });
  const issuer = {
    ...authority,
    crossCertificates: [],
    lifetimeMs: 90 * DAY_MS,
    apiNames: [],
    callerNames: [],
  };
  const host = { address: 'a', number: 1, publicKeys: { nats: '', controlPlane: '', dataPlane: '', worker } };
  const certificates = await certifyHost(issuer, host, Date.now() + days * DAY_MS);
  expect(validityProblem(certificates)).toEqual(problem);
  expect(expiryOf(certificates)).toBe(isRenewedAtOnce ? 0 : certificates.expiresMs);
});

/** @param applied of r1, r2 …; undefined: it does not respond */
function recoveryOnFirst(...applied: readonly (number | undefined)[]): void {
  const replicas = applied.map((index, i) => ({
    id: `r${i + 1}`,
    grpc: `host-${i + 1}:7100`,
    role: index === undefined ? 'unreachable' : 'follower',
    voter: index !== undefined,
    learner: false,
    appliedIndex: index ?? 0,
  }));
  demandBestSurvivor(replicas, 'r1');
}

it('only the best survivor of a lost majority may recover the cluster', () => {
  const down = undefined;
  expect(() => recoveryOnFirst(5, down)).not.toThrow();
  expect(() => recoveryOnFirst(5, 5, down, down, down)).not.toThrow();
  expect(() => recoveryOnFirst(5, 5, down)).toThrow('a majority of the replicas is running: host-1, host-2');
  expect(() => recoveryOnFirst(5, 6, down, down, down)).toThrow('the replica on host-2 has a later state');
});

it('the NATS servers that ignore publish permissions are warned of', () => {
  const versions = [
    '2.9.10',
    '2.10.29',
    '2.11.0',
    '2.11.14',
    '2.11.15',
    '2.12.5',
    '2.12.6',
    '2.15.2',
    'unknown',
  ];
  expect(versions.filter((one) => natsVersionWarning(one))).toEqual(['2.11.0', '2.11.14', '2.12.5']);
  expect(versions.filter(canRemoveServers)).toEqual(['2.15.2', 'unknown']);
});

it('the NATS server that compacts without a sync is warned of', () => {
  expect(natsVersionWarning('2.15.0')).toContain('install 2.15.1 or later');
  expect(natsVersionWarning('2.15.1')).toBeUndefined();
});
