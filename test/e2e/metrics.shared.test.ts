/** Metrics, `baton top` and canaries in a real cluster. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { batonProgram } from '../../src/hosting/package-root.ts';
import type { FunctionMetrics } from '../../src/api/client/client.ts';
import { loadLocalCluster } from '../../src/config/cluster.ts';
import { alertRules, dashboardQueries, labelsIn, metricsIn } from '../fixtures/monitoring.ts';
import { Folder } from '../unit/cli/folder.ts';
import { tableRows } from '../unit/docs/tables.ts';
import { http, until, type Ran } from './harness.ts';
import { sharedCluster } from './shared.ts';

const NAME = 'metered';
/** Only a cluster with processes exports their series. */
const JOBS = 'measured-jobs';
const SOURCE = `let calls = 0;
export default (request, env) => new Response('', { status: ++calls % Number(env.FAIL_EVERY) === 0 ? 500 : 200 });`;
/** Runs a command at a terminal, types Ctrl-C once it has drawn a table, and prints the result as JSON. */
const AT_TERMINAL = `
import json, os, pty, sys, termios
pid, fd = pty.fork()
if pid == 0: os.execvpe(sys.argv[1], sys.argv[1:], dict(os.environ, TERM='xterm'))
out = b''
for awaited, keys in [(b'BACKLOG', b'\\x03'), (b'[?1049l', b'')]:
    while awaited not in out: out += os.read(fd, 65536)
    os.write(fd, keys)
echoes = bool(termios.tcgetattr(fd)[3] & termios.ECHO)
print(json.dumps({'out': out.decode(), 'echoes': echoes, 'status': os.waitpid(pid, 0)[1]}))`;

const cluster = sharedCluster();
const folder = new Folder();
const urls = (): string[] => cluster.view.dataPlanes.map(({ url }) => url);

const deploy = (failEvery: number, ...flags: string[]): Promise<Ran> =>
  cluster.run('deploy', folder.at('f.js'), '--name', NAME, '--env', `FAIL_EVERY=${failEvery}`, ...flags);

async function underTraffic<T>(work: () => Promise<T>): Promise<T> {
  const state = { isOver: false };
  const callers = urls().map(async (url) => {
    while (!state.isOver) await http(`${url}/function/${NAME}`);
  });
  try {
    return await work();
  } finally {
    state.isOver = true;
    await Promise.all(callers);
  }
}

function workerUrl(): string {
  const [worker] = loadLocalCluster(cluster.dir).workers;
  const config = readFileSync(join(cluster.dir, worker?.id ?? '', 'config.json'), 'utf8');
  const { admin } = JSON.parse(config) as { admin: { host: string; port: number } };
  return `http://${admin.host}:${admin.port}`;
}

beforeAll(async () => {
  folder.write({ 'f.js': SOURCE });
  // Without a sandbox, the first request is a cold start.
  expect(await deploy(0, '--no-trial', '--set', 'initial=0', '--set', 'rateLimit=100000/s')).toMatchObject({
    code: 0,
  });
  await http(`${urls()[0]}/function/${NAME}`);
  const processes = { jobs: { command: 'true', count: 0 } };
  folder.write({ 'jobs.yaml': JSON.stringify({ name: JOBS, path: 'f.js', web: false, processes }) });
  await cluster.json('apply', '-f', folder.at('jobs.yaml'));
});
afterAll(async () => {
  for (const name of [NAME, JOBS]) await cluster.run('delete', name);
  folder.remove();
});

it('a worker is healthy and ready', async () => {
  for (const path of ['/healthz', '/readyz'])
    await until(path, async () => (await http(workerUrl() + path)).status === 200);
  expect((await http(`${workerUrl()}/function/${NAME}`)).status).toBe(404);
});

it('the alerts, the Grafana dashboard and the manual name only metrics and labels that exist', async () => {
  await http(`${urls()[0]}/async-function/${NAME}`, { method: 'POST', headers: { 'x-baton-delay': '1h' } });
  const { host, replicas } = loadLocalCluster(cluster.dir);
  const targets = [workerUrl(), ...urls(), ...replicas.map(({ http: port }) => `http://${host}:${port}`)];
  const awaited = [
    `baton_calls_backlog{function="${NAME}"}`,
    `baton_function_memory_bytes{function="${NAME}",revision="1"}`,
  ];
  const text = await until('a backlog and measured memory', async () => {
    await http(`${urls()[0]}/function/${NAME}`);
    const all = (await Promise.all(targets.map((url) => http(`${url}/metrics`))))
      .map(({ body }) => body)
      .join('');
    const values = awaited.map((series) => Number.parseFloat(all.split(series)[1] ?? '0'));
    return values.every((value) => value > 0) && all.includes('\nbaton_queue_fill_ratio ') && all;
  });
  const exported = new Map(
    Array.from(text.matchAll(/^(\w+)(?:\{(.*)\})? /gm), ([, name = '', labels = '']) => [
      name,
      labelsIn(labels),
    ]),
  );
  const used = [...alertRules().map(({ expr }) => expr), ...dashboardQueries()]
    .flatMap(metricsIn)
    // This cluster has no TLS; tls.test.ts checks these.
    .filter(({ name }) => !name.includes('_certificate_'));
  expect(used.length).toBeGreaterThan(40);
  // Prometheus adds `instance`.
  for (const { name, labels } of used)
    expect(exported.get(name)?.concat('instance'), name).toEqual(expect.arrayContaining(labels));

  const types = new Map(
    Array.from(text.matchAll(/^# TYPE (baton_(?:function|worker)_\w+) (\w+)/gm), ([, name, type]) => [
      name,
      type,
    ]),
  );
  const rows = tableRows('docs/reference/metrics.md', 'Series');
  expect(new Map(rows.map((row) => [row['Series'], row['Type']]))).toEqual(types);
  for (const { Series: name = '', Labels: labels } of rows)
    expect((exported.get(name) ?? exported.get(`${name}_count`))?.join(', '), name).toBe(labels);
});

it('a canary that fails every fifth request is rolled back, and top and revisions show its errors', async () => {
  await underTraffic(async () => {
    const { code, stderr } = await deploy(
      5,
      '--canary',
      '50',
      '--step',
      '1h',
      '--set',
      'oldRevisions=public',
    );
    expect(stderr).toMatch(
      /baton: metered: canary revision 2 was rolled back at 50%: \d+ of \d+ requests failed/,
    );
    expect(code).toBe(1);
  });
  // The figures begin again under a new leader.
  await until(
    'errors in both tables',
    async () => {
      await Promise.all(Array.from({ length: 5 }, () => http(`${urls()[0]}/function/${NAME}--2`)));
      const [row] = await cluster.json<FunctionMetrics[]>('top', NAME);
      const { stdout } = await cluster.run('revisions', NAME);
      return (
        row?.state === 'failing' &&
        /^1 +\w+ +100% .*\n2 +\w+ +0% .* \d+ +[1-9][\d.]*% +[\d.]+ m?s /m.test(stdout)
      );
    },
    40_000,
  );
});

it('a healthy canary completes', async () => {
  const { code, stdout, stderr } = await underTraffic(() =>
    deploy(1e9, '--canary', '30,60', '--step', '200ms', '--json'),
  );
  expect(code, stderr).toBe(0);
  expect(JSON.parse(stdout)).toMatchObject({
    traffic: { 3: 100 },
    canary: { state: 'completed', baseline: 1 },
  });
});

it.skipIf(spawnSync('python3', ['-V']).status !== 0)(
  'top restores the terminal after Ctrl-C (needs python3)',
  () => {
    const top = [process.execPath, batonProgram(), 'top', NAME, '--dir', cluster.dir];
    const ran = spawnSync('python3', ['-c', AT_TERMINAL, ...top], { encoding: 'utf8', timeout: 50_000 });
    expect(ran.status, ran.stderr).toBe(0);
    const { out, ...after } = JSON.parse(ran.stdout) as { out: string };
    expect(out).toContain('1 function, ');
    expect(out.endsWith('\u001b[?25h\u001b[?1049l')).toBe(true);
    expect(after).toEqual({ echoes: true, status: 0 });
  },
);
