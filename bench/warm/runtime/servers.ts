/**
 * The processes that are compared: the runtime as a worker starts it, Hono's Node server and plain Node. None
 * has a jail or a proxy.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { acceptsConnections } from '../../../src/hosting/local/readiness.ts';
import { freePorts } from '../../../src/hosting/ports.ts';
import { systemClock } from '../../../src/os/clock.ts';
import { BatonError } from '../../../src/lib/errors.ts';
import { until } from '../../../src/lib/waiting.ts';
import { NO_WARM_UP, READ_CODE } from '../../../src/runtime/protocol.ts';
import { channelOf, Shim } from '../../../src/sandbox/process/javascript/shim-channel.ts';
import { writeShimCode } from '../../../src/sandbox/process/javascript/shim-code.ts';
import { SHIM, shimArgv } from '../../../src/sandbox/process/javascript/stem-cells.ts';
import type { Bench } from '../../lib/program.ts';

const HOST = '127.0.0.1';
const POLL_MS = 10;
const START_WAIT_MS = 20_000;

const file = (name: string): string => fileURLToPath(new URL(name, import.meta.url));

export type Handler = 'text' | 'json';

export class Server {
  readonly address: string;
  readonly child: ChildProcess;
  readonly #port: number;
  readonly #ended: Promise<unknown>;

  constructor(bench: Bench, port: number, argv: readonly string[], env: NodeJS.ProcessEnv = {}) {
    const [program = '', ...args] = argv;
    this.#port = port;
    this.address = `${HOST}:${port}`;
    this.child = spawn(program, args, { env, stdio: ['ignore', 'ignore', 'inherit', 'pipe'] });
    this.#ended = once(this.child, 'exit');
    bench.atEnd(() => this.stop());
  }

  async listening(): Promise<this> {
    const listens = (): Promise<boolean> => {
      if (this.child.exitCode === null) return acceptsConnections(HOST, this.#port);
      throw new BatonError('unavailable', `${this.child.spawnargs.join(' ')} exited`);
    };
    await until(systemClock, listens, {
      what: 'the server listens',
      everyMs: POLL_MS,
      timeoutMs: START_WAIT_MS,
    });
    return this;
  }

  /**
   * Of all its threads. /proc/PID/stat counts only hundredths of a second, which is too coarse for a start.
   */
  cpuUs(): number {
    const tasks = `/proc/${this.child.pid}/task`;
    const nanos = readdirSync(tasks).map((id) =>
      Number.parseInt(readFileSync(`${tasks}/${id}/schedstat`, 'utf8')),
    );
    return nanos.reduce((sum, one) => sum + one) / 1_000;
  }

  /** Without the pages of files, such as Node's program, which all processes share. */
  anonymousMiB(): number {
    const status = readFileSync(`/proc/${this.child.pid}/status`, 'utf8');
    return Number(/^RssAnon:\s+(\d+)/m.exec(status)?.[1]) / 1_024;
  }

  async stop(): Promise<void> {
    this.child.kill('SIGKILL');
    await this.#ended;
  }
}

const freePort = async (): Promise<number> => (await freePorts(HOST, 1))[0] ?? 0;

export async function startPlainNode(bench: Bench): Promise<Server> {
  const port = await freePort();
  return new Server(bench, port, [process.execPath, file('plain-server.cjs'), `${port}`]).listening();
}

export async function startHono(bench: Bench, handler: Handler): Promise<Server> {
  const port = await freePort();
  const argv = [process.execPath, file('hono-server.js'), `${port}`, `./${handler}.js`];
  return new Server(bench, port, argv).listening();
}

const codeFile = (bench: Bench): string => join(bench.directory, 'shim.code');

/** As a worker does when it starts. */
export async function compileRuntime(bench: Bench): Promise<void> {
  if (!(await writeShimCode(codeFile(bench))))
    throw new BatonError('unavailable', 'cannot compile the runtime');
}

export interface RuntimeOptions {
  /** It warms up before it loads the function. */
  readonly isStemCell?: boolean;
  readonly env?: Readonly<Record<string, string>>;
}

export async function startRuntime(
  bench: Bench,
  handler: Handler,
  { isStemCell = false, env = {} }: RuntimeOptions = {},
): Promise<Server> {
  const port = await freePort();
  const variables = { [READ_CODE]: codeFile(bench), ...(!isStemCell && { [NO_WARM_UP]: '1' }) };
  const server = new Server(bench, port, shimArgv(SHIM), variables);
  const shim = new Shim(server.child, channelOf(server.child));
  await shim.booted;
  shim.send({
    kind: 'start',
    module: file(`${handler}.js`),
    directory: bench.directory,
    listen: { host: HOST, port },
    env,
    secretFiles: [],
    isLimited: false,
    function: handler,
    sandbox: handler,
    generation: 1,
  });
  return server.listening();
}
