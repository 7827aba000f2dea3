/** A cluster with one worker, and on it a function that tries things, and its neighbour. */
import { once } from 'node:events';
import { mkdirSync, readdirSync, realpathSync, writeFileSync } from 'node:fs';
import { Agent } from 'node:http';
import { createServer, type AddressInfo, type Server } from 'node:net';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { http, TestCluster, until } from '../e2e/harness.ts';
import { isAlive } from '../integration/drivers/harness.ts';
import { LIMIT_MIB, OBEDIENT, type Aims } from './attempts.ts';

const NEIGHBOUR = `require('node:http').createServer((_, response) => response.end('here')).listen(process.env.PORT);`;
const STUBBORN = `${NEIGHBOUR} process.on('SIGTERM', () => {});`;
const BETWEEN_CALLS_MS = 2;
/** From SIGTERM to SIGKILL. */
export const GRACE_MS = 1_000;

interface Sandbox {
  readonly function: string;
  readonly pid: number;
  readonly address: string;
}

const portOf = (address = ''): number => Number(address.split(':').at(-1));

export class Scene {
  readonly cluster: TestCluster = new TestCluster();
  readonly #service: Server = createServer((socket) => socket.destroy());
  readonly #agent = new Agent({ keepAlive: true });
  #aims: Aims | undefined;
  #stubborn: Sandbox | undefined;
  #revisions = 0;
  /** The next deployment of the function that tries things has this key. */
  clone = false;

  async open(): Promise<void> {
    const { cluster } = this;
    const { nats, replicas, workers } = await cluster.up(
      ...'--replicas 1 --workers 1 --data-planes 1 --isolation jail --host-ports none'.split(' '),
    );
    const [sandbox] = await Promise.all([
      this.#deployProgram('neighbour', NEIGHBOUR),
      this.deployObedient(),
      once(this.#service.listen(0, '0.0.0.0'), 'listening'),
    ]);
    const [worker] = workers;
    if (worker === undefined) throw new Error('the cluster has no worker');
    const folder = join(cluster.dir, worker.id);
    const files = readdirSync(folder, { recursive: true, encoding: 'utf8' });
    this.#aims = {
      // It throws if the file is not there.
      workerFile: realpathSync(join(folder, 'config.json')),
      neighbourFile: realpathSync(join(folder, files.find((file) => file.endsWith('own.cjs')) ?? 'none')),
      workerPid: worker.pid,
      neighbourPid: sandbox.pid,
      neighbourHost: sandbox.address.split(':')[1] ?? '',
      neighbourPort: portOf(sandbox.address),
      servicePort: (this.#service.address() as AddressInfo).port,
      busPort: portOf(nats[0]?.url),
      apiPort: portOf(replicas[0]?.http),
    };
  }

  /**
   * Each call makes a new revision, which has no pause before its next start for the failures of the last.
   */
  async deployObedient(): Promise<void> {
    const file = join(this.cluster.dir, 'obedient.mjs');
    writeFileSync(file, `${OBEDIENT}\nexport const revision = ${++this.#revisions};`);
    await this.#deploy(file, '--set', `memoryLimitMiB=${LIMIT_MIB}`, '--set', `clone=${this.clone}`);
  }

  async #deployProgram(name: string, source: string, ...flags: readonly string[]): Promise<Sandbox> {
    const folder = join(this.cluster.dir, name);
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, 'own.cjs'), source);
    await this.#deploy(folder, ...flags, '--', process.execPath, 'own.cjs');
    const rows = await this.cluster.json<Sandbox[]>('get', 'sandboxes');
    const sandbox = rows.find((row) => row.function === name);
    if (sandbox === undefined) throw new Error(`${name} does not run`);
    return sandbox;
  }

  async #deploy(...words: readonly string[]): Promise<void> {
    const { code, stderr } = await this.cluster.run('deploy', '--min', '1', '--max', '1', ...words);
    if (code !== 0 || stderr.includes('not cloned')) throw new Error(stderr);
  }

  #urlOf(name: string): string {
    return `${this.cluster.view.dataPlanes[0]?.url}/function/${name}`;
  }

  async attempt(code: string): Promise<string> {
    const body = JSON.stringify({ code, aims: this.#aims });
    return (await http(this.#urlOf('obedient'), { method: 'POST', body, agent: this.#agent })).body;
  }

  /** A program that ignores SIGTERM. */
  async deployStubborn(): Promise<void> {
    this.#stubborn = await this.#deployProgram('stubborn', STUBBORN, '--set', `timeoutMs=${GRACE_MS}`);
  }

  /** @returns milliseconds until its sandbox had ended */
  async deleteStubborn(): Promise<number> {
    const beganMs = performance.now();
    await http(`${this.cluster.view.replicas[0]?.http}/v1/functions/stubborn`, { method: 'DELETE' });
    await until('the stubborn sandbox has ended', () => !isAlive(this.#stubborn?.pid ?? 0));
    return performance.now() - beganMs;
  }

  /** @returns its milliseconds @throws if it fails */
  async callNeighbour(): Promise<number> {
    const beganMs = performance.now();
    const { body } = await http(this.#urlOf('neighbour'), { agent: this.#agent });
    if (body !== 'here') throw new Error(`the neighbour answered ${body}`);
    return performance.now() - beganMs;
  }

  /** Calls the neighbour until the work is done. @returns milliseconds of each call */
  async neighbourDuring(work: Promise<unknown>): Promise<readonly number[]> {
    const latencies: number[] = [];
    const done = work.then(() => true);
    do latencies.push(await this.callNeighbour());
    while (!(await Promise.race([done, delay(BETWEEN_CALLS_MS, false)])));
    return latencies;
  }

  async close(): Promise<void> {
    this.#service.close();
    this.#agent.destroy();
    await this.cluster.close();
  }
}
