/** One installation of `baton host` in a directory, which runs with `--no-systemd`. */
import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { systemClock } from '../../../src/os/clock.ts';
import { sleep } from '../../../src/lib/waiting.ts';
import { DATA_PLANES, hostPaths, UNITS, type HostPaths } from '../../../src/hosting/host/paths.ts';
import type { Service } from '../../../src/hosting/host/services/services.ts';
import { serviceDirectory } from '../../../src/hosting/host/services/supervised.ts';
import { batonProgram, packageRoot } from '../../../src/hosting/package-root.ts';
import { logTail, processOf } from '../../../src/hosting/processes.ts';

export const SERVICES: readonly Service[] = ['host', ...UNITS];

/** The output of `join --json` and `run --json`. */
export interface Serving {
  readonly cluster: string;
  readonly address: string;
  readonly processes: readonly string[];
  readonly url: string;
}

/** The output of `init --json`. */
export interface Founded extends Serving {
  readonly fingerprint: string;
  readonly workerToken: string;
  readonly replicaToken: string;
  readonly operatorToken: string;
}

export interface Ran {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

export interface HostOptions {
  /** Default: the next loopback address. */
  readonly address?: string;
  readonly publicAddress?: string | undefined;
  /**
   * Precedes each command, for example `ip netns exec a`. `stop` and `kill` need one that replaces itself
   * with the command.
   */
  readonly prefix?: readonly string[];
  /** Default: none. */
  readonly isolation?: 'jail' | 'none';
  /** The `baton` that runs its commands. Default: this build. */
  readonly program?: string;
}

export class TestHost {
  readonly address: string;
  readonly dir: string;
  readonly paths: HostPaths;
  /** The standard error of the last foreground command. */
  output = '';
  readonly #options: HostOptions;
  #foreground: ChildProcess | undefined;
  #exited: Promise<number> = Promise.resolve(0);

  constructor(dir: string, address: string, options: HostOptions) {
    this.address = address;
    this.dir = dir;
    this.paths = hostPaths(dir);
    this.#options = options;
  }

  init(...flags: readonly string[]): Promise<Founded> {
    return this.#serve(['init', ...this.setupFlags, ...flags]);
  }

  /** Rejects with the command's output if it exits instead. */
  join(server: TestHost, token: string, ...flags: readonly string[]): Promise<Serving> {
    return this.#serve(['join', server.address, '--token', token, ...this.setupFlags, ...flags]);
  }

  /** Starts it again after `stop` or `kill`. */
  run(): Promise<Serving> {
    return this.#serve(['run']);
  }

  get setupFlags(): readonly string[] {
    const { isolation = 'none', publicAddress } = this.#options;
    // The default depends on the machine.
    const dataPlanes = ['--data-planes', '1'];
    const outside = publicAddress === undefined ? [] : ['--public-address', publicAddress];
    return ['--no-systemd', '--address', this.address, ...outside, '--isolation', isolation, ...dataPlanes];
  }

  /** Any command, with this host's `--dir`. On a replica host it reaches the cluster. */
  baton(...args: readonly string[]): Promise<Ran> {
    const [file = '', ...rest] = this.#argv(args);
    return new Promise((resolve) => {
      execFile(file, rest, { cwd: packageRoot(), env: this.#env }, (error, stdout, stderr) =>
        resolve({ code: error === null ? 0 : Number(error.code ?? -1), stdout, stderr }),
      );
    });
  }

  /** Rejects if the command fails. */
  async json<T>(...args: readonly string[]): Promise<T> {
    const { code, stdout, stderr } = await this.baton(...args, '--json');
    if (code !== 0)
      throw new Error(`baton ${args.join(' ')} on ${this.address} exited with ${code}: ${stderr}`);
    return JSON.parse(stdout) as T;
  }

  /** Of the foreground command. */
  get pid(): number | undefined {
    return this.#foreground?.pid;
  }

  /** The exit code of the foreground command; -1 after a signal. */
  get exited(): Promise<number> {
    return this.#exited;
  }

  /** Of the processes that are alive. */
  pids(): Partial<Record<Service, number>> {
    const found = [...SERVICES, ...DATA_PLANES.slice(1)].map(
      (name) => [name, processOf(serviceDirectory(this.paths, name))?.pid] as const,
    );
    return Object.fromEntries(found.filter(([, pid]) => pid !== undefined));
  }

  log(service: Service, lines = 40): string {
    return logTail(serviceDirectory(this.paths, service), lines);
  }

  /** As Ctrl-C. @returns the exit code */
  stop(): Promise<number> {
    this.#foreground?.kill('SIGINT');
    return this.#exited;
  }

  /** All its processes get SIGKILL. */
  async kill(): Promise<void> {
    this.#foreground?.kill('SIGKILL');
    await this.#exited;
    while (Object.keys(this.pids()).length > 0) await sleep(systemClock, 20);
  }

  #argv(args: readonly string[]): string[] {
    const { prefix = [], program = batonProgram() } = this.#options;
    return [...prefix, process.execPath, '--no-warnings', program, '--dir', this.dir, ...args];
  }

  /** Without the login of the user who runs the tests. */
  get #env(): NodeJS.ProcessEnv {
    const { BATON_TOKEN: _token, BATON_CONTEXT: _context, ...env } = process.env;
    return { ...env, XDG_CONFIG_HOME: join(this.dir, '../config') };
  }

  #serve<T>(args: readonly string[]): Promise<T> {
    const [file = '', ...rest] = this.#argv(['host', ...args, '--json']);
    const child = spawn(file, rest, { stdio: ['ignore', 'pipe', 'pipe'], env: this.#env });
    this.#foreground = child;
    this.output = '';
    this.#exited = once(child, 'close').then(() => child.exitCode ?? -1);
    child.stderr.setEncoding('utf8').on('data', (text: string) => (this.output += text));
    return new Promise((resolve, reject) => {
      let json = '';
      child.stdout.setEncoding('utf8').on('data', (text: string) => {
        json += text;
        if (json.endsWith('\n}\n')) resolve(JSON.parse(json) as T);
      });
      void this.#exited.then((code) =>
        reject(new Error(`baton host ${args[0]} on ${this.address} exited with ${code}: ${this.output}`)),
      );
    });
  }
}
