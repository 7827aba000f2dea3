import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { Keeper, quoted } from '../../../src/sandbox/jail/keeper.ts';
import {
  SandboxNetworks,
  type SandboxNetwork,
  type SandboxNetworksOptions,
} from '../../../src/sandbox/jail/network.ts';
import { PortCursor } from '../../../src/sandbox/process/ports.ts';
import { systemClock } from '../../../src/adapters/system/clock.ts';
import { prng } from '../../../src/lib/prng.ts';
import { ask, HOST, INTERNET, isAllowed, LINK_LOCAL, Machine, NEIGHBOUR, PRIVATE, shell } from './machine.ts';

const GATEWAY = '198.18.0.1';
const REFUSED = 'ECONNREFUSED';
const WAIT_MS = 20_000;

/** A worker's part of it. */
interface Worker {
  readonly keeper: Keeper;
  readonly networks: SandboxNetworks;
  readonly inside: (network: SandboxNetwork) => readonly string[];
}

let machine: Machine;
let folder: string;
let workers: Worker[];

async function startWorker(
  from: number,
  options: Partial<SandboxNetworksOptions> = {},
  size = 32,
  network = machine.host,
): Promise<Worker> {
  const keeper = new Keeper(network);
  await keeper.run(`mount --bind ${quoted(join(folder, 'resolv.conf'))} /etc/resolv.conf`);
  const directory = mkdtempSync(join(folder, 'worker-'));
  const networks = new SandboxNetworks({
    keeper,
    keep: 2,
    ports: new PortCursor(directory, { from, to: from + size - 1 }, systemClock, prng('ports')),
    callerUrl: 'http://127.0.0.1:8080',
    host: undefined,
    listenHost: undefined,
    ...options,
  });
  const inside = ({ path }: SandboxNetwork): readonly string[] => keeper.enter(['nsenter', `--net=${path}`]);
  workers.push({ keeper, networks, inside });
  await networks.prepare();
  return { keeper, networks, inside };
}

async function stop({ keeper, networks }: Worker): Promise<void> {
  await networks.close();
  await keeper.close();
}

/** What workers have changed of the host's network. */
const traces = (): Promise<string> =>
  shell(
    machine.host,
    'ip -o link | grep baton; nft list ruleset; cat /proc/sys/net/ipv4/conf/*/forwarding | grep -v 0; true',
  );

describe.runIf(isAllowed)('the network of a sandbox', () => {
  beforeEach(async () => {
    folder = mkdtempSync(join(tmpdir(), 'baton-network-'));
    writeFileSync(join(folder, 'resolv.conf'), 'nameserver 127.0.0.53\nsearch example\n');
    workers = [];
    machine = new Machine();
    await machine.start();
  });

  afterEach(async () => {
    for (const worker of workers) await stop(worker);
    await machine.close();
    rmSync(folder, { recursive: true });
  });

  test('reaches the outside, the callers’ address and the name server; nothing else of the host, no link-local address, no other sandbox', async () => {
    await machine.serve(machine.outside, 'outside=tcp:0.0.0.0:80');
    await machine.serve(
      machine.host,
      'callers=tcp:127.0.0.1:8080',
      'bus=tcp:127.0.0.1:4222',
      'api=tcp:0.0.0.0:7000',
      'names=udp:127.0.0.53:53',
    );
    const { networks, inside } = await startWorker(20_000);
    const [one, other] = [await networks.take(), await networks.take()];
    await machine.serve(inside(other), 'other=tcp:0.0.0.0:80');
    const refused = [
      `link-local=tcp:${LINK_LOCAL}:80`,
      `other=tcp:${other.address}:80`,
      `api at the host=tcp:${HOST}:7000`,
    ];
    expect(await ask(machine.host, ...refused)).toEqual({
      'link-local': `outside ${HOST}`,
      other: `other ${GATEWAY}`,
      'api at the host': `api ${HOST}`,
    });
    expect(
      await ask(
        inside(one),
        ...refused,
        `api=tcp:${GATEWAY}:7000`,
        `bus=tcp:${GATEWAY}:4222`,
        `internet=tcp:${INTERNET}:80`,
        `callers=tcp:${GATEWAY}:8080`,
        `names=udp:${GATEWAY}:53`,
      ),
    ).toEqual({
      'link-local': REFUSED,
      other: REFUSED,
      'api at the host': REFUSED,
      api: REFUSED,
      bus: REFUSED,
      internet: `outside ${HOST}`,
      callers: `callers ${one.address}`,
      names: `names ${one.address}`,
    });
    expect(networks.callerUrl).toBe(`http://${GATEWAY}:8080`);
    expect(networks.resolvConf).toBe(`nameserver ${GATEWAY}\nsearch example\n`);
  });

  test('reaches only the callers’ address without egress', async () => {
    await machine.serve(machine.outside, 'outside=tcp:0.0.0.0:80');
    await machine.serve(machine.host, 'callers=tcp:127.0.0.1:8080', 'names=udp:127.0.0.53:53');
    const { networks, inside } = await startWorker(20_000);
    const one = await networks.take();
    const places = [`internet=tcp:${INTERNET}:80`, `callers=tcp:${GATEWAY}:8080`, `names=udp:${GATEWAY}:53`];
    expect(Object.values(await ask(inside(one), ...places))).not.toContain(REFUSED);
    await networks.shut(one);
    expect(await ask(inside(one), ...places)).toEqual({
      internet: REFUSED,
      callers: `callers ${one.address}`,
      names: REFUSED,
    });
  });

  test('lets the host reach programs on any address and port; what has ended refuses at once', async () => {
    const { networks, inside } = await startWorker(20_000);
    const one = await networks.take();
    await machine.serve(inside(one), `local=tcp:127.0.0.1:${one.port}`, 'all=tcp:0.0.0.0:80');
    const places = [`local=tcp:${one.address}:${one.port}`, `all=tcp:${one.address}:80`];
    expect(await ask(machine.host, ...places)).toEqual({ local: `local ${GATEWAY}`, all: `all ${GATEWAY}` });
    await shell(machine.outside, `ip route add 198.18.0.0/16 via ${HOST}`);
    expect(await ask(machine.outside, ...places)).toEqual({ local: REFUSED, all: REFUSED });
    expect(await ask(machine.host, 'ended=tcp:198.18.78.63:80')).toEqual({ ended: REFUSED });
  });

  test('is reached by data planes of other hosts at the worker’s host, and by no other sandbox', async () => {
    await machine.serve(machine.host, 'callers=tcp:0.0.0.0:8080');
    const { networks, inside } = await startWorker(20_000, { host: HOST, callerUrl: `http://${HOST}:8080` });
    const [one, other] = [await networks.take(), await networks.take()];
    await machine.serve(inside(one), `one=tcp:127.0.0.1:${one.port}`);
    const place = `one=tcp:${HOST}:${one.port}`;
    expect(await ask(machine.outside, place, `other=tcp:${HOST}:${other.port}`)).toEqual({
      one: `one ${NEIGHBOUR}`,
      other: REFUSED,
    });
    expect(await ask(machine.host, place, `loopback=tcp:127.0.0.1:${one.port}`)).toEqual({
      one: `one ${HOST}`,
      loopback: `one ${GATEWAY}`,
    });
    const callers = `callers=tcp:${HOST}:8080`;
    expect(await ask(inside(other), place, callers)).toEqual({
      one: REFUSED,
      callers: `callers ${other.address}`,
    });
    const far = await startWorker(20_000, {}, 32, machine.outside);
    expect(await ask(far.inside(await far.networks.take()), place, callers)).toEqual({
      one: REFUSED,
      callers: `callers ${NEIGHBOUR}`,
    });
  });

  test.each([
    { forwards: 0, answer: REFUSED },
    { forwards: 1, answer: `private ${NEIGHBOUR}` },
  ])('leaves it to the host whether it is a router for others: $forwards', async ({ forwards, answer }) => {
    await shell(machine.host, `echo ${forwards} >/proc/sys/net/ipv4/ip_forward`);
    await machine.serve(machine.private, 'private=tcp:0.0.0.0:80');
    await startWorker(20_000);
    expect(await ask(machine.outside, `private=tcp:${PRIVATE}:80`)).toEqual({ private: answer });
  });

  test('is not affected by other workers of the host; the last one leaves nothing, even if it is killed', async () => {
    const before = await traces();
    await machine.serve(machine.outside, 'outside=tcp:0.0.0.0:80');
    const [first, second] = [await startWorker(20_000), await startWorker(21_000)];
    const [one, other] = [await first.networks.take(), await second.networks.take()];
    await machine.serve(first.inside(one), 'one=tcp:0.0.0.0:80');
    expect(await ask(second.inside(other), `one=tcp:${one.address}:80`)).toEqual({ one: REFUSED });
    await stop(first);
    await vi.waitUntil(async () => !(await traces()).includes(`baton-${one.port}`), WAIT_MS);
    expect(await ask(second.inside(other), `internet=tcp:${INTERNET}:80`)).toEqual({
      internet: `outside ${HOST}`,
    });
    await expect(second.keeper.run('kill -KILL $$')).rejects.toThrow('SIGKILL');
    await vi.waitUntil(async () => (await traces()) === before, WAIT_MS);
  });

  test('has an address of its own also if the ports of two workers overlap', async () => {
    const [first, second] = [await startWorker(20_000), await startWorker(20_000)];
    const [one, other] = [await first.networks.take(), await second.networks.take()];
    await machine.serve(first.inside(one), 'one=tcp:0.0.0.0:80');
    await machine.serve(second.inside(other), 'other=tcp:0.0.0.0:80');
    expect(await ask(machine.host, `one=tcp:${one.address}:80`, `other=tcp:${other.address}:80`)).toEqual({
      one: `one ${GATEWAY}`,
      other: `other ${GATEWAY}`,
    });
  });

  test('keeps its rules when another program flushes all', async () => {
    await machine.serve(machine.host, 'bus=tcp:0.0.0.0:4222');
    const { networks, inside } = await startWorker(20_000);
    const one = await networks.take();
    await shell(machine.host, 'nft flush ruleset');
    expect(await ask(inside(one), `bus=tcp:${GATEWAY}:4222`)).toEqual({ bus: REFUSED });
  });

  test('has an address that is used again only if no data plane was told', async () => {
    const { networks } = await startWorker(20_000, { keep: 0 }, 2);
    const [one, other] = await Promise.all([networks.take(), networks.take()]);
    await expect(networks.take()).rejects.toThrow('no port is free');
    networks.release(one, true);
    networks.release(other, false);
    await vi.waitUntil(async () => !(await shell(machine.host, 'ip -o link')).includes('baton-'), WAIT_MS);
    expect(await networks.take()).toEqual(other);
    await expect(networks.take()).rejects.toThrow('no port is free');
  });

  test('needs programs of the host, which an error names', async () => {
    const keeper = new Keeper(machine.host);
    await keeper.run('PATH=/nowhere');
    const ports = new PortCursor(folder, { from: 20_000, to: 20_001 }, systemClock, prng('ports'));
    const nothing = { callerUrl: undefined, host: undefined, listenHost: undefined };
    await expect(new SandboxNetworks({ keeper, keep: 1, ports, ...nothing }).prepare()).rejects.toThrow(
      'need ip, nft, flock',
    );
    await keeper.close();
  });
});
