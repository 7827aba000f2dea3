/** Uploads over a link with a round trip of 50 ms and no limit on its rate. */
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { request, type IncomingMessage } from 'node:http';
import { connect as connectHttp2 } from 'node:http2';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, expect, it } from 'vitest';
import { TestCluster } from './harness.ts';

const ONE_WAY_MS = 25;
const BODY = Buffer.alloc(8 << 20);
const COUNT = `export default async ({ body }) => {
  let bytes = 0;
  for await (const part of body) bytes += part.length;
  return String(bytes);
};`;

const cluster = new TestCluster();
const scratch = mkdtempSync(join(tmpdir(), 'baton-distant-'));
afterAll(async () => {
  await cluster.close();
  rmSync(scratch, { recursive: true, force: true });
});

function relay(from: Socket, to: Socket): void {
  from.on('data', (bytes) => setTimeout(() => to.write(bytes), ONE_WAY_MS));
  from.on('error', () => undefined).on('close', () => to.destroy());
}

/** The fastest of several uploads, so that neither the connection's setup nor other load counts. */
async function bestMs(upload: () => Promise<string>): Promise<number> {
  let best = Number.POSITIVE_INFINITY;
  for (let i = 0; i < 15; i++) {
    const beganMs = performance.now();
    expect(await upload()).toBe(String(BODY.length));
    best = Math.min(best, performance.now() - beganMs);
  }
  return best;
}

it('8 MiB take at most 1.5 times as long over HTTP/2 as over HTTP/1.1', async () => {
  await cluster.up('--replicas', '1', '--data-planes', '1', '--workers', '1');
  writeFileSync(join(scratch, 'count.js'), COUNT);
  const { urls } = await cluster.json<{ urls: string[] }>('deploy', join(scratch, 'count.js'));
  const { port, pathname } = new URL(urls[0] ?? '');
  const link = createServer({ noDelay: true }, (near) => {
    const far = connect({ host: '127.0.0.1', port: Number(port), noDelay: true });
    relay(near, far);
    relay(far, near);
  });
  await once(link.listen(0, '127.0.0.1').unref(), 'listening');
  const origin = `http://127.0.0.1:${(link.address() as AddressInfo).port}`;

  const http1Ms = await bestMs(async () => {
    const [response] = await once(request(origin + pathname, { method: 'POST' }).end(BODY), 'response');
    return text(response as IncomingMessage);
  });
  const session = connectHttp2(origin);
  const http2Ms = await bestMs(() =>
    text(session.request({ ':method': 'POST', ':path': pathname }).end(BODY)),
  );
  session.close();
  expect(http2Ms).toBeLessThan(1.5 * http1Ms);
});
