/** Hosts of `baton host` on this machine: each has a directory and a loopback address, and runs with `--no-systemd`. */
import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { create } from 'tar';
import { copyOwnFiles } from '../../cluster/host/package-copy.ts';
import { hostPaths, UNITS, type HostPaths } from '../../cluster/host/paths.ts';
import type { Service } from '../../cluster/host/services.ts';
import { serviceDirectory } from '../../cluster/host/supervised.ts';
import { logTail, processOf } from '../../cluster/processes.ts';
import { batonProgram, packageRoot } from '../../cluster/package-root.ts';
import type { Ran } from '../e2e/harness.ts';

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

export interface HostOptions {
  /** Default: the next loopback address. */
  readonly address?: string;
  /** Precedes each command, for example `ip netns exec a`. It must replace itself with the command. */
  readonly prefix?: readonly string[];
  /** Default: none. */
  readonly isolation?: 'jail' | 'none';
  /** The `baton` that runs its commands. Default: this build. */
  readonly program?: string;
  /** Default: this one. */
  readonly node?: string;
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
    return ['--no-systemd', '--address', this.address, '--isolation', this.#options.isolation ?? 'none'];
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
    const found = SERVICES.map((name) => [name, processOf(serviceDirectory(this.paths, name))?.pid] as const);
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
    while (Object.keys(this.pids()).length > 0) await delay(20);
  }

  #argv(args: readonly string[]): string[] {
    const { prefix = [], program = batonProgram(), node = process.execPath } = this.#options;
    return [...prefix, node, '--no-warnings', program, '--dir', this.dir, ...args];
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

/** The ports of hosts are fixed, so each group has a loopback network of its own. */
export class TestHosts {
  readonly dir: string = mkdtempSync(join(tmpdir(), 'baton-hosts-'));
  readonly all: TestHost[] = [];
  readonly #network = `127.${randomInt(1, 255)}.${randomInt(256)}`;

  add(options: HostOptions = {}): TestHost {
    const number = this.all.length + 1;
    const address = options.address ?? `${this.#network}.${number}`;
    const host = new TestHost(join(this.dir, `host-${number}`), address, options);
    this.all.push(host);
    return host;
  }

  /** A tarball of this build, as `npm pack` writes it. @param change may edit its files */
  async pack(change?: (directory: string) => void): Promise<string> {
    const cwd = mkdtempSync(join(this.dir, 'package-'));
    mkdirSync(join(cwd, 'package'));
    copyOwnFiles(packageRoot(), join(cwd, 'package'));
    change?.(join(cwd, 'package'));
    await create({ cwd, file: `${cwd}.tgz`, gzip: { level: 1 } }, ['package']);
    return `${cwd}.tgz`;
  }

  /** For the report of a failed test. */
  logs(): string {
    const of = (host: TestHost): string[] => [
      `== ${host.address}\n${host.output}`,
      ...SERVICES.map((service) => `== ${host.address} ${service}\n${host.log(service)}`),
    ];
    return this.all.flatMap(of).join('\n');
  }

  async close(): Promise<void> {
    await Promise.all(this.all.map((host) => host.kill()));
    rmSync(this.dir, { recursive: true, force: true, maxRetries: 5 });
  }
}
