/**
 * Faults that hit all processes of a host in the same instant. Host n has replica n, worker n and data plane
 * n.
 *
 *   HOST  while one host is lost and nothing else fails, the others serve every function again before its
 *         repair.
 *
 * That oracle applies to odd seeds: a request that reaches a sound host 5 s after the loss of another is
 * served within 3 s. With an even seed, single processes fail meanwhile. NATS servers are not modelled, so a
 * broken link is not bypassed.
 */
import type { Prng } from '../../src/lib/prng.ts';
import type { Clients } from './clients.ts';
import type { SimDataPlane, SimReplica, SimWorker } from './members.ts';
import { LONGEST_HOST_FAULT_MS, type HostFaultKind } from './options.ts';
import { shuffled } from './shuffled.ts';
import type { World } from './world.ts';

type Host = readonly [SimReplica, SimWorker, SimDataPlane];
type Repair = () => void;

const LOSS_PCT = 20;
/** HOST: the calls are sent at this time after the fault. */
const CALL_AFTER_MS = 5_000;
const LOSSES: ReadonlySet<HostFaultKind> = new Set([
  'host-silent',
  'host-frozen',
  'host-cut',
  'host-hang',
  'host-full',
]);

export class HostFaults {
  /** With them, HOST is checked. */
  clients: Clients | undefined;
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  get #hosts(): Host[] {
    const { replicas, workers, planes } = this.#world;
    return replicas.flatMap((replica, i): Host[] =>
      workers[i] && planes[i] ? [[replica, workers[i], planes[i]]] : [],
    );
  }

  /**
   * Half of the faults aim at the leader's host, and half outlast every timeout. False: there are no hosts.
   */
  strike(kind: HostFaultKind, random: Prng): boolean {
    const world = this.#world;
    const hosts = shuffled(this.#hosts, random);
    const aim = random.below(2) === 0 ? world.leader() : undefined;
    const victim = hosts.find(([replica]) => replica === aim) ?? hosts[0];
    if (victim === undefined) return false;
    const others = hosts.filter((host) => host !== victim);
    const isLong = random.below(2) === 0;
    const forMs = isLong ? LONGEST_HOST_FAULT_MS : 200 + random.below(CALL_AFTER_MS);
    world.tell(`${kind} of the host of ${victim[0].id}, for ${forMs} ms`);
    // A lost host leaves the others connected.
    for (const { id } of LOSSES.has(kind) ? victim : hosts.flat()) world.keepApart(id, forMs);
    if (isLong && LOSSES.has(kind)) world.scheduler.after(CALL_AFTER_MS, () => this.#demandService(others));
    world.scheduler.after(forMs, this.#begin(kind, victim, others, random));
    return true;
  }

  #begin(kind: HostFaultKind, victim: Host, others: readonly Host[], random: Prng): Repair {
    switch (kind) {
      case 'host-silent':
        return this.#silence(victim, others, () => this.#reboot(victim));
      case 'host-frozen':
        return this.#silence(victim, others, () => victim.forEach(({ process }) => process?.resume()));
      case 'host-disk':
        return victim[0].disk.drive.hang();
      case 'host-cut':
        return this.#cut(victim, others);
      case 'host-link':
        return this.#cut(victim, others.slice(0, 1));
      case 'host-lossy':
        return this.#loseMessages(victim, random);
      case 'host-power':
        return this.#cutPower([victim, ...others], random);
      case 'host-hang':
        return this.#hang(victim, random);
      case 'host-full':
        return this.#fill(victim[0]);
      default:
        return kind satisfies never;
    }
  }

  /** Unlike a kill, it closes no connection, so the others get neither an advisory nor "no responders". */
  #silence(victim: Host, others: readonly Host[], end: () => void): Repair {
    for (const { process } of victim) process?.pause();
    const join = this.#cut(victim, others);
    return () => {
      join();
      end();
    };
  }

  /** One process stops with its connections open. The repair is the watchdog's: a kill and a start. */
  #hang(host: Host, random: Prng): Repair {
    const hung = host[random.below(host.length)]?.process;
    hung?.pause();
    return () => {
      hung?.kill();
      this.#start(host);
    };
  }

  #fill(replica: SimReplica): Repair {
    replica.disk.drive.full = true;
    return () => {
      replica.disk.drive.full = false;
      this.#world.startReplica(replica);
    };
  }

  /** The hosts boot within a second of each other. */
  #cutPower(hosts: readonly Host[], random: Prng): Repair {
    for (const { process } of hosts.flat()) process?.kill();
    return () => {
      for (const host of hosts) this.#world.scheduler.after(random.below(1_000), () => this.#reboot(host));
    };
  }

  #reboot(host: Host): void {
    for (const { process } of host) process?.kill();
    this.#start(host);
  }

  /** Those of its processes that do not run. */
  #start([replica, worker, plane]: Host): void {
    this.#world.startReplica(replica);
    this.#world.startWorker(worker);
    this.#world.startPlane(plane);
  }

  #cut(victim: Host, peers: readonly Host[]): Repair {
    const { network } = this.#world;
    const set = (state: 'cut' | 'join'): void => {
      for (const own of victim)
        for (const peer of peers.flat()) {
          network[state](own.id, peer.id);
          network[state](peer.id, own.id);
        }
    };
    set('cut');
    return () => set('join');
  }

  #loseMessages(victim: Host, random: Prng): Repair {
    const { network } = this.#world;
    const isOwn = (id: string): boolean => victim.some((member) => member.id === id);
    network.fateOf = (from, to) => ({
      isLost: isOwn(from) !== isOwn(to) && random.below(100) < LOSS_PCT,
      lateMs: 0,
      keepsOrder: true,
      againMs: undefined,
    });
    return () => void (network.fateOf = undefined);
  }

  #demandService(hosts: readonly Host[]): void {
    const { clients } = this;
    if (clients === undefined) return;
    for (const fn of clients.functions.filter(({ updates }) => updates.acknowledged > 0))
      for (const [, , plane] of hosts) {
        let isServed = false;
        void clients.call(fn, plane).then((ok) => (isServed = ok));
        this.#world.scheduler.after(LONGEST_HOST_FAULT_MS - CALL_AFTER_MS, () => {
          if (!isServed) this.#world.violation(`HOST: ${fn.updates.name} is not served through ${plane.id}`);
        });
      }
  }
}
