import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { loadWorkerFile } from '../../../src/config/worker.ts';
import { CONFIG_FILE, memberOf, prepareMember } from '../../../src/hosting/local/members.ts';
import { makeTopology, topologyDefaults } from '../../../src/hosting/local/topology.ts';

it('a replica gets the private CA of the shell, for alerts and backups, and each log has a process that rotates it', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'baton-members-'));
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(folder, { recursive: true });
  });
  vi.stubEnv('NODE_EXTRA_CA_CERTS', 'ca.pem');
  const cluster = await makeTopology({ ...topologyDefaults, basePort: 20_000 });
  const envOf = (id: string): unknown => {
    mkdirSync(join(folder, id));
    return prepareMember(memberOf(folder, cluster, id), cluster, 'nats-server').env;
  };
  const logsOf = (...ids: string[]): string => ids.map((id) => join(folder, id, 'log')).join('\n');
  expect(['r1', 'dp1'].map(envOf)).toEqual([
    { NODE_EXTRA_CA_CERTS: resolve('ca.pem'), BATON_ROTATED_LOGS: logsOf('r1', 'n1', 'supervisor') },
    { BATON_ROTATED_LOGS: logsOf('dp1') },
  ]);
});

it('a worker of a local cluster has a set number of stem cells, and so no reserve', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'baton-members-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const cluster = await makeTopology({ ...topologyDefaults, basePort: 20_000 });
  mkdirSync(join(folder, 'w1'));
  prepareMember(memberOf(folder, cluster, 'w1'), cluster, 'nats-server');
  expect(loadWorkerFile(join(folder, 'w1', CONFIG_FILE)).stemCells).toBe(2);
});
