/** A replica checks the files that it would need as the leader. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nkeys } from 'nats';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { hostCrypto } from '../../../src/adapters/host-crypto/host-crypto.ts';
import { NatsSources } from '../../../src/adapters/jetstream/sources.ts';
import { KeyFileCipher, type KeySource } from '../../../src/adapters/secret-crypto/secret-crypto.ts';
import { addKey, readKeyFile } from '../../../src/config/key-file.ts';
import { Vault, type StoredCredentials } from '../../../src/control-plane/hosts/vault.ts';
import { checkReplica } from '../../../src/control-plane/replica-checks.ts';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import type { HostsCluster } from '../../../src/core/model/cluster/host.ts';
import type { RaftRole } from '../../../src/core/raft/types.ts';
import { newAuthority } from '../../../src/tls/authority.ts';
import type { Problem } from '../../../src/wire/gen/baton/api/v1/api.ts';
import { core } from '../raft/core.ts';

let directory: string;
let state: MetadataState;
const path = (name: string): string => join(directory, name);
const keysIn = (name: string): KeySource => ({ path: path(name), read: () => readKeyFile(path(name)) });
const block = (name: string, text: string): string =>
  `-----BEGIN ${name}-----\n${text}\n------END ${name}------\n\n`;

function ports() {
  const tls = { ca: path('ca.crt'), cert: path('tls.crt'), key: path('tls.key') };
  const orders = { servers: [], credentials: path('user.creds'), tls };
  return {
    cipher: new KeyFileCipher(keysIn('secrets.key')),
    hostCrypto: hostCrypto(keysIn('cluster.key'), keysIn('secrets.key')),
    sources: new NatsSources({ orders }, { prefix: 'test', isTemporary: true }),
  };
}

function problems(role: RaftRole = 'follower'): readonly Problem[] {
  const status = { ...core().status(), role };
  return checkReplica({ state, status: () => status, damagedLog: undefined }, ports()).problems;
}

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'baton-checks-'));
  for (const name of ['secrets.key', 'cluster.key']) addKey(path(name));
  const { cert, key } = await newAuthority('test');
  const seed = Buffer.from(nkeys.createUser().getSeed()).toString();
  const creds = block('NATS USER JWT', 'a.b.c') + block('USER NKEY SEED', seed);
  const files = { 'ca.crt': cert, 'tls.crt': cert, 'tls.key': key, 'user.creds': creds };
  for (const [name, text] of Object.entries(files)) writeFileSync(path(name), text);
  const { cipher, hostCrypto: crypto } = ports();
  const keys = cipher.keyIds().map((id) => cipher.newDataKey(id));
  const cluster = { credentials: new Vault(crypto).sealCredentials({} as StoredCredentials) } as HostsCluster;
  state = new MetadataState();
  state.apply(1, { kind: 'put-data-keys', requestId: { base: 0, nonce: 'a' }, keys, retired: [] });
  state.apply(2, { kind: 'edit-hosts', requestId: { base: 0, nonce: 'b' }, version: 1, edit: { cluster } });
});
afterEach(() => rmSync(directory, { recursive: true, force: true }));

it.each<[string, string, string | undefined]>([
  ['secrets.key', 'missing', undefined],
  ['secrets.key', 'another key', 'a'.repeat(64)],
  ['secrets.key', 'truncated', 'a'.repeat(30)],
  ['cluster.key', 'another key', 'a'.repeat(64)],
  ['user.creds', 'missing', undefined],
  ['user.creds', 'without a valid seed', block('NATS USER JWT', 'a.b.c') + block('USER NKEY SEED', 'SUAB')],
  ['ca.crt', 'empty', ''],
  ['tls.crt', 'missing', undefined],
  ['tls.key', 'empty', ''],
])('names %s while it is %s', (name, _, text) => {
  const good = readFileSync(path(name));
  if (text === undefined) rmSync(path(name));
  else writeFileSync(path(name), text);
  expect(problems()).toMatchObject([
    { subject: 'r1', severity: 'warning', message: expect.stringContaining(path(name)) },
  ]);
  expect(problems('leader')).toMatchObject([{ severity: 'critical' }]);
  writeFileSync(path(name), good);
  expect(problems()).toEqual([]);
});

it('needs no key before anything is encrypted', () => {
  state = new MetadataState();
  rmSync(path('secrets.key'));
  expect(problems()).toEqual([]);
});
