/** One unchanged function uses a real PostgreSQL on localhost, under `baton dev` and in local clusters. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { examineHost } from '../../src/sandbox/jail/checks/host.ts';
import { POSTGRES_BIN, startPostgres, type Postgres } from '../fixtures/postgres.ts';
import { DevProcess } from './dev-process.ts';
import { http, TestCluster, until } from './harness.ts';

const SMALL = ['--detach', '--replicas', '1', '--data-planes', '1', '--workers', '1'];
const HANDLER = `import { spawnSync } from 'node:child_process';
export default (request, env) => {
  const { stdout, stderr } = spawnSync('${POSTGRES_BIN}/psql', ['-Atc', 'select inet_client_addr()', env.DATABASE_URL]);
  return new Response(stdout + stderr);
};`;
const { canIsolate } = await examineHost({ runtime: 'crun' });

describe.runIf(canIsolate && POSTGRES_BIN !== undefined)('with jails and Debian’s postgresql', () => {
  let folder: string;
  let server: Postgres;
  let port: number;
  let code: string[];

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'baton-postgres-'));
    server = await startPostgres();
    port = server.port;
    writeFileSync(join(folder, 'shop.js'), HANDLER);
    code = [join(folder, 'shop.js'), '--env', `DATABASE_URL=${server.url}`];
  });

  afterAll(async () => {
    await server.close();
    rmSync(folder, { recursive: true });
  });

  it('a function reaches its database under baton dev', async () => {
    const dev = new DevProcess(code);
    onTestFinished(() => dev.stop());
    const [url = ''] = await dev.urls(1);
    expect((await http(url)).body).toMatch(/^(?:127\.0\.0\.1|::1)\n$/);
  });

  it('and under baton up, until its port is closed', { timeout: 180_000 }, async () => {
    const cluster = new TestCluster();
    onTestFinished(() => cluster.close());
    const query = async (): Promise<string> => (await cluster.baton('invoke', 'shop')).stdout;
    expect((await cluster.baton('up', ...SMALL)).stderr).toContain(
      'localhost at all ports except baton’s own',
    );
    expect((await cluster.baton('deploy', ...code)).stderr).not.toContain('warning');
    expect(await query()).toBe('127.0.0.1\n');

    expect((await cluster.baton('up', '--detach', '--host-ports', 'none')).stderr).not.toContain('localhost');
    expect(await query()).toContain('Connection refused');
    await until('the hint', async () =>
      (await cluster.baton('logs', 'shop')).stdout.includes(`--host-ports ${port}`),
    );
    const named = await cluster.baton('deploy', ...code, '--set', `hostPorts=[${port}]`);
    expect(named.code).toBe(1);
    expect(named.stderr).toContain(`warning: env.DATABASE_URL names localhost:${port}, which is closed`);
    expect(named.stderr).toContain(`hostPorts: the worker does not open port ${port}`);

    await cluster.up('--isolation', 'none');
    expect(await query()).toMatch(/^(?:127\.0\.0\.1|::1)\n$/);
  });
});
