/** The compiled driver, functions written to disk, and calls to their sandboxes. */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { Agent, request, type IncomingMessage, type RequestOptions } from 'node:http';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type * as JailModule from '../../../src/sandbox/jail/jail-driver.ts';
import type * as ProcessModule from '../../../src/sandbox/process/process-driver.ts';
import type { SandboxSpec } from '../../../src/core/model/function.ts';
import { sandboxId, type SandboxId } from '../../../src/lib/ids.ts';
import { prng } from '../../../src/lib/prng.ts';
import type {
  LogLine,
  SandboxExit,
  SandboxDriver,
  StartedSandbox,
} from '../../../src/ports/sandbox-driver.ts';
import type { Clock } from '../../../src/ports/system.ts';
import type { SecretValue } from '../../../src/core/model/functions/secret.ts';
import { startRequest } from '../../unit/sandbox/fixtures.ts';

export const ROOT: string = fileURLToPath(new URL('../../..', import.meta.url));
const COMPILED = join(ROOT, 'dist/src/sandbox');

async function compiled<T>(path: string): Promise<T> {
  return (await import(pathToFileURL(join(COMPILED, path)).href)) as T;
}

const clock: Clock = {
  now: () => performance.now(),
  wall: () => Date.now(),
  after(delayMs, run) {
    const timer = setTimeout(run, delayMs);
    return { cancel: () => clearTimeout(timer) };
  },
  soon: (run) => void setImmediate(run),
};

export interface Bench {
  readonly driver: SandboxDriver;
  readonly directory: string;
  readonly exits: readonly SandboxExit[];
  readonly logs: readonly LogLine[];
  /** Writes the files of a function and starts a sandbox of it; ids never repeat. */
  start(
    files: Readonly<Record<string, string>>,
    spec?: Partial<SandboxSpec>,
    secrets?: readonly SecretValue[],
  ): Promise<Started>;
  /** The same, for what goes on meanwhile. */
  begin(
    files: Readonly<Record<string, string>>,
    spec?: Partial<SandboxSpec>,
    secrets?: readonly SecretValue[],
  ): Beginning;
  /** Resumes a paused sandbox under a new id. */
  resume(paused: SandboxId, spec?: Partial<SandboxSpec>): Promise<Started>;
  exitsOf(sandbox: SandboxId): readonly SandboxExit[];
  textOf(sandbox: SandboxId): readonly string[];
  remove(): Promise<void>;
}

export interface Started extends StartedSandbox {
  readonly id: SandboxId;
}

export interface Beginning {
  readonly id: SandboxId;
  readonly started: Promise<Started>;
}

export interface BenchOptions {
  readonly directory?: string;
  readonly stemCells?: number;
  readonly hasReserve?: boolean;
  readonly ports: { readonly from: number; readonly to: number };
  readonly startTimeoutMs?: number;
  /** Each start is a trial. */
  readonly isTrial?: boolean;
  /** Each function has a concurrency limit. */
  readonly isLimited?: boolean;
  readonly host?: string;
  readonly listenHost?: string;
  /** Undefined: plain processes. */
  readonly jail?: { readonly runtime: string };
}

export async function makeBench(options: BenchOptions): Promise<Bench> {
  const directory = options.directory ?? mkdtempSync(join(tmpdir(), 'baton-test-'));
  const driverOptions = {
    directory: join(directory, 'worker'),
    stemCells: options.stemCells ?? 1,
    hasReserve: options.hasReserve,
    ports: options.ports,
    host: options.host,
    listenHost: options.listenHost,
    clock,
    random: prng(directory),
    ...(options.startTimeoutMs === undefined ? {} : { startTimeoutMs: options.startTimeoutMs }),
  };
  const runtime = options.jail?.runtime;
  const driver =
    runtime === undefined
      ? (await compiled<typeof ProcessModule>('process/process-driver.js')).processDriver(driverOptions)
      : (await compiled<typeof JailModule>('jail/jail-driver.js')).jailDriver({ ...driverOptions, runtime });
  const exits: SandboxExit[] = [];
  const logs: LogLine[] = [];
  driver.onExit((exit) => exits.push(exit));
  driver.onLog((line) => logs.push(line));
  let count = 0;
  // The driver finds processes by this id, also those of other tests.
  const prefix = randomBytes(3).toString('hex');
  const nextId = (): SandboxId => sandboxId(`s${prefix}-${++count}`);
  /** Clones of the same files have one artifact, and so one template. */
  const shared = new Map<object, string>();
  const begin: Bench['begin'] = (files, spec, secrets) => {
    const id = nextId();
    const known = spec?.clone === true ? shared.get(files) : undefined;
    const artifact = known ?? join(directory, 'artifacts', id);
    if (spec?.clone === true) shared.set(files, artifact);
    mkdirSync(artifact, { recursive: true });
    for (const [name, text] of Object.entries(known === undefined ? files : {})) {
      mkdirSync(dirname(join(artifact, name)), { recursive: true });
      writeFileSync(join(artifact, name), text);
    }
    const { isLimited = false } = options;
    const started = driver
      .start({
        ...startRequest(id, spec, artifact),
        isLimited,
        secrets,
        ...(options.isTrial && { trial: true }),
      })
      .then((answer) => ({ ...answer, id }));
    return { id, started };
  };
  return {
    driver,
    directory,
    exits,
    logs,
    begin,
    start: (files, spec, secrets) => begin(files, spec, secrets).started,
    async resume(paused, spec) {
      const id = nextId();
      return { ...(await driver.resume(paused, startRequest(id, spec))), id };
    },
    exitsOf: (sandbox) => exits.filter((exit) => exit.sandbox === sandbox),
    textOf: (sandbox) => logs.filter((line) => line.sandbox === sandbox).map(({ text }) => text),
    async remove() {
      await driver.close();
      rmSync(directory, { recursive: true, force: true });
    },
  };
}

export const program = (...command: string[]): Partial<SandboxSpec> => ({ runtime: 'program', command });

export interface Answer {
  readonly status: number;
  readonly headers: IncomingMessage['headers'];
  readonly body: string;
}

/**
 * On a connection that stays open, as a data plane's does: node's client ends each request with an empty
 * write, which fails once the other side has closed.
 */
export function open(address: string, options: RequestOptions = {}, body?: string): Promise<IncomingMessage> {
  const agent = new Agent({ keepAlive: true });
  return new Promise((resolve, reject) => {
    request({ agent, ...target(address), ...options }, resolve)
      .once('socket', (socket) => socket.on('error', () => undefined))
      .once('error', reject)
      .end(body);
  });
}

function target(address: string): RequestOptions {
  if (address.startsWith('unix:')) return { socketPath: address.slice('unix:'.length) };
  const { hostname, port } = new URL(address.replace('tcp:', 'http://'));
  return { host: hostname.replace(/[[\]]/g, ''), port };
}

export async function call(address: string, options?: RequestOptions, body?: string): Promise<Answer> {
  const answer = await open(address, options, body);
  const chunks: Buffer[] = [];
  for await (const chunk of answer) chunks.push(chunk as Buffer);
  return { status: answer.statusCode ?? 0, headers: answer.headers, body: Buffer.concat(chunks).toString() };
}

/** Closes its connection afterwards, as a data plane does when the sandbox is withdrawn. */
export async function callOnce(address: string, path = '/'): Promise<Answer> {
  const agent = new Agent({ keepAlive: true });
  try {
    return await call(address, { agent, path });
  } finally {
    agent.destroy();
  }
}

/** A process that has ended and that nobody has asked about yet is as dead as one that is gone. */
export function isAlive(pid: number): boolean {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    return stat.slice(stat.lastIndexOf(')') + 2, stat.lastIndexOf(')') + 3) !== 'Z';
  } catch {
    return false;
  }
}

/** A program: listens on $PORT, answers with its environment, and logs as it was told to by its source. */
export function nodeProgram(before = '', after = ''): Record<string, string> {
  return {
    'program.mjs': `
import { createServer } from 'node:http';
import { spawn } from 'node:child_process';
${before}
createServer((request, response) => response.end(JSON.stringify(process.env)))
  .listen(Number(process.env.PORT), process.env.HOST);
${after}
`,
  };
}

export const RUN_NODE_PROGRAM: Partial<SandboxSpec> = program(process.execPath, 'program.mjs');

/** A child in a session of its own, with a child of its own; prints both pids in one line. */
export const RUNAWAY = `
const runaway = spawn('/bin/sh', ['-c', 'sleep 600 & echo $$ $!; wait'], {
  detached: true, stdio: ['ignore', 'pipe', 'ignore'],
});
runaway.stdout.once('data', (pids) => console.log('runaways', String(pids).trim()));
runaway.unref();
`;

/** What {@link RUNAWAY} printed. */
export function runaways(lines: readonly string[]): number[] {
  const line = lines.find((text) => text.startsWith('runaways '));
  return line === undefined ? [] : line.split(' ').slice(1).map(Number);
}

export function hasPython(): boolean {
  try {
    execFileSync('python3', ['--version'], { stdio: 'ignore' });
    return true;
  } catch {
    return false;
  }
}
