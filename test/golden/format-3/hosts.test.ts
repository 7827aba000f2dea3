/**
 * An agent of this release continues with the files of release 0.3 (test/fixtures/format-3), as after `baton
 * host upgrade`.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { publicKeysOf } from '../../../src/hosting/host/keys.ts';
import { configFile, hostPaths, keeperSocket, type HostPaths } from '../../../src/hosting/host/paths.ts';
import { memberRecord, receivedFile } from '../../../src/hosting/host/record.ts';
import { readSettings } from '../../../src/hosting/host/settings.ts';
import { writeHostFiles } from '../../../src/hosting/host/agent/write-files.ts';
import { hashOfSecret } from '../../../src/api/resources/credentials/token-secret.ts';
import { loadControlPlaneFile } from '../../../src/config/control-plane.ts';
import { loadDataPlaneFile } from '../../../src/config/data-plane.ts';
import { loadWorkerFile } from '../../../src/config/worker.ts';
import { hostWithSecret } from '../../../src/core/hosts/admission.ts';
import { assert } from '../../../src/lib/assert.ts';
import { HOSTS, HOSTS_ORIGIN } from '../../fixtures/format-3/written.ts';
import { copyOf, openLog } from '../stored.ts';

function filesIn(directory: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name));
}

/** A copy of the host, whose configuration names the copy's paths. */
function hostCopy(name: string): HostPaths {
  const paths = hostPaths(copyOf(join(HOSTS, name)));
  for (const file of filesIn(paths.config))
    writeFileSync(file, readFileSync(file, 'utf8').replaceAll(`${HOSTS_ORIGIN}/${name}`, paths.dir ?? ''));
  return paths;
}

/**
 * The configuration as the host's processes read it. The text of nats.conf may gain subjects, so only its
 * users count.
 */
function configurationOf(
  paths: HostPaths,
  isReplica: boolean,
): { dataPlane: object; worker: object; others: object } {
  const others = filesIn(paths.config).filter((file) => !/(?:plane|worker)\.yaml$|nats\.conf$/.test(file));
  return {
    dataPlane: loadDataPlaneFile(configFile(paths, 'data-plane')),
    worker: loadWorkerFile(configFile(paths, 'worker')),
    others: new Map(others.map((file) => [file, readFileSync(file, 'utf8')])),
    ...(isReplica && {
      controlPlane: loadControlPlaneFile(configFile(paths, 'control-plane')),
      natsUsers: [
        ...readFileSync(configFile(paths, 'nats'), 'utf8').matchAll(/(?:user|password): "(.+?)"/g),
      ].map(([, text]) => text),
    }),
  };
}

describe.each([
  { name: 'replica', isReplica: true, address: '127.3.0.1' },
  { name: 'worker', isReplica: false, address: '127.3.0.2' },
])('the $name host', ({ name, isReplica, address }) => {
  it('is the member that the replica knows by its secret and its keys', async () => {
    const paths = hostCopy(name);
    const record = memberRecord(paths);
    const { state } = await openLog(join(HOSTS, 'replica', 'state', 'control-plane'));
    const host = hostWithSecret(state.tables.hosts, hashOfSecret(record.secret));
    expect(record).toMatchObject({ address, isReplica });
    expect(host).toMatchObject({ address, isReplica, state: 'active' });
    expect(host?.keys.worker.pem).toBe(publicKeysOf(paths, record).worker);
  });

  it('gives its processes the same configuration from the last reply of its cluster, and keeps the ports of its one data plane', async () => {
    const paths = hostCopy(name);
    const before = configurationOf(paths, isReplica);
    const { config, certificates } = receivedFile.read(paths) ?? {};
    assert(config !== undefined && certificates !== undefined, 'the fixture has a reply');
    for (const file of filesIn(paths.config))
      if (!/tls\.key$|settings\.yaml$/.test(file)) writeFileSync(file, '');
    await writeHostFiles(paths, memberRecord(paths), { config, certificates, settings: readSettings(paths) });
    expect(configurationOf(paths, isReplica)).toEqual({
      ...before,
      dataPlane: {
        ...before.dataPlane,
        sharedPorts: {
          keeper: keeperSocket(paths),
          relay: { host: address, port: 7410 },
          ownAdmin: { host: address, port: 7411 },
          siblings: {},
        },
      },
      worker: { ...before.worker, callerUrl: `tls://${address}:7410` },
    });
  });
});
