import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { eventually } from '../../fixtures/eventually.ts';
import { livePlane } from './live-plane.ts';

it.each(['PUT', 'DELETE'])(
  'a %s without a body does not cross the close of an idle connection',
  async (method) => {
    const used = new Set<Socket>();
    const server = createServer(({ socket }, response) => {
      if (used.has(socket)) socket.destroy();
      else response.end();
      used.add(socket);
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void server.close());
    const plane = await livePlane(`tcp:127.0.0.1:${(server.address() as AddressInfo).port}`);
    onTestFinished(() => plane.stop());
    const url = `http://127.0.0.1:${plane.callerPort}/function/ant`;
    await fetch(url);
    const idleSinceMs = performance.now();
    await eventually('an idle connection', 5_000, () => performance.now() - idleSinceMs > 100);
    expect((await fetch(url, { method })).status).toBe(200);
  },
);
