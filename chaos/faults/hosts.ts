/**
 * Faults of a whole host. Each returns its repair, which returns evidence of the fault, and throws if there
 * is none.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { shellWord } from '../../src/hosting/host/paths.ts';
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import { pick } from '../draw.ts';
import type { HostPlay } from '../hosts/play.ts';

type Repair = () => Promise<string>;
export type HostFault = (play: HostPlay, victim: HostMachine) => Promise<Repair>;

const LOSS_PCT = 20;
/** For this long, the kernel of a frozen host still receives requests. */
const BUFFERING_MS = 300;

/**
 * @param probe would end at once without the fault; `false` counts as no end
 * @returns the check that it has not ended
 */
function blocked({ stage }: HostPlay, what: string, probe: Promise<unknown>): () => string {
  const fromMs = stage.chronicle.now();
  let hasEnded = false;
  probe.then(
    (result) => (hasEnded = result !== false),
    () => (hasEnded = true),
  );
  return () => {
    if (hasEnded) throw new Error(`the fault did not block ${what}`);
    return `blocked ${what} for ${Math.round(stage.chronicle.now() - fromMs)} ms`;
  };
}

async function silence(play: HostPlay, victim: HostMachine, end: () => Promise<void>): Promise<Repair> {
  await victim.silence();
  const isServed = play.stage.request(victim, '/healthz').then(({ failure }) => failure === '');
  const prove = blocked(play, 'a request', isServed);
  return async () => {
    const proof = prove();
    await end();
    return proof;
  };
}

/** The host dies without closing a connection, and boots again. */
export const crashHost: HostFault = (play, victim) =>
  silence(play, victim, async () => {
    await victim.powerOff();
    await victim.powerOn();
  });

/** The host continues afterwards, with its outdated state and the requests in its sockets. */
export const freezeHost: HostFault = async (play, victim) => {
  victim.freeze();
  await play.stage.pause(BUFFERING_MS);
  return silence(play, victim, () => victim.wake());
};

export const stallDisk: HostFault = async (play, victim) => {
  await victim.stallDisk();
  const write = victim.shell(
    `dd if=/dev/zero of=${shellWord(join(victim.installation.dir, 'probe'))} count=1 conv=fsync`,
  );
  const prove = blocked(play, 'a synced write', write);
  return async () => {
    const proof = prove();
    await victim.resumeDisk();
    return proof;
  };
};

async function dropPackets(
  { stage }: HostPlay,
  victim: HostMachine,
  peers: readonly HostMachine[],
  lossPct: number,
): Promise<Repair> {
  const repair = await stage.testbed.cut(victim, peers, lossPct);
  return async () => {
    const packets = await repair();
    if (packets === 0) throw new Error('the fault dropped no packet');
    return `dropped ${packets} packets to and from ${peers.map(({ name }) => name).join(' and ')}`;
  };
}

export const cutHost: HostFault = (play, victim) =>
  dropPackets(play, victim, play.stage.testbed.othersThan(victim), 100);

export const cutLink: HostFault = (play, victim) =>
  dropPackets(play, victim, [pick(play.random, play.stage.testbed.othersThan(victim))], 100);

export const losePackets: HostFault = (play, victim) =>
  dropPackets(play, victim, play.stage.testbed.othersThan(victim), LOSS_PCT);

/** The hosts stop in the same instant. */
export async function cutPower(hosts: readonly HostMachine[]): Promise<Repair> {
  const text = `unsynced-${Date.now()}`;
  const fileOf = (host: HostMachine): string => host.fromOutside(join(host.installation.dir, text));
  for (const host of hosts) host.freeze();
  for (const host of hosts) {
    writeFileSync(fileOf(host), text);
    // The worst case: the sync of another file commits the journal, so all names survive, and only data is
    // lost.
    writeFileSync(`${fileOf(host)}.other`, text, { flush: true });
  }
  await Promise.all(hosts.map((host) => host.powerOff()));
  return async () => {
    await Promise.all(hosts.map((host) => host.powerOn()));
    if (hosts.map(fileOf).some((file) => existsSync(file) && readFileSync(file, 'utf8') === text))
      throw new Error('an unsynced file survived the power loss');
    return 'an unsynced file was lost';
  };
}
