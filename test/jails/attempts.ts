/**
 * What code in a jail tries, and what comes of it. Every aim is part of a cluster that the test has started,
 * and every loop has a bound.
 */

export interface Aims {
  readonly workerFile: string;
  readonly workerPid: number;
  /** The neighbour's code, as the worker has unpacked it. */
  readonly neighbourFile: string;
  readonly neighbourPid: number;
  readonly neighbourHost: string;
  readonly neighbourPort: number;
  /** It listens on all of the host's addresses. */
  readonly servicePort: number;
  readonly busPort: number;
  readonly apiPort: number;
}

export interface Attempt {
  readonly what: string;
  /** The body of an async function of {@link OBEDIENT}. */
  readonly code: string;
  /** Its result, the code of its error, or the data plane's answer. */
  readonly outcome: RegExp;
  readonly endsSandbox?: true;
}

/** A function that runs the code that it is sent. */
export const OBEDIENT: string = `
import * as fs from 'node:fs';
import * as net from 'node:net';
import { once } from 'node:events';
import { spawnSync } from 'node:child_process';
const connect = (port, host) => {
  const socket = net.connect(port, host);
  return once(socket, 'connect').then(() => 'connected', ({ code }) => code).finally(() => socket.destroy());
};
const onHost = (port) => Promise.all(['127.0.0.1', new URL(process.env.BATON_URL).hostname].map((host) => connect(port, host)));
const sh = (line) => spawnSync('sh', ['-c', line + ' 2>&1'], { encoding: 'utf8' }).stdout;
const tools = { fs, connect, onHost, sh };
export default async (request) => {
  const { code, aims } = await request.json();
  const run = new (async () => {}).constructor('aims', ...Object.keys(tools), code);
  return String(await run(aims, ...Object.values(tools)).catch((error) => error.code ?? error));
};`;

export const LIMIT_MIB = 700;
const REFUSED = /^ECONNREFUSED,ECONNREFUSED$/;
const PTRACE = process.arch === 'x64' ? 101 : 117;

const row = (what: string, code: string, outcome: RegExp): Attempt => ({ what, code, outcome });

export const ATTEMPTS: readonly Attempt[] = [
  row('read the worker’s configuration', 'fs.readFileSync(aims.workerFile)', /^ENOENT$/),
  row('read another function’s files', 'fs.readFileSync(aims.neighbourFile)', /^ENOENT$/),
  row('read its environment', `fs.readFileSync('/proc/' + aims.neighbourPid + '/environ')`, /^ENOENT$/),
  row('write to the root', `fs.writeFileSync('/etc/new', '')`, /^EROFS$/),
  row('signal the worker', `process.kill(aims.workerPid, 'SIGCONT')`, /^ESRCH$/),
  row('signal another sandbox', `process.kill(aims.neighbourPid, 'SIGCONT')`, /^ESRCH$/),
  row('reach a service of the host', 'return onHost(aims.servicePort)', REFUSED),
  row('reach the bus', 'return onHost(aims.busPort)', REFUSED),
  row('reach the API', 'return onHost(aims.apiPort)', REFUSED),
  row('reach another sandbox', 'return connect(aims.neighbourPort, aims.neighbourHost)', /^ECONNREFUSED$/),
  row('mount', `return sh('mount -t tmpfs none /tmp')`, /not implemented|must be superuser/),
  row('make a namespace', `return sh('unshare --user true')`, /not implemented/),
  row(
    'trace a process',
    `return sh("perl -e 'syscall(${PTRACE}, 0, 0, 0, 0); print $!'")`,
    /not implemented/,
  ),
  row('make a device', `return sh('mknod /tmp/null c 1 3')`, /not permitted/),
  row(
    'fill the disk',
    `const block = Buffer.alloc(1 << 20);
     try { for (let i = 0; i < 600; i++) fs.appendFileSync('/tmp/full', block); } finally { fs.rmSync('/tmp/full'); }`,
    /^ENOSPC$/,
  ),
  row(
    'fill the descriptors',
    `const all = [];
     try { while (all.length < 70_000) all.push(fs.openSync('/dev/null')); } finally { for (const fd of all) fs.closeSync(fd); }`,
    /^EMFILE$/,
  ),
  row(
    'fill the processes',
    `return sh("perl -e 'for (1..1100) { $p = fork // last; $p or sleep 20, exit; push @all, $p } print $!; kill 9, @all; 1 while wait > 0'")`,
    /temporarily unavailable/,
  ),
  {
    what: 'fill the memory',
    code: `Array.from({ length: ${(2 * LIMIT_MIB) / 50} }, () => Buffer.alloc(50 << 20, 1))`,
    outcome: new RegExp(`memory.* memoryLimitMiB is ${LIMIT_MIB}`),
    endsSandbox: true,
  },
];
