/** The agent's keeper and the data planes' side of it, with real sockets. */
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { PortKeeper } from '../../src/hosting/host/agent/port-keeper.ts';
import { isPortFree } from '../../src/os/ports.ts';
import { limits } from '../../src/lib/limits.ts';
import { AgentPorts } from '../../src/os/agent-ports.ts';
import { SocketFront } from '../../src/proxy/server/front.ts';
import { until } from '../e2e/harness.ts';

/** Each test has its own loopback address. */
const PORT = 7_490;
let host: string;
let path: string;
/** The keeper's running timers for closing the ports. */
let deadlines: Set<() => void>;

beforeEach(() => {
  const directory = mkdtempSync(join(tmpdir(), 'baton-ports-'));
  host = `127.${randomInt(1, 255)}.${randomInt(256)}.1`;
  path = join(directory, 'ports.sock');
  deadlines = new Set();
  return () => rmSync(directory, { recursive: true });
});

function startAgent(): PortKeeper {
  const after = (ms: number, run: () => void): { cancel(): void } => {
    if (ms === limits.agentPortsMs) deadlines.add(run);
    return { cancel: () => void deadlines.delete(run) };
  };
  const keeper = new PortKeeper({ path, gid: undefined, clock: { after }, onGivenUp: () => undefined });
  onTestFinished(() => keeper.close());
  return keeper;
}

/** It responds with its name. */
async function start(
  name: string,
  { port = PORT, isUp = true } = {},
): Promise<{ kept: AgentPorts; exit: () => void }> {
  const kept = new AgentPorts(path, () => true);
  const server = createServer((socket) => socket.end(name));
  const exit = (): void => {
    server.close();
    kept.close();
  };
  onTestFinished(exit);
  await kept.listen(server, { host, port, backlog: 16 });
  if (isUp) kept.announceUp();
  return { kept, exit };
}

const untilWaiting = (): Promise<unknown> => until('the wait for a successor', () => deadlines.size === 1);
const untilClosed = (): Promise<unknown> => until('a closed port', () => isPortFree(host, PORT));

describe.runIf(process.platform === 'linux')('a kept port', () => {
  it('holds a connection from between two data planes for the second', async () => {
    startAgent();
    (await start('first')).exit();
    await untilWaiting();
    const caller = connect(PORT, host);
    await once(caller, 'connect');
    await start('second');
    expect(await text(caller)).toBe('second');
  });

  it('is shared, with one secret, by data planes that start together', async () => {
    startAgent();
    const [first, second] = await Promise.all([start('first'), start('second')]);
    expect(first.kept.secret).toHaveLength(64);
    expect(second.kept.secret).toBe(first.kept.secret);
    first.exit();
    expect(await text(connect(PORT, host))).toBe('second');
  });

  it('passes to the next agent', async () => {
    const agent = startAgent();
    const { kept, exit } = await start('first');
    const { secret } = kept;
    agent.close();
    startAgent();
    await until('the next agent', () => kept.secret !== secret);
    exit();
    await untilWaiting();
    expect(await isPortFree(host, PORT)).toBe(false);
  });

  it('closes at its deadline, however many starts fail', async () => {
    startAgent();
    (await start('first')).exit();
    await untilWaiting();
    const [deadline] = deadlines;
    (await start('failing', { isUp: false })).exit();
    deadline?.();
    await untilClosed();
    (await start('failing', { isUp: false })).exit();
    await untilClosed();
    expect(deadlines.size).toBe(0);
  });

  it('closes once a data plane is up that does not use it', async () => {
    startAgent();
    (await start('first')).exit();
    await untilWaiting();
    await start('second', { port: PORT + 1 });
    await untilClosed();
    expect(deadlines.size).toBe(0);
  });

  it('is given back a caller by a busy data plane', async () => {
    const shared = new AgentPorts(path, () => true);
    const front = new SocketFront({ shared });
    onTestFinished(() => front.close(0).finally(() => shared.close()));
    await front.listen({ host, port: PORT }, (request) => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
      request.respond(204, [], undefined);
    });
    const caller = connect(PORT, host);
    let response = 'keep-alive';
    while (response.includes('keep-alive')) {
      caller.write('GET / HTTP/1.1\r\nhost: a\r\n\r\n');
      response = String(await once(caller, 'data'));
    }
    expect(response).toMatch(/^HTTP\/1.1 204[^]*connection: close/);
  });

  it('serves without an agent', async () => {
    await start('alone');
    expect(await text(connect(PORT, host))).toBe('alone');
  });
});
