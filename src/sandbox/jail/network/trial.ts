/**
 * Tries a sandbox's network on this host, behind the host's own firewalls. Its peers are stand-ins, so no
 * packet leaves the host: a name server and a service on loopback, and another host in a network namespace.
 */
import { spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemClock } from '../../../os/clock.ts';
import { systemRandom } from '../../../adapters/system/random.ts';
import { explain } from '../../../lib/errors.ts';
import { opensAnyPort } from '../../../lib/host-ports.ts';
import { PortCursor } from '../../process/ports.ts';
import { Keeper, quoted } from '../keeper.ts';
import { INTERFACE, TRIAL_INTERFACE } from './addresses.ts';
import { connectionError, divert, STAND_IN_MAC, type StandIn } from './detour.ts';
import { SandboxNetworks } from './network.ts';
import type { Tried } from '../checks/trial.ts';

/** They only determine the trial's address, away from those of workers. */
const PORTS = { from: 64_000, to: 64_255 };
/** A response may take this long, or so many times as long as Node took to start, whichever is longer. */
const ANSWER_WITHIN = { seconds: 3, starts: 20 };
export const NO_MODULES = 'the kernel lacks nft_socket or nft_dup_ipv4';

const OTHER_PORT = 80;
const SERVER = `require('net').createServer((socket) => socket.on('error', () => {}).end('!')).listen(process.argv[1], console.log);
process.stdin.on('end', process.exit).resume();`;
/** Prints the result of each attempt; null is success. */
const SANDBOX = `const [gateway, other, port] = process.argv.slice(1);
const resolver = new (require('dns/promises').Resolver)();
resolver.setServers([gateway]);
const read = (host, port) => require('events').once(require('net').connect(port, host), 'data');
const seconds = Math.max(${ANSWER_WITHIN.seconds}, Math.round(${ANSWER_WITHIN.starts} * process.uptime()));
const late = new Promise((resolve) => setTimeout(resolve, seconds * 1000, 'no response in ' + seconds + ' s'));
const attempts = [resolver.resolve4('baton.test'), read(other, ${OTHER_PORT}), read('127.0.0.1', port)];
Promise.all(attempts.map((attempt) => Promise.race([attempt.then(() => null, (error) => error.code), late])))
  .then((results) => process.stdout.write(JSON.stringify(results), () => process.exit()));`;

/**
 * Nothing of it is left.
 * @param hasFirewall another firewall may end packets, so it matters by which interface they leave
 */
export async function tryNetwork(sandboxNetwork: string, hasFirewall: boolean): Promise<readonly Tried[]> {
  const cleanUps: (() => unknown)[] = [];
  try {
    return await attempt(sandboxNetwork, hasFirewall, (cleanUp) => cleanUps.unshift(cleanUp));
  } catch (error) {
    return [{ name: 'sandbox network', error: explain(error) }];
  } finally {
    for (const cleanUp of cleanUps) await cleanUp();
  }
}

type Defer = (cleanUp: () => unknown) => void;

async function attempt(
  sandboxNetwork: string,
  hasFirewall: boolean,
  defer: Defer,
): Promise<readonly Tried[]> {
  const folder = mkdtempSync(join(tmpdir(), 'baton-trial-'));
  defer(() => rmSync(folder, { recursive: true }));
  const keeper = new Keeper();
  defer(() => keeper.close());
  const [nameServerPort, port] = [await startNameServer(defer), await startService(defer)];
  const standIn = await startOtherHost(keeper, defer);
  const networks = new SandboxNetworks({
    ...{ keeper, keep: 0, sandboxNetwork, nameServerPort },
    ...{ hostPorts: { only: [port] }, hostNetworks: [standIn.far] },
    ...{ callerUrl: undefined, host: undefined, listenHost: undefined },
    ports: new PortCursor(folder, PORTS, systemClock, systemRandom()),
  });
  defer(() => networks.close());
  await networks.prepare();
  const { path, address, port: number } = await networks.take();
  const isDiverted =
    hasFirewall && (await divert(keeper, standIn, { address, link: `${INTERFACE}${number}` }));
  const other = isDiverted ? standIn.outside : standIn.far;
  const words = [process.execPath, '-e', SANDBOX, networks.addresses.gateway, other, String(port)];
  await startServer(['nsenter', `--net=${path}`], number, keeper, defer);
  const [output, incoming] = await Promise.all([
    keeper.runBeside(`nsenter --net=${path} ${words.map(quoted).join(' ')}`),
    connectionError(address, number),
  ]);
  const [dns, forwarding, localhost] = JSON.parse(output) as readonly (string | null)[];
  return [
    { name: 'name resolution', error: dns ?? undefined },
    { name: 'forwarding', error: forwarding ?? undefined },
    { name: 'host ports', error: opensAnyPort(networks.hostPorts) ? (localhost ?? undefined) : NO_MODULES },
    { name: 'incoming connections', error: incoming },
  ];
}

/** It answers each question with 127.0.0.1 (RFC 1035, 4.1). @returns its port */
async function startNameServer(defer: Defer): Promise<number> {
  const HEADER = 12;
  const counts = Buffer.from('81800001000100000000', 'hex');
  const answer = Buffer.from('c00c000100010000000000047f000001', 'hex');
  const socket = createSocket('udp4', (query, { address, port }) => {
    const question = query.subarray(HEADER, query.indexOf(0, HEADER) + 5);
    socket.send([query.subarray(0, 2), counts, question, answer], port, address);
  });
  defer(() => socket.close());
  await once(socket.bind(0, '127.0.0.1'), 'listening');
  return socket.address().port;
}

/** @returns its port */
async function startService(defer: Defer): Promise<number> {
  const server = createServer((socket) =>
    socket
      .on('error', () => undefined)
      .end('!')
      .resume(),
  );
  defer(() => server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

/** @param enter the command that leads into its network namespace @returns its process id, once it listens */
async function startServer(
  [program = '', ...flags]: readonly string[],
  port: number,
  keeper: Keeper,
  defer: Defer,
): Promise<number> {
  const child = spawn(program, [...flags, process.execPath, '-e', SERVER, String(port)], {
    stdio: ['pipe', 'pipe', 'ignore'],
    env: { PATH: keeper.path },
  });
  const ended = once(child, 'exit');
  child.stdin.on('error', () => undefined);
  defer(() => (child.stdin.end(), ended.catch(() => undefined)));
  await Promise.race([once(child.stdout, 'data'), ended]);
  return child.pid ?? 0;
}

/** Its interface is not named like a sandbox's, so a firewall treats it as any other. */
async function startOtherHost(keeper: Keeper, defer: Defer): Promise<StandIn> {
  const pid = await startServer(['unshare', '--net'], OTHER_PORT, keeper, defer);
  const number = randomInt(1_024);
  const link = `${TRIAL_INTERFACE}${number}`;
  const at = (first: number): string => `198.19.${first + (number >> 8)}.${number & 255}`;
  const [near, far, outside] = [at(240), at(244), at(236)];
  await keeper.run(
    `ip link add ${link} address ${STAND_IN_MAC} type veth peer name eth0 address ${STAND_IN_MAC} netns ${pid}`,
  );
  await keeper.atEnd(`ip link delete ${link}`);
  await keeper.run(`echo 1 >/proc/sys/net/ipv4/conf/${link}/forwarding &&
ip link set ${link} up && ip addr add ${near} peer ${far} dev ${link} &&
nsenter --target ${pid} --net sh -c 'ip link set eth0 up && ip addr add ${far} peer ${near} dev eth0'`);
  return { link, near, pid, port: OTHER_PORT, far, outside };
}
