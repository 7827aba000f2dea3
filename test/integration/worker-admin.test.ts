/** A worker's admin listener, on a port that is taken. */
import { once } from 'node:events';
import { createServer } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../src/hosting/ports.ts';
import { listenAdmin } from '../../src/bin/processes/worker-admin.ts';
import type { ProcessFacts } from '../../src/core/model/messages/process-info.ts';

it('names the program that has its port', async () => {
  const host = '127.0.0.1';
  const [port = 0] = await freePorts(host, 1);
  const other = createServer().listen(port, host);
  onTestFinished(() => void other.close());
  await once(other, 'listening');

  const owner = process.platform === 'linux' ? `.+ \\(pid ${process.pid}\\)` : 'another program';
  await expect(listenAdmin({ host, port }, [], {} as ProcessFacts)).rejects.toThrow(
    new RegExp(`^cannot listen on ${host}:${port}, which is in use by ${owner}`),
  );
});
