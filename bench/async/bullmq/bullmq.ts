/** The baseline: BullMQ on one Redis that syncs each write before it responds, as baton's NATS servers do. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Caller } from '../../../cluster/testbed/caller.ts';
import { systemClock } from '../../../src/os/clock.ts';
import { acceptsConnections } from '../../../src/hosting/local/readiness.ts';
import { freePorts } from '../../../src/hosting/ports.ts';
import { BatonError } from '../../../src/lib/errors.ts';
import { Obstacle, until } from '../../../src/lib/waiting.ts';
import { installedPackages, installedProgram } from '../../lib/baselines.ts';
import { REQUEST_TIMEOUT_MS } from '../../lib/cluster.ts';
import type { Bench } from '../../lib/program.ts';
import { Contender } from '../contender.ts';

const PACKAGES = ['bullmq@6.9.0', 'ioredis@6.2.0'];
const HOST = '127.0.0.1';
const DURABLE = ['--appendonly', 'yes', '--appendfsync', 'always', '--save', ''];
const POLLING = { everyMs: 15, stallMs: 60_000 } as const;

type Processes = Map<string, ChildProcess>;

export class BullMq extends Contender {
  readonly #caller: Caller;
  readonly #processes: Processes;

  private constructor(caller: Caller, processes: Processes, say: Bench['say']) {
    super(caller, say);
    this.#caller = caller;
    this.#processes = processes;
  }

  static async open({ directory, say, atEnd }: Bench): Promise<BullMq> {
    const redis = installedProgram('redis-server', say);
    const library = installedPackages(PACKAGES, say);
    const processes: Processes = new Map();
    atEnd(() => stopAll(processes));
    const data = join(directory, 'redis');
    mkdirSync(data);
    const [port = 0] = await freePorts(HOST, 1);
    const flags = ['--bind', HOST, '--port', `${port}`, '--dir', data, ...DURABLE];
    processes.set('redis', spawn(redis, flags, { stdio: 'ignore' }));
    await until(systemClock, () => acceptsConnections(HOST, port), { what: 'Redis', ...POLLING });
    const functionPort = await startServer(processes, 'function', []);
    const frontPort = await startServer(processes, 'front', [library, `${port}`, functionPort]);
    return new BullMq(new Caller([`http://${HOST}:${frontPort}`], REQUEST_TIMEOUT_MS), processes, say);
  }

  async setPaused(_name: string, paused: boolean): Promise<void> {
    await this.get(paused ? '/pause' : '/resume');
  }

  untilOpen(isReached: (open: number) => boolean): Promise<number> {
    const attempt = async (): Promise<number | Obstacle> => {
      const open = Number(await this.get('/open'));
      return isReached(open) ? open : new Obstacle(`it stays at ${open}`);
    };
    return until(systemClock, attempt, { what: 'the number of open jobs', ...POLLING });
  }

  async demandNoFailure(): Promise<void> {
    const failed = await this.get('/failed');
    if (failed !== '0') throw new BatonError('unavailable', `${failed} jobs of BullMQ failed`);
  }

  pids(): Record<string, number[]> {
    return Object.fromEntries(Array.from(this.#processes, ([kind, { pid = 0 }]) => [kind, [pid]]));
  }

  close(): Promise<void> {
    this.#caller.close();
    return stopAll(this.#processes);
  }
}

/** Runs a program of this folder. @returns the port that it prints */
function startServer(processes: Processes, name: string, args: readonly string[]): Promise<string> {
  const program = fileURLToPath(new URL(`${name}.js`, import.meta.url));
  const child = spawn(process.execPath, [program, ...args], { stdio: ['ignore', 'pipe', 'inherit'] });
  processes.set(name, child);
  return new Promise((resolve, reject) => {
    child.stdout.once('data', (line: Buffer) => resolve(line.toString().trim()));
    child.once('exit', () => reject(new BatonError('unavailable', `BullMQ's ${name} has exited`)));
  });
}

async function stopAll(processes: Processes): Promise<void> {
  for (const child of [...processes.values()].toReversed())
    if (child.kill('SIGKILL')) await once(child, 'exit');
  processes.clear();
}
