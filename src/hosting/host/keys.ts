/**
 * The private keys of a host's processes. They are made here, never leave the host, and stay when a
 * certificate is renewed.
 */
import { createPublicKey, generateKeyPairSync } from 'node:crypto';
import { dirname } from 'node:path';
import type { PerProcess } from '../../api/client/client.ts';
import { filesIn, readPem } from '../../tls/files.ts';
import type { Unit } from '../deployment/site.ts';
import { makePrivateDirectory, textOf, writePrivate } from './files.ts';
import { tlsDirectory, unitsOf, type HostPaths } from './paths.ts';
import type { HostRecord } from './record.ts';

export type KeyField = 'nats' | 'controlPlane' | 'dataPlane' | 'worker';

export const FIELD_OF: Readonly<Record<Unit, KeyField>> = {
  nats: 'nats',
  'control-plane': 'controlPlane',
  'data-plane': 'dataPlane',
  worker: 'worker',
};

/** Existing keys stay. */
export function ensureKeys(paths: HostPaths, { isReplica, account }: HostRecord): void {
  for (const unit of unitsOf(isReplica)) {
    const directory = tlsDirectory(paths, unit);
    for (const one of [dirname(directory), directory]) makePrivateDirectory(one, account?.gid);
    const { key } = filesIn(directory);
    if (textOf(key) !== undefined) continue;
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    writePrivate(key, privateKey.export({ type: 'pkcs8', format: 'pem' }), account?.gid);
  }
}

/** As PEM. */
export function publicKeysOf(paths: HostPaths, { isReplica }: HostRecord): PerProcess {
  const keys = { nats: '', controlPlane: '', dataPlane: '', worker: '' };
  for (const unit of unitsOf(isReplica)) {
    const key = createPublicKey(readPem(filesIn(tlsDirectory(paths, unit)).key, 'tls.key'));
    keys[FIELD_OF[unit]] = key.export({ type: 'spki', format: 'pem' });
  }
  return keys;
}
