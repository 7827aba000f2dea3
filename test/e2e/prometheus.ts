/** A real Prometheus on loopback, with the shipped rules, that scrapes every process of a local cluster. */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { loadLocalCluster } from '../../src/config/cluster.ts';
import { packageRoot } from '../../src/hosting/package-root.ts';
import { freePorts } from '../../src/hosting/ports.ts';
import { http, until, type TestCluster } from './harness.ts';

const PROGRAM = process.env['BATON_TEST_PROMETHEUS'] ?? 'prometheus';

/** For the title of a suite. Empty: it is installed. */
export const PROMETHEUS_MISSING: string =
  spawnSync(PROGRAM, ['--version']).status === 0
    ? ''
    : ': install Prometheus, or set BATON_TEST_PROMETHEUS to its path';

export interface Series {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

function targetsOf({ dir, view }: TestCluster): string[] {
  const ofWorkers = loadLocalCluster(dir).workers.map(({ id }) => {
    const config = readFileSync(join(dir, id, 'config.json'), 'utf8');
    const { admin } = JSON.parse(config) as { admin: { host: string; port: number } };
    return `${admin.host}:${admin.port}`;
  });
  const urls = [...view.replicas.map((one) => one.http), ...view.dataPlanes.map(({ url }) => url)];
  return [...urls.map((url) => new URL(url).host), ...ofWorkers];
}

export class Prometheus {
  #url = '';
  #targets = 0;
  #child: ChildProcess | undefined;

  async start(cluster: TestCluster, intervalSeconds: number): Promise<void> {
    const targets = targetsOf(cluster);
    const { token } = cluster;
    const interval = `${intervalSeconds}s`;
    const config = {
      global: { scrape_interval: interval, evaluation_interval: interval },
      rule_files: [join(packageRoot(), 'deploy', 'monitoring', 'alerts.yaml')],
      scrape_configs: [
        {
          job_name: 'baton',
          static_configs: [{ targets }],
          ...(token && { authorization: { credentials: token } }),
        },
      ],
    };
    const file = join(cluster.dir, 'prometheus.yaml');
    writeFileSync(file, JSON.stringify(config));
    const [port] = await freePorts('127.0.0.1', 1);
    const flags = [
      `--config.file=${file}`,
      `--storage.tsdb.path=${join(cluster.dir, 'prometheus')}`,
      `--web.listen-address=127.0.0.1:${port}`,
    ];
    this.#child = spawn(PROGRAM, flags, { stdio: 'ignore' });
    this.#url = `http://127.0.0.1:${port}`;
    this.#targets = targets.length;
    const isReady = async (): Promise<boolean> => (await http(`${this.#url}/-/ready`)).status === 200;
    await until('Prometheus', () => isReady().catch(() => false), 60_000);
    await this.untilScraped();
  }

  /** Waits until each process has responded to a scrape that began after this call. */
  async untilScraped(): Promise<void> {
    const query = `timestamp(up) > ${Date.now() / 1_000} and up == 1`;
    await until('a scrape', async () => (await this.query(query)).length === this.#targets, 60_000);
  }

  async query(expression: string): Promise<Series[]> {
    const { status, body } = await http(`${this.#url}/api/v1/query?query=${encodeURIComponent(expression)}`);
    if (status !== 200) throw new Error(`${expression}: ${body}`);
    const { data } = JSON.parse(body) as {
      data: { result: { metric: Series['labels']; value: [number, string] }[] };
    };
    return data.result.map(({ metric, value }) => ({ labels: metric, value: Number(value[1]) }));
  }

  async stop(): Promise<void> {
    if (this.#child?.kill('SIGKILL') === true) await once(this.#child, 'exit');
  }
}
