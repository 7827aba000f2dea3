import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { Keeper, quoted } from '../../../src/sandbox/jail/keeper.ts';
import {
  SandboxNetworks,
  type SandboxNetwork,
  type SandboxNetworksOptions,
} from '../../../src/sandbox/jail/network/network.ts';
import type { PublicPort } from '../../../src/lib/host-ports.ts';
import type { SandboxId } from '../../../src/lib/ids.ts';
import { PortCursor } from '../../../src/sandbox/process/ports.ts';
import { systemClock } from '../../../src/os/clock.ts';
import { prng } from '../../../src/lib/prng.ts';
import { ask, HOST, INTERNET, isAllowed, LINK_LOCAL, Machine, NEIGHBOUR, PRIVATE, shell } from './machine.ts';

const GATEWAY = '198.18.0.1';
const REFUSED = 'ECONNREFUSED';
const WAIT_MS = 20_000;
const POLL = { timeout: WAIT_MS };
const NOTHING = { callerUrl: undefined, host: undefined, listenHost: undefined };

/** A worker's part of it. */
interface Worker {
  readonly keeper: Keeper;
  readonly networks: SandboxNetworks;
  readonly ports?: PortCursor;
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
  const ports = new PortCursor(directory, { from, to: from + size - 1 }, systemClock, prng('ports'));
  const networks = new SandboxNetworks({
    keeper,
    keep: 2,
    ports,
    callerUrl: 'http://127.0.0.1:8080',
    host: undefined,
    listenHost: undefined,
    ...options,
  });
  const inside = ({ path }: SandboxNetwork): readonly string[] => keeper.enter(['nsenter', `--net=${path}`]);
  workers.push({ keeper, networks, inside });
  await networks.prepare();
  return { keeper, networks, ports, inside };
}

async function stop({ keeper, networks }: Worker): Promise<void> {
  await networks.close();
  await keeper.close();
}

async function hintsOf({ networks }: Worker, { address }: SandboxNetwork): Promise<string[]> {
  const lines: string[] = [];
  const hints = networks.refusals.subscribe({
    address,
    pid: () => undefined,
    onHint: (line) => lines.push(line),
  });
  hints.stop();
  await hints.flush();
  return lines;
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
    writeFileSync(join(folder, 'resolv.conf'), `nameserver ${HOST}\nsearch example\n`);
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
      `names=udp:${HOST}:53`,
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
        `names=udp:${HOST}:53`,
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
    expect(networks.resolvConf).toBe(`nameserver ${HOST}\nsearch example\n`);
  });

  test('reaches only the callers’ address without egress', async () => {
    await machine.serve(machine.outside, 'outside=tcp:0.0.0.0:80');
    await machine.serve(machine.host, 'callers=tcp:127.0.0.1:8080', `names=udp:${HOST}:53`);
    const { networks, inside } = await startWorker(20_000);
    const one = await networks.take();
    const places = [`internet=tcp:${INTERNET}:80`, `callers=tcp:${GATEWAY}:8080`, `names=udp:${HOST}:53`];
    expect(Object.values(await ask(inside(one), ...places))).not.toContain(REFUSED);
    await networks.confine(one, { egress: 'none' });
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
    const far = await startWorker(20_000, { hostNetworks: [HOST] }, 32, machine.outside);
    expect(await ask(far.inside(await far.networks.take()), place, callers)).toEqual({
      one: REFUSED,
      callers: `callers ${NEIGHBOUR}`,
    });
  });

  test('is reached at a clone’s port until that is released, and no program is launched for it', async () => {
    const { keeper, networks, inside } = await startWorker(20_000, { host: HOST });
    const network = await networks.take();
    // The shell now finds only its built-in commands.
    await keeper.run('PATH=/nowhere');
    const { port, release } = await networks.forwardPort(network);
    await machine.serve(inside(network), `clone=tcp:0.0.0.0:${port}`);
    const answer = (): Promise<unknown> => ask(machine.outside, `clone=tcp:${HOST}:${port}`);
    await expect.poll(answer, POLL).toEqual({ clone: `clone ${NEIGHBOUR}` });
    release();
    await expect.poll(answer, POLL).toEqual({ clone: REFUSED });
    await keeper.run(`PATH=${quoted(keeper.path)}`);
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

  test('follows the host when it starts and stops routing', async () => {
    await machine.serve(machine.private, 'private=tcp:0.0.0.0:80');
    await machine.serve(machine.outside, 'outside=tcp:0.0.0.0:80');
    const { networks, inside } = await startWorker(20_000);
    const one = await networks.take();
    const routed = () => ask(machine.outside, `private=tcp:${PRIVATE}:80`);
    await shell(machine.host, 'echo 1 >/proc/sys/net/ipv4/ip_forward');
    await expect.poll(routed, POLL).toEqual({ private: `private ${NEIGHBOUR}` });
    await shell(machine.host, 'echo 0 >/proc/sys/net/ipv4/ip_forward');
    await vi.waitUntil(async () => (await traces()).endsWith('1\n'), WAIT_MS);
    expect(await routed()).toEqual({ private: REFUSED });
    expect(await ask(inside(one), `internet=tcp:${INTERNET}:80`)).toEqual({ internet: `outside ${HOST}` });
  });

  test('restores the forwarding of an interface that was reset or is new, for sandboxes only', async () => {
    await machine.serve(machine.private, 'private=tcp:0.0.0.0:80');
    await machine.serve(machine.outside, 'outside=tcp:0.0.0.0:80');
    const { networks, inside } = await startWorker(20_000);
    const one = await networks.take();
    const forwarding = (name: string) =>
      shell(machine.host, `cat /proc/sys/net/ipv4/conf/${name}/forwarding`);
    await shell(machine.host, 'echo 0 >/proc/sys/net/ipv4/conf/eth0/forwarding');
    await expect.poll(() => forwarding('eth0'), POLL).toBe('1\n');
    expect(await ask(inside(one), `internet=tcp:${INTERNET}:80`)).toEqual({ internet: `outside ${HOST}` });
    expect(await ask(machine.outside, `private=tcp:${PRIVATE}:80`)).toEqual({ private: REFUSED });
    await shell(
      machine.host,
      'ip link add vpn0 up type veth peer name vpn1 && ip addr add 10.99.0.1/24 dev vpn0',
    );
    await expect.poll(() => forwarding('vpn0'), POLL).toBe('1\n');
    expect(await traces()).toContain('"vpn0"');
  });

  test('leaves the host’s IPv6 routing alone', async () => {
    await shell(
      machine.host,
      `ip addr add 2001:db8:1::1/64 dev eth0 nodad && ip addr add 2001:db8:2::1/64 dev eth1 nodad &&
       echo 1 >/proc/sys/net/ipv6/conf/all/forwarding`,
    );
    for (const [at, network] of [
      [machine.outside, '2001:db8:1'],
      [machine.private, '2001:db8:2'],
    ] as const)
      await shell(
        at,
        `ip addr add ${network}::2/64 dev eth0 nodad && ip route add default via ${network}::1`,
      );
    await machine.serve(machine.private, 'private=tcp::::80');
    await startWorker(20_000);
    await expect
      .poll(() => ask(machine.outside, 'private=tcp:2001:db8:2::2:80'), POLL)
      .toEqual({ private: 'private 2001:db8:1::2' });
  });

  test('shares its range with a proxy’s fake addresses, and avoids a range that the host routes', async () => {
    await shell(machine.outside, 'ip addr add 198.18.0.9/32 dev lo');
    await machine.serve(machine.outside, 'proxy=tcp:0.0.0.0:80');
    const first = await startWorker(20_000);
    await shell(machine.host, `ip route add 198.18.0.0/15 via ${NEIGHBOUR} table 2022`);
    const second = await startWorker(21_000);
    const [one, other] = [await first.networks.take(), await second.networks.take()];
    expect([one.address, other.address]).toEqual([
      expect.stringMatching(/^198\.18\./),
      expect.stringMatching(/^10\.198\./),
    ]);
    for (const at of [machine.host, first.inside(one), second.inside(other)])
      expect(await ask(at, 'proxy=tcp:198.18.0.9:80')).toEqual({ proxy: `proxy ${HOST}` });
  });

  test('reaches the public ports at the host’s own addresses, with egress, for as long as they are listed', async () => {
    await machine.serve(
      machine.host,
      'https=tcp:0.0.0.0:443',
      'http=tcp:0.0.0.0:80',
      'metrics=tcp:0.0.0.0:7400',
    );
    let setPorts: ((ports: readonly PublicPort[]) => Promise<void>) | undefined;
    const { networks, inside } = await startWorker(20_000, {
      publicPorts: [{ port: 443 }, { address: HOST, port: 80 }],
      onPublicPorts: (set) => (setPorts = set),
    });
    const [open, shut] = [await networks.take(), await networks.take()];
    await networks.confine(shut, { egress: 'none' });
    const https = `https=tcp:${HOST}:443`;
    const others = [`metrics=tcp:${HOST}:7400`, 'private=tcp:10.77.0.1:80', `gateway=tcp:${GATEWAY}:443`];
    expect(await ask(inside(open), https, `http=tcp:${HOST}:80`, ...others)).toEqual({
      https: `https ${open.address}`,
      http: `http ${open.address}`,
      metrics: REFUSED,
      private: REFUSED,
      gateway: REFUSED,
    });
    expect(await ask(inside(shut), https)).toEqual({ https: REFUSED });
    await setPorts?.([]);
    expect(await ask(inside(open), https)).toEqual({ https: REFUSED });
  });

  test('reaches a VPN that appears later, whose routes are in a table of its own', async () => {
    const { networks, inside } = await startWorker(20_000);
    await shell(
      machine.host,
      `ip link add vpn0 link eth1 up type macvlan && ip addr add 100.64.0.1/32 dev vpn0 &&
       echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore &&
       ip route add 100.64.0.9 dev vpn0 table 52 && ip rule add pref 5270 lookup 52`,
    );
    await shell(machine.private, 'ip addr add 100.64.0.9/24 dev eth0');
    await machine.serve(machine.private, 'database=tcp:0.0.0.0:5432');
    const sandbox = inside(await networks.take());
    await expect
      .poll(() => ask(sandbox, 'database=tcp:100.64.0.9:5432'), POLL)
      .toEqual({ database: 'database 100.64.0.1' });
  });

  test('reaches containers of the host only in hostNetworks, or behind a default route', async () => {
    await shell(
      machine.host,
      `ip link add docker0 type bridge && ip addr flush dev eth1 && ip link set eth1 master docker0 &&
       ip addr add 10.77.0.1/24 dev docker0 && ip link set docker0 up`,
    );
    await machine.serve(machine.private, 'container=tcp:0.0.0.0:80');
    const [closed, open] = [
      await startWorker(20_000),
      await startWorker(21_000, { hostNetworks: ['10.77.0.0/24'] }),
    ];
    const [one, other] = [await closed.networks.take(), await open.networks.take()];
    const place = `container=tcp:${PRIVATE}:80`;
    expect(await ask(open.inside(other), place)).toEqual({ container: 'container 10.77.0.1' });
    expect(await ask(closed.inside(one), place)).toEqual({ container: REFUSED });
    expect(await hintsOf(closed, one)).toEqual([
      expect.stringMatching(/10\.77\.0\.2:80 was refused.*hostNetworks/),
    ]);
    await shell(machine.host, `ip route add default via ${PRIVATE} metric 200`);
    await expect
      .poll(() => ask(closed.inside(one), place), POLL)
      .toEqual({ container: 'container 10.77.0.1' });
  });

  test('reaches the open ports of the host as localhost, after its own listeners', async () => {
    await machine.serve(
      machine.host,
      ...['database=tcp:127.0.0.1:5432', 'cache=tcp:0.0.0.0:6379', 'bus=tcp:127.0.0.1:4222'],
      ...['host=tcp:127.0.0.1:3000', 'statsd=udp:127.0.0.1:8125', 'bulk=echo:127.0.0.1:7'],
    );
    const { networks, inside } = await startWorker(20_000, { hostPorts: { except: [4222] } });
    const one = await networks.take();
    await machine.serve(inside(one), 'own=tcp:127.0.0.1:3000', 'own=echo::::8');
    expect(
      await ask(
        inside(one),
        ...['database=tcp:localhost:5432', 'cache=tcp:127.0.0.1:6379', 'statsd=udp:127.0.0.1:8125'],
        ...['own=tcp:127.0.0.1:3000', 'bulk=echo:127.0.0.1:7', 'own bulk=echo:127.0.0.1:8'],
        ...['bus=tcp:127.0.0.1:4222', 'unused=tcp:127.0.0.1:3001', `by address=tcp:${HOST}:6379`],
      ),
    ).toEqual({
      ...{ database: 'database 127.0.0.1', cache: 'cache 127.0.0.1', statsd: 'statsd 127.0.0.1' },
      ...{ own: 'own 127.0.0.1', bulk: 'same', 'own bulk': 'same' },
      ...{ bus: REFUSED, unused: REFUSED, 'by address': REFUSED },
    });
  });

  test('reaches only the host ports that its function names, and none by default without egress', async () => {
    await machine.serve(machine.host, ...[5432, 6379, 9000].map((port) => `${port}=tcp:127.0.0.1:${port}`));
    const worker = await startWorker(20_000, { hostPorts: { only: [5432, 6379] } });
    const { networks, inside } = worker;
    const places = [5432, 6379, 9000].map((port) => `${port}=tcp:127.0.0.1:${port}`);
    const reached = async (spec: Parameters<SandboxNetworks['confine']>[1]): Promise<readonly string[]> => {
      const network = await networks.take();
      await networks.confine(network, spec);
      const answers = Object.values(await ask(inside(network), ...places));
      return [...answers.filter((answer) => answer !== REFUSED), ...(await hintsOf(worker, network)).sort()];
    };
    const [named, closed] = [
      /6379 to the function’s hostPorts$/,
      /9000 was refused.*--host-ports 5432,6379,9000/,
    ].map((pattern) => expect.stringMatching(pattern) as string);
    expect(await reached({})).toEqual(['5432 127.0.0.1', '6379 127.0.0.1', closed]);
    expect(await reached({ hostPorts: [5432], egress: 'none' })).toEqual(['5432 127.0.0.1', named, closed]);
    expect(await reached({ egress: 'none' })).toEqual([expect.stringContaining('add 5432'), named, closed]);
    await expect(reached({ hostPorts: [9000] })).rejects.toThrow(
      'hostPorts: the worker does not open port 9000',
    );
  });

  test('leaves no history file of nft on the host', async () => {
    const keeper = new Keeper(machine.host);
    await keeper.run(`export HOME=${quoted(folder)} && cd`);
    const ports = new PortCursor(folder, { from: 20_000, to: 20_001 }, systemClock, prng('ports'));
    const networks = new SandboxNetworks({ keeper, keep: 0, ports, ...NOTHING });
    await networks.prepare();
    await stop({ keeper, networks, inside: () => [] });
    expect(readdirSync(folder)).toEqual(['resolv.conf']);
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

  test('skips any number of ports that another worker uses, and takes them once they are free', async () => {
    const other = await startWorker(20_000, { keep: 7 }, 8);
    const { networks } = await startWorker(20_000, { keep: 0 }, 8);
    const first = await networks.take();
    await expect(networks.take()).rejects.toMatchObject({ code: 'no-capacity' });

    await stop(other);
    const second = await vi.waitFor(() => networks.take(), POLL);
    expect(second.port).not.toBe(first.port);
  });

  test('keeps its rules when another program flushes all', async () => {
    await machine.serve(machine.host, 'bus=tcp:0.0.0.0:4222');
    const { networks, inside } = await startWorker(20_000);
    const one = await networks.take();
    await shell(machine.host, 'nft flush ruleset');
    expect(await ask(inside(one), `bus=tcp:${GATEWAY}:4222`)).toEqual({ bus: REFUSED });
  });

  test('has an address that is used again only if no data plane was told', async () => {
    const { networks, ports } = await startWorker(20_000, { keep: 0 }, 2);
    const [one, other] = await Promise.all([networks.take(), networks.take()]);
    await expect(networks.take()).rejects.toThrow('no port is free');
    ports?.announce(one.port, 'one' as SandboxId);
    networks.release(one);
    networks.release(other);
    await vi.waitUntil(async () => !(await shell(machine.host, 'ip -o link')).includes('baton-'), WAIT_MS);
    expect(await networks.take()).toMatchObject({ port: other.port, address: other.address });
    await expect(networks.take()).rejects.toThrow('no port is free');
  });

  test('needs programs of the host, which an error names', async () => {
    const keeper = new Keeper(machine.host);
    await keeper.run('PATH=/nowhere');
    const ports = new PortCursor(folder, { from: 20_000, to: 20_001 }, systemClock, prng('ports'));
    await expect(new SandboxNetworks({ keeper, keep: 1, ports, ...NOTHING }).prepare()).rejects.toThrow(
      'need ip, nft, flock',
    );
    await keeper.close();
  });
});
