/** JetStream on real servers that come and go, under a load of writes. */
import { X509Certificate } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { certify, newAuthority, type Holder, type Issued } from '../../src/tls/authority.ts';
import type { TlsFiles } from '../../src/tls/files.ts';
import { until } from '../e2e/harness.ts';
import { holder } from '../fixtures/certificates.ts';
import { BusLoad, ElasticServers, PATIENCE_MS, QueueLoad } from './elastic-servers.ts';

vi.setConfig({ testTimeout: 600_000 });

let nats: ElasticServers;
beforeEach(async () => void (nats = await ElasticServers.create()));
afterEach(() => nats.close());

async function firstServerUnderLoad(replicas?: number): Promise<QueueLoad> {
  await nats.start(1);
  const load = new QueueLoad(nats.store(replicas));
  onTestFinished(() => load.stop());
  await load.proceeds();
  return load;
}

/** The servers that have a copy, and the acknowledged records that are lost, once writes succeed. */
async function queueOf(load: QueueLoad): Promise<{ holders: string[]; lost: string[] }> {
  await load.proceeds();
  return { holders: await nats.holders(), lost: await load.lost() };
}

/** JetStream places each consumer on a random server of the stream. */
async function addConsumers(): Promise<void> {
  const store = nats.store();
  const follow = () =>
    new Promise<void>((resolve) => {
      store.follow('none.>', 0, { onRecord: () => undefined, onCaughtUp: resolve, onError: () => resolve() });
    });
  await Promise.all(Array.from({ length: 12 }, follow));
}

const wholeOn = (...servers: number[]) => ({ holders: servers.map((n) => `n${n}`), lost: [] });

it('grows from 1 to 5 servers, shrinks to another one, restarts and grows again', async () => {
  const load = await firstServerUnderLoad();
  for (const n of [2, 3, 4, 5]) {
    await nats.join(n);
    expect(await queueOf(load)).toEqual(wholeOn(...nats.servers.keys()));
  }
  for (const n of [1, 5, 2, 3]) {
    await addConsumers();
    await nats.remove(n);
    expect(await queueOf(load)).toEqual(wholeOn(...nats.servers.keys()));
  }
  await nats.kill(4);
  await nats.start(4);
  expect(await queueOf(load)).toEqual(wholeOn(4));
  await nats.join(6);
  expect(await queueOf(load)).toEqual(wholeOn(4, 6));
});

it('replaces a dead server under a new name, also if the others have restarted since', async () => {
  const load = await firstServerUnderLoad();
  await nats.join(2);
  await nats.join(3);
  await addConsumers();
  await nats.kill(1);
  const leader = nats.leader();
  const lagging = async () => (await leader.lagging(['n1', 'n2', 'n3'])).join() === 'n1';
  await until('only n1 lags', lagging, PATIENCE_MS);
  await nats.remove(1);
  await nats.join(4);
  expect(await queueOf(load)).toEqual(wholeOn(2, 3, 4));

  await addConsumers();
  await Promise.all([2, 3, 4].map((n) => nats.kill(n)));
  await Promise.all([3, 4].map((n) => nats.start(n)));
  await nats.join(5);
  await nats.remove(2);
  expect(await queueOf(load)).toEqual(wholeOn(3, 4, 5));
});

it('continues alone when the second of two servers dies and is removed', async () => {
  const load = await firstServerUnderLoad();
  await nats.join(2);
  await addConsumers();
  await nats.kill(2);
  await nats.remove(2);
  expect(await queueOf(load)).toEqual(wholeOn(1));
  await nats.kill(1);
  await nats.start(1);
  expect(await queueOf(load)).toEqual(wholeOn(1));
});

it('removes the dead second server also after a restart of the first', async () => {
  const load = await firstServerUnderLoad();
  await nats.join(2);
  await Promise.all([nats.kill(1), nats.kill(2)]);
  await nats.start(1);
  await nats.remove(2);
  expect(await queueOf(load)).toEqual(wholeOn(1));
});

it('the survivor of three servers continues with its copy once the others are given up, also after its restart', async () => {
  const load = await firstServerUnderLoad();
  await nats.join(2);
  await nats.join(3);
  await addConsumers();
  // From then on, every acknowledged write is on the survivor.
  await nats.kill(3);
  await load.proceeds();
  await Promise.all([nats.kill(1), nats.kill(2)]);
  await nats.start(1);
  nats.list([1]);
  await nats.settle([1, 2, 3], undefined, [2, 3]);
  expect(await queueOf(load)).toEqual(wholeOn(1));
});

it('the queue starts empty once the server with its only copy is given up', async () => {
  const load = await firstServerUnderLoad(1);
  await nats.join(2, 1);
  await nats.join(3, 1);
  await nats.kill(1);
  nats.list([2, 3]);
  await nats.settle([2, 3], 1, [1]);
  await load.proceeds();
  expect(await nats.holders()).toEqual([expect.stringMatching(/^n[23]$/)]);
});

it('new servers that reach only each other form no group of their own', async () => {
  const load = await firstServerUnderLoad();
  await nats.configure(2);
  await nats.start(2);
  await nats.configure(3);
  await nats.reload(2);
  await nats.start(3);
  await expect(
    until('a leader', () => [2, 3].some((n) => nats.server(n).log.includes('metadata leader')), 20_000),
  ).rejects.toThrow('timed out after');
  await nats.reload(1);
  await nats.settle([1, 2, 3]);
  expect(await queueOf(load)).toEqual(wholeOn(1, 2, 3));
});

it('a server that has lost its store copies the stream again', async () => {
  const load = await firstServerUnderLoad();
  await nats.join(2);
  await nats.kill(1);
  rmSync(nats.conf(1).storeDir, { recursive: true });
  await nats.start(1);
  expect(await queueOf(load)).toEqual(wholeOn(1, 2));
});

it('keeps the number of copies that is set, and never drops the only one', async () => {
  const load = await firstServerUnderLoad(1);
  await nats.join(2, 1);
  await nats.join(3, 1);
  expect(await queueOf(load)).toEqual(wholeOn(1));
  await nats.kill(1);
  nats.list([2, 3]);
  const leader = nats.leader(1);
  const waitsForN1 = async () => {
    const progress = await leader.step(['n2', 'n3'], []);
    expect(progress.isDone).toBe(false);
    return !progress.isDone && progress.waitsFor.includes('down: n1');
  };
  await until('a refusal', waitsForN1, PATIENCE_MS);
  await nats.start(1);
  await nats.remove(1, 1);
  await load.proceeds();
  expect(await nats.holders()).toHaveLength(1);
  expect(await load.lost()).toEqual([]);
});

it('repeats a first start that was interrupted while the helper was a member', async () => {
  await nats.start(1);
  const server = nats.server(1);
  await new Promise<void>((resolve) =>
    server.process?.stderr?.on('data', () => server.log.includes('metadata leader') && resolve()),
  );
  await Promise.all([nats.stopAgent(1), nats.kill(1)]);
  expect(await queueOf(await firstServerUnderLoad())).toEqual(wholeOn(1));
});

it('grows and shrinks before there is a stream', async () => {
  await nats.start(1);
  await nats.untilLed(1);
  await nats.join(2);
  await nats.join(3);
  await nats.remove(1);
  const load = new QueueLoad(nats.store());
  onTestFinished(() => load.stop());
  expect(await queueOf(load)).toEqual(wholeOn(2, 3));
});

it('renewals of one-minute certificates and a new authority cost no message and no connection', async () => {
  const load = await firstServerUnderLoad();
  await nats.join(2);
  await nats.join(3);
  const holders = (): [TlsFiles, Holder][] => [
    [nats.clientFiles, holder('r1', 'replica')],
    ...[...nats.servers].map(([n, { tls }]): [TlsFiles, Holder] => [
      tls,
      holder(`n${n}`, 'nats', [`127.0.0.${n}`]),
    ]),
  ];
  const renew = async (signer: Issued, trusted: readonly Issued[]): Promise<void> => {
    for (const [files, of] of holders()) {
      const key = new X509Certificate(readFileSync(files.cert)).publicKey.export({
        type: 'spki',
        format: 'pem',
      });
      const cert = await certify(signer, of, key, { fromMs: Date.now(), lifetimeMs: 60_000 });
      writeFileSync(files.ca, trusted.map((one) => one.cert).join(''));
      writeFileSync(files.cert, cert);
    }
    await nats.reload();
  };
  const [old, next] = [nats.authority, await newAuthority('next')];
  await renew(old, [old]);
  // Every connection from here on outlives the certificates that it was made with.
  await nats.kill(3);
  await nats.start(3);
  await delay(5_000);
  await load.proceeds();
  const bus = await BusLoad.between(nats, 1, 3);
  onTestFinished(() => bus.stop());
  const closedRoutes = () =>
    [...nats.servers.values()].map(({ log }) => log.split('Router connection closed').length);
  const before = { failures: load.failures, closedRoutes: closedRoutes() };
  const phases: [Issued, Issued[]][] = [
    [old, [old, next]],
    [next, [old, next]],
    [next, [next]],
    [next, [next]],
  ];
  for (const [signer, trusted] of phases) {
    await renew(signer, trusted);
    await delay(20_000);
  }
  expect({ failures: load.failures, closedRoutes: closedRoutes() }).toEqual(before);
  expect([bus.errors, bus.visited]).toEqual([[], [['n1'], ['n3']]]);
  expect(await queueOf(load)).toEqual(wholeOn(1, 2, 3));
});
