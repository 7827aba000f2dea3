/**
 * The cgroups, root directories and addresses of a template's clones. Their cgroups are siblings of the
 * jail's, because version 2 allows no process in a parent.
 */
import { closeSync, openSync } from 'node:fs';
import { rmdir, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { systemClock } from '../../os/clock.ts';
import type { SandboxSpec } from '../../core/model/function.ts';
import { BatonError } from '../../lib/errors.ts';
import { holdsWithin } from '../../lib/waiting.ts';
import type { CloneAddress, CloneGroup, CloneRoots, CloneSite } from '../clones/site.ts';
import { cgroupMembers, moveToCgroup } from '../process/memory/cgroup.ts';
import { send } from '../process/inspection/proc.ts';
import type { WrittenFiles } from '../process/inspection/written-files.ts';
import type { CpuShare, JailCgroups } from './cgroups.ts';
import { openCloneRoots } from './clone-roots.ts';
import type { Keeper } from './keeper.ts';
import { jailAccepts } from './kernel/probe.ts';
import type { SandboxNetwork, SandboxNetworks } from './network/network.ts';
import { CgroupOomKiller } from './oom-killer.ts';
import { memoryLimitOf, scratchMiBOf } from '../../core/model/functions/memory.ts';

/** A clone's page tables, and the pages that the template has changed since its fork. */
const TEMPLATE_MIB_PER_CLONE = 4;
const CLONES_PER_RAISE = 16;
/** With `limits.clonesPerTemplate`, they stay below the ports of outgoing connections. */
const FIRST_PORT = 10_000;
const REMOVAL = { everyMs: 5, timeoutMs: 5_000 };

export interface TemplateJail {
  readonly id: string;
  readonly cpu: CpuShare | undefined;
  readonly cgroups: JailCgroups;
  readonly keeper: Keeper;
  readonly networks: SandboxNetworks;
  readonly network: SandboxNetwork;
  /** Where data planes of other hosts reach this one. */
  readonly host: string | undefined;
  /** Its /run, as the host reaches it. */
  readonly run: string;
  readonly written: WrittenFiles;
}

export class JailCloneSite implements CloneSite {
  readonly #jail: TemplateJail;
  readonly #isModule: boolean;
  readonly #memoryLimitMiB: number;
  readonly #scratchMiB: number;
  #room = 0;

  constructor(jail: TemplateJail, spec: SandboxSpec) {
    this.#scratchMiB = scratchMiBOf(spec);
    this.#jail = jail;
    this.#isModule = spec.runtime === 'javascript';
    this.#memoryLimitMiB = memoryLimitOf(spec);
  }

  members(): readonly number[] {
    const [folder = ''] = this.#jail.cgroups.foldersOf(this.#jail.id);
    return cgroupMembers(folder);
  }

  async openRoots(template: number): Promise<CloneRoots> {
    const namespace = openSync(`/proc/${template}/ns/mnt`, 'r');
    // The pid may have passed to a process of the host.
    if (this.members().includes(template))
      return openCloneRoots(this.#jail.keeper, namespace, this.#scratchMiB, this.#jail.written);
    closeSync(namespace);
    throw new BatonError('io', 'its template has exited');
  }

  makeRoomFor(clones: number): void {
    if (clones <= this.#room) return;
    this.#room = clones + CLONES_PER_RAISE;
    const memoryLimitMiB = this.#memoryLimitMiB + this.#room * TEMPLATE_MIB_PER_CLONE;
    this.#jail.cgroups.limit(this.#jail.id, memoryLimitMiB);
  }

  makeGroup(number: number): CloneGroup {
    const { cgroups, id, cpu } = this.#jail;
    const name = `${id}-${number}`;
    cgroups.make(name);
    cgroups.limit(name, this.#memoryLimitMiB);
    cgroups.weigh(name, cpu);
    const folders = cgroups.foldersOf(name);
    const freezer = cgroups.freezerOf(name);
    const kill = (): void => {
      for (const pid of cgroupMembers(folders[0] ?? '')) send(pid, 'SIGKILL');
    };
    const isRemoved = async (): Promise<boolean> => {
      kill();
      return (await Promise.all(folders.map(removeFolder))).every(Boolean);
    };
    return {
      add: async (pid) => {
        await Promise.all(folders.map((folder) => moveToCgroup(pid, folder)));
      },
      usedMiB: () => cgroups.usedMiB(name),
      mappedMiB: () => cgroups.mappedMiB(name),
      rereadMiB: () => cgroups.rereadMiB(name),
      usedCpuMs: () => cgroups.usedCpuMs(name),
      oomKiller: new CgroupOomKiller(folders[0] ?? ''),
      freeze: () => freezer.freeze(undefined),
      thaw: () => freezer.thaw(),
      kill,
      // One that stays is removed with the worker's own cgroup.
      remove: async () => {
        cgroups.releaseWeight(name);
        await holdsWithin(systemClock, isRemoved, REMOVAL);
      },
    };
  }

  async takeAddress(number: number): Promise<CloneAddress> {
    const { networks, network, host, run } = this.#jail;
    if (host !== undefined) {
      const { port, release, isForwarded } = await networks.forwardPort(network);
      const inside = { host: '0.0.0.0', port };
      return {
        inside,
        outside: `tcp:${host}:${port}`,
        workerPort: port,
        host: network.address,
        isReachable: isForwarded,
        release,
      };
    }
    if (this.#isModule) {
      const isReachable = (): Promise<boolean> => Promise.resolve(true);
      const name = number.toString(36);
      const release = (): void => void unlink(join(run, name)).catch(() => undefined);
      return {
        inside: { path: join('/run', name) },
        outside: `unix:${join(run, name)}`,
        isReachable,
        release,
      };
    }
    const inside = { host: '0.0.0.0', port: FIRST_PORT + number };
    const outside = `tcp:${network.address}:${inside.port}`;
    // The server chooses its interface, and may listen on ::1.
    const isReachable = (): Promise<boolean> => jailAccepts(network.address, inside.port);
    return {
      inside,
      outside,
      workerPort: network.port,
      host: network.address,
      isReachable,
      release: () => undefined,
    };
  }
}

/** @returns false: it still has a process */
function removeFolder(folder: string): Promise<boolean> {
  return rmdir(folder).then(
    () => true,
    (error: NodeJS.ErrnoException) => error.code !== 'EBUSY',
  );
}
