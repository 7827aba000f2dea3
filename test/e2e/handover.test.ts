/**
 * With TLS, a data plane reaches the jails of its own host on sockets that the worker hands over (ADR 87).
 */
import { execFileSync } from 'node:child_process';
import { closeSync, mkdirSync, writeFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { readAuthority } from '../../src/hosting/tls/directories.ts';
import { listenAtName } from '../../src/os/descriptor-channel.ts';
import { examineHost } from '../../src/sandbox/jail/checks/host.ts';
import { callInLoops, http, TestCluster, until } from './harness.ts';

const { canIsolate } = await examineHost({ runtime: 'crun' });
const LONG_MS = 60_000;
const NAMES = ['ant', 'bee', 'cat'];

/** Listens on a unix socket. */
const HANDLER = `const life = crypto.randomUUID();
export default async (request) => {
  const body = await request.text();
  if (body === 'exit') process.exit(1);
  return ['cat', life, body].join(' ');
};`;

const CONNECT = `import socket
def connect(name):
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as channel:
        return 'refused' if channel.connect_ex('\\0' + name) else 'connected'
`;

/** Listens on TCP. */
const program = (name: string): string => `${CONNECT}
import http.server, os, socketserver, uuid
life = str(uuid.uuid4())
class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = 'HTTP/1.1'
    def log_message(self, *_): pass
    def do_POST(self):
        body = self.rfile.read(int(self.headers['content-length'])).decode()
        if body == 'exit': os._exit(1)
        text = connect(body) if self.path == '/connect' else ' '.join(['${name}', life, body])
        self.send_response(200)
        self.send_header('content-length', len(text))
        self.end_headers()
        self.wfile.write(text.encode())
socketserver.ThreadingTCPServer(('', int(os.environ['PORT'])), Handler).serve_forever()
`;

describe.runIf(canIsolate)('handed sockets', () => {
  let cluster: TestCluster;
  let agent: Agent;
  const post = (path: string, body: string) =>
    http(`${cluster.view.dataPlanes[0]?.url}/function/${path}`, {
      method: 'POST',
      agent,
      body,
      headers: { 'content-length': `${body.length}` },
      timeoutMs: LONG_MS,
    });

  beforeAll(async () => {
    cluster = new TestCluster();
    await cluster.up('--tls', '--isolation=jail', '--replicas=1', '--data-planes=1', '--workers=1');
    agent = new Agent({ keepAlive: true, ca: readAuthority(join(cluster.dir, 'tls', 'authority')).cert });
    for (const name of ['ant', 'bee']) {
      mkdirSync(join(cluster.dir, name));
      writeFileSync(join(cluster.dir, name, 'server.py'), program(name));
      const ran = await cluster.run(
        'deploy',
        join(cluster.dir, name),
        '--max=1',
        '--',
        'python3',
        'server.py',
      );
      if (ran.code !== 0) throw new Error(ran.stderr);
    }
    writeFileSync(join(cluster.dir, 'cat.js'), HANDLER);
    await cluster.json('deploy', join(cluster.dir, 'cat.js'), '--max=1');
  });
  afterAll(() => cluster.close());

  /** Only the jails have addresses outside of loopback. */
  function isDirect(): boolean {
    const sockets = execFileSync('ss', ['-Htnp', 'not', 'dst', '127.0.0.0/8'], { encoding: 'utf8' });
    return sockets.includes(`pid=${cluster.view.dataPlanes[0]?.pid},`);
  }

  it('lead no request to another function, while sandboxes exit and the worker restarts', async () => {
    const latest = new Map<string, string>();
    const strays: string[] = [];
    let sent = 0;
    const { load } = callInLoops(2 * NAMES.length, 10, async (loop) => {
      const name = NAMES[loop % NAMES.length] ?? '';
      const id = `${++sent}`;
      const response = await post(name, id);
      if (response.headers['x-baton-error'] !== undefined) return response;
      const [responder, life = '', echo] = response.body.split(' ');
      if (responder === name && echo === id) latest.set(name, life);
      else strays.push(`request ${id} to ${name}: ${response.body}`);
      return response;
    });
    onTestFinished(() => load.stop());
    const replaceAll = async (fault: () => Promise<unknown>): Promise<void> => {
      const before = new Map(latest);
      await fault();
      await until(
        'new sandboxes',
        () => NAMES.every((name) => latest.get(name) !== before.get(name)),
        LONG_MS,
      );
      await until('a connection of the data plane to a jail', isDirect, LONG_MS);
    };
    const exit = (): Promise<unknown> => Promise.all(NAMES.map((name) => post(name, 'exit')));
    await until('the first responses', () => latest.size === NAMES.length, LONG_MS);
    await replaceAll(exit);
    await replaceAll(exit);
    await replaceAll(() => {
      cluster.kill(cluster.view.workers[0]?.pid ?? 0);
      return cluster.start('w1');
    });
    await replaceAll(exit);
    expect(strays).toEqual([]);
  });

  it('come over a channel that a jail cannot connect to, even if it knows the name', async () => {
    // A data plane listens in the same way, but only for a round trip.
    const name = `baton-handover-${crypto.randomUUID()}`;
    const listener = listenAtName(name);
    onTestFinished(() => closeSync(listener));
    const onHost = execFileSync('python3', ['-c', `${CONNECT}print(connect('${name}'))`], {
      encoding: 'utf8',
    });
    expect([onHost.trim(), (await post('ant/connect', name)).body]).toEqual(['connected', 'refused']);
  });
});
