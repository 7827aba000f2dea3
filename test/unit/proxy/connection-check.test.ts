/** A data plane's test of its connections, against real listeners. */
import { expect, it, onTestFinished } from 'vitest';
import type { ConnectionCheck } from '../../../src/core/model/messages/condition.ts';
import { SocketUpstream, type UpstreamOptions } from '../../../src/proxy/client/upstream.ts';
import { liveEntry } from './live-entry.ts';

function errorOf(target: ConnectionCheck, options: Partial<UpstreamOptions>): Promise<string | undefined> {
  const upstream = new SocketUpstream(options);
  onTestFinished(() => upstream.close());
  return new Promise((resolve) => upstream.probe(target, ({ error }) => resolve(error)));
}

it('passes for a listener that accepts the certificate, and names the reason otherwise', async () => {
  const [{ entry, identity }, other] = await Promise.all([liveEntry(), liveEntry()]);
  await other.entry.close();
  const place = `127.0.0.1:${entry.port}`;
  const check = (target: ConnectionCheck) => errorOf(target, { identity });
  const worker = { kind: 'worker', id: 'w1', address: `tls:${place}` } as const;
  const peer = { kind: 'peer', id: 'dp2', address: `tcp:${place}` } as const;
  expect(await check(worker)).toBeUndefined();
  expect(await errorOf(worker, { identity: other.identity })).toMatch(/certificate/);
  await entry.close();
  expect(await check(worker)).toContain('ECONNREFUSED');
  expect(await check(peer)).toContain('ECONNREFUSED');
  // Without TLS, no sandbox may listen on that port of the range.
  expect(await check({ ...worker, address: `tcp:${place}` })).toBeUndefined();
});
