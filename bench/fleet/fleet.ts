/**
 * A cluster of real hosts that grows. Each function has 30 variables, a domain and a schedule; every fourth
 * also three secrets and revisions.
 */
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { secretsKeyFile } from '../../src/hosting/host/paths.ts';
import { concurrently } from '../../cluster/testbed/concurrently.ts';
import { HostTestbed } from '../../cluster/testbed/hosts/host-testbed.ts';
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import { systemClock } from '../../src/os/clock.ts';
import type { ApiClient, ClusterStatus } from '../../src/api/client/client.ts';
import { explain, isTransient } from '../../src/lib/errors.ts';
import { Obstacle, until, type Attempt } from '../../src/lib/waiting.ts';
import type { Bench } from '../lib/program.ts';
import type { Size } from './result.ts';

export const REPLICA_HOSTS = 3;
export const PATIENCE_MS = 180_000;
const CALL_MS = 60_000;
const REGISTRATIONS_AT_ONCE = 40;
const REVISIONS = 3;
const SECRETS = ['DATABASE_URL', 'API_KEY', 'SESSION_KEY'];
const VARIABLES = Object.fromEntries(
  Array.from({ length: 30 }, (_, i) => [`SERVICE_SETTING_${i}`, `https://backend-${i}.example`]),
);
/** Half a year ahead, so that no tick falls into a measurement. */
const CRON = `0 3 1 ${((new Date().getUTCMonth() + 6) % 12) + 1} *`;

export const nameOf = (index: number): string => `svc${index}`;

const keysOf = (name: string, version: number): object => ({
  name,
  env: { ...VARIABLES, VERSION: `${version}` },
  routes: [`${name}.example.com`],
  triggers: [{ cron: CRON }],
});

export const keyFileOf = (host: HostMachine): string =>
  host.fromOutside(secretsKeyFile(host.installation.paths));

export function newTestbed(bench: Bench, workerHosts = 0): HostTestbed {
  // The users of jails pass through it.
  chmodSync(bench.directory, 0o711);
  const testbed = new HostTestbed(mkdtempSync(join(bench.directory, 'h')), 'flat', workerHosts);
  bench.atEnd(() => testbed.close());
  return testbed;
}

export class Fleet {
  readonly testbed: HostTestbed;
  readonly api: ApiClient;
  /** Those that have joined. */
  readonly hosts: HostMachine[];
  functions = 0;
  #projects = 0;

  private constructor(testbed: HostTestbed) {
    this.testbed = testbed;
    this.api = testbed.client(CALL_MS);
    this.hosts = [...testbed.hosts];
  }

  static async start(bench: Bench, mostHosts: number): Promise<Fleet> {
    const testbed = newTestbed(bench, mostHosts - REPLICA_HOSTS);
    await testbed.start({ isAtSwitch: true, progress: bench.say });
    const fleet = new Fleet(testbed);
    bench.atEnd(() => fleet.close());
    return fleet;
  }

  async growTo({ hosts, functions }: Size): Promise<void> {
    for (const host of this.testbed.workerHosts.slice(
      this.hosts.length - REPLICA_HOSTS,
      hosts - REPLICA_HOSTS,
    )) {
      await this.testbed.joinWorker(host);
      this.hosts.push(host);
    }
    await this.untilHealthy();
    // This also warms up the path of a deployment.
    await this.testbed.baton(['deploy', this.writeProject('template')]);
    const { spec } = await this.api.call('getFunction', { name: 'template' });
    const code = { artifact: spec?.artifact, artifactBytes: spec?.artifactBytes, entry: spec?.entry };
    const added = Array.from({ length: functions - this.functions }, (_, i) => this.functions + i);
    await concurrently(added, REGISTRATIONS_AT_ONCE, (index) => this.#register(index, code));
    await this.api.deleteFunction('template');
    this.functions = functions;
  }

  async #register(index: number, code: object): Promise<void> {
    const name = nameOf(index);
    const isRich = index % 4 === 0;
    const secrets = SECRETS.map((key) => ({ key, value: Buffer.from(`${key} of ${name}`) }));
    if (isRich) await this.api.mutate('setSecrets', { name, secrets, stage: true });
    const options = { ifGeneration: undefined, trial: false, origin: `ci:/projects/${name}` };
    for (let version = 1; version <= (isRich ? REVISIONS : 1); version++)
      await this.api.putFunction({ ...keysOf(name, version), ...code }, options);
  }

  /** With code that the cluster has not seen. @returns its directory */
  writeProject(name: string): string {
    const directory = join(this.testbed.directory, 'projects', name);
    mkdirSync(directory, { recursive: true });
    writeFileSync(
      join(directory, 'app.mjs'),
      `export default { fetch: () => new Response('${++this.#projects}') };\n`,
    );
    writeFileSync(join(directory, 'baton.yaml'), JSON.stringify({ path: './app.mjs', ...keysOf(name, 1) }));
    return directory;
  }

  /** The status, if `baton status --check` would pass and the leader has reconstructed its state. */
  async health(): Promise<ClusterStatus | Obstacle> {
    try {
      const status = await this.api.call('getStatus', { brief: true, allProblems: true });
      const [problem] = status.problems;
      if (problem !== undefined) return new Obstacle(problem.message);
      return status.reconstruction?.phase === 'reconciled' ? status : new Obstacle('the reconstruction');
    } catch (error) {
      if (!isTransient(error)) throw error;
      return new Obstacle(explain(error));
    }
  }

  /** @returns the leader's host */
  untilHealthy(): Promise<HostMachine> {
    const attempt = async (): Promise<Attempt<HostMachine>> => {
      const status = await this.health();
      return status instanceof Obstacle
        ? status
        : this.hosts.find(({ replica }) => replica === status.leader);
    };
    return until(systemClock, attempt, {
      what: 'the cluster is healthy',
      everyMs: 500,
      timeoutMs: PATIENCE_MS,
    });
  }

  secretsKey(): string {
    return readFileSync(keyFileOf(this.testbed.hosts[0]), 'utf8');
  }

  close(): Promise<void> {
    this.api.close();
    return this.testbed.close();
  }
}
