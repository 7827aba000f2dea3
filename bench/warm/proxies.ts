/**
 * The proxies that baton is compared with: each in front of the same upstream, with one thread, as a data
 * plane has.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePorts } from '../../src/hosting/ports.ts';
import { acceptsConnections } from '../../src/hosting/local/readiness.ts';
import { POLL_MS } from '../../cluster/testbed/testbed.ts';
import { systemClock } from '../../src/os/clock.ts';
import { BatonError } from '../../src/lib/errors.ts';
import { Obstacle, until } from '../../src/lib/waiting.ts';
import type { Bench } from '../lib/program.ts';

export interface Target {
  readonly name: string;
  /** `host:port`. */
  readonly address: string;
  /** Of the process that does the work; undefined: nothing is in between. */
  readonly pid: number | undefined;
}

const START_WAIT_MS = 10_000;

const nginxConfig = (directory: string, port: number, upstream: string): string => `daemon off;
master_process off;
error_log stderr;
pid ${directory}/pid;
events { worker_connections 4096; }
http {
  access_log off;
  keepalive_requests 1000000000;
  client_body_temp_path ${directory}/body;
  proxy_temp_path ${directory}/proxy;
  fastcgi_temp_path ${directory}/fastcgi;
  uwsgi_temp_path ${directory}/uwsgi;
  scgi_temp_path ${directory}/scgi;
  upstream sandbox { server ${upstream}; keepalive 512; keepalive_requests 1000000000; }
  server {
    listen 127.0.0.1:${port} backlog=4096;
    location / {
      proxy_pass http://sandbox;
      proxy_http_version 1.1;
      proxy_set_header Connection "";
    }
  }
}
`;

const haproxyConfig = (port: number, upstream: string): string => `global
  nbthread 1
  maxconn 4096
defaults
  mode http
  timeout connect 5s
  timeout client 60s
  timeout server 60s
frontend callers
  bind 127.0.0.1:${port} backlog 4096
  default_backend sandbox
backend sandbox
  http-reuse always
  server one ${upstream}
`;

type Proxy = Target & { readonly pid: number };

export async function startProxies(bench: Bench, upstream: string): Promise<Target[]> {
  const plain = fileURLToPath(new URL('plain-proxy.js', import.meta.url));
  return [
    { name: 'direct', address: upstream, pid: undefined },
    await startNginx(bench, 'nginx', upstream),
    await startProxy(bench, 'haproxy', (port, config) => {
      writeFileSync(config, haproxyConfig(port, upstream));
      return ['haproxy', '-db', '-f', config];
    }),
    // It rests during the turns of the others, and must keep its optimized code as a data plane does.
    await startProxy(bench, 'node:http', (port) => [
      process.execPath,
      '--no-memory-reducer',
      plain,
      `${port}`,
      upstream,
    ]),
  ];
}

export function startNginx(bench: Bench, name: string, upstream: string): Promise<Proxy> {
  return startProxy(bench, name, (port, config) => {
    writeFileSync(config, nginxConfig(dirname(config), port, upstream));
    return ['nginx', '-p', dirname(config), '-e', 'stderr', '-c', config];
  });
}

async function startProxy(
  bench: Bench,
  name: string,
  commandOf: (port: number, config: string) => readonly [string, ...string[]],
): Promise<Proxy> {
  const [port = 0] = await freePorts('127.0.0.1', 1);
  const directory = join(bench.directory, name.replace(':', '-'));
  mkdirSync(directory);
  const [program, ...args] = commandOf(port, join(directory, 'config'));
  return { name, address: `127.0.0.1:${port}`, pid: await startServer(bench, program, args, port) };
}

/** @returns its pid, once it listens */
export async function startServer(
  bench: Bench,
  program: string,
  args: readonly string[],
  port: number,
): Promise<number> {
  const child = spawn(program, args, { stdio: ['ignore', 'ignore', 'pipe'] });
  let said = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => (said = (said + text).slice(-500)));
  const ended = once(child, 'exit').catch((error: Error) => (said = error.message));
  bench.atEnd(async () => {
    child.kill('SIGKILL');
    await ended;
  });
  const listens = async (): Promise<true | Obstacle> => {
    if (child.exitCode !== null || child.pid === undefined)
      throw new BatonError('unavailable', `${program} exited: ${said.trim()}`);
    return (await acceptsConnections('127.0.0.1', port)) || new Obstacle(said.trim());
  };
  await until(systemClock, listens, {
    what: `${program} listens`,
    everyMs: POLL_MS,
    timeoutMs: START_WAIT_MS,
  });
  return child.pid ?? 0;
}
