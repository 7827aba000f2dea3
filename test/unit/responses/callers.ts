/** The real clients and proxies that call the application, directly and through baton. */
import { execFile, spawn } from 'node:child_process';
import { setMaxListeners } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { holder, testAuthority } from '../../fixtures/certificates.ts';
import { eventually } from '../../fixtures/eventually.ts';
import { installedPackages } from '../../fixtures/python-servers.ts';
import { curlClient, nodeClient, programClient, type Client } from './clients.ts';
import type { Caller } from './comparison.ts';
import { valueOf } from './scenarios.ts';
import { openStage, type Stage } from './stage.ts';

const PROGRAMS = fileURLToPath(new URL('programs', import.meta.url));

interface Place {
  readonly stage: Stage;
  readonly directory: string;
  /** The file of the authority's certificate. */
  readonly ca: string;
  /** Stops the programs. */
  readonly signal: AbortSignal;
}

type Starter = (place: Place) => Promise<Omit<Caller, 'name'>> | Omit<Caller, 'name'>;

const curl =
  (version: string): Starter =>
  ({ ca }) => ({ client: curlClient([version, '--cacert', ca]) });

/** `needs`: the program that must be installed. Over TLS, Go and `curl --http2` use HTTP/2 with baton. */
export const CALLERS: Readonly<Record<string, { readonly needs: string; readonly start: Starter }>> = {
  Node: {
    needs: 'node',
    start: ({ ca }) => ({ client: nodeClient({ ca: readFileSync(ca) }), readsTrailers: true }),
  },
  'curl --http1.0': { needs: 'curl', start: curl('--http1.0') },
  'curl --http2': { needs: 'curl', start: curl('--http2') },
  Go: {
    needs: 'go',
    start: async (place) => ({
      client: programClient([await goProgram(place)], { SSL_CERT_FILE: place.ca }, place.signal),
      readsTrailers: true,
    }),
  },
  Python: {
    needs: 'python3',
    start({ ca, signal }) {
      const env = { PYTHONPATH: installedPackages(join(PROGRAMS, 'requirements.txt')), SSL_CERT_FILE: ca };
      return { client: programClient(['python3', join(PROGRAMS, 'client.py')], env, signal) };
    },
  },
  'nginx with a cache': { needs: 'nginx', start: (place) => nginx(place, '') },
  'nginx with a cache and HTTP/1.1': {
    needs: 'nginx',
    start: (place) => nginx(place, 'proxy_http_version 1.1;'),
  },
  'Go proxy': { needs: 'go', start: goProxy },
};

export interface Callers {
  readonly stage: Stage;
  start(name: string): Promise<Caller>;
  close(): Promise<void>;
}

export async function openCallers(): Promise<Callers> {
  const directory = mkdtempSync(join(tmpdir(), 'baton-responses-'));
  const files = await (await testAuthority(directory)).files(holder('site', 'data-plane'));
  const stage = await openStage(files);
  const programs = new AbortController();
  setMaxListeners(0, programs.signal);
  const place = { stage, directory, ca: files.ca, signal: programs.signal };
  return {
    stage,
    async start(name) {
      const caller = await CALLERS[name]?.start(place);
      if (caller === undefined) throw new Error(`there is no caller ${name}`);
      return { name, ...caller };
    },
    async close() {
      programs.abort();
      await stage.close();
      rmSync(directory, { recursive: true, maxRetries: 5 });
    },
  };
}

async function goProgram({ directory }: Place): Promise<string> {
  const program = join(directory, 'go-program');
  if (!existsSync(program))
    await promisify(execFile)('go', ['build', '-o', program, join(PROGRAMS, 'main.go')]);
  return program;
}

async function goProxy(place: Place): Promise<Omit<Caller, 'name'>> {
  const program = await goProgram(place);
  const client = await behindProxy(place, (socket, origin) => [program, socket, origin]);
  return {
    client,
    // It flushes only responses without a length.
    buffers: ({ framing }) => framing === 'length',
    decodesGzip: true,
    // Depending on the time of its first flush, it adds a missing type or length, and loses the head of a
    // response that breaks off.
    ignoreOwn(seen, { headers, framing }) {
      if (framing !== 'length') seen.headers.delete('content-length');
      if (valueOf(headers, 'content-type') === undefined) seen.headers.delete('content-type');
      if (!seen.isComplete) Object.assign(seen, { status: 0, headers: new Map() });
    },
  };
}

async function nginx(place: Place, directives: string): Promise<Omit<Caller, 'name'>> {
  const client = await behindProxy(place, (socket, origin, home) => {
    const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
      (use) => `${use}_temp_path ${use};`,
    );
    writeFileSync(
      join(home, 'nginx.conf'),
      `daemon off; master_process off; user ${userInfo().username}; pid nginx.pid; events {}
      http {
        access_log off; ${temporary.join(' ')} proxy_cache_path cache keys_zone=pages:1m;
        server { listen unix:${socket}; location / { proxy_pass ${origin}; proxy_cache pages; ${directives} } }
      }`,
    );
    return ['nginx', '-p', home, '-c', 'nginx.conf', '-e', 'errors.log'];
  });
  return {
    client,
    buffers: () => true,
    hasCache: true,
    // It offers ranges of the responses that it stores, if it knows their length.
    ignoreOwn: ({ headers }) => headers.delete('accept-ranges'),
  };
}

/**
 * Starts one proxy for each origin of the stage.
 * @returns Node's client, which sends each request through the proxy of its origin
 */
async function behindProxy(
  { stage, directory, ca, signal }: Place,
  commandOf: (socket: string, origin: string, home: string) => readonly string[],
): Promise<Client> {
  const sockets = new Map<string, string>();
  for (const origin of [stage.plain, stage.tls].flatMap(({ direct, baton }) => [direct, baton])) {
    const home = mkdtempSync(join(directory, 'proxy-'));
    const socket = join(home, 'socket');
    const [program = '', ...args] = commandOf(socket, origin, home);
    const proxy = spawn(program, args, {
      env: { PATH: process.env['PATH'], SSL_CERT_FILE: ca },
      stdio: 'ignore',
    });
    signal.addEventListener('abort', () => proxy.kill());
    await eventually(`the socket of ${program}`, 30_000, () => existsSync(socket));
    sockets.set(origin, socket);
  }
  return (fetch, receiver) => {
    const { origin, pathname } = new URL(fetch.url);
    return nodeClient({ socketPath: sockets.get(origin) })(
      { ...fetch, url: `http://localhost${pathname}` },
      receiver,
    );
  };
}
