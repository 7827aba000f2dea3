/**
 * The jails in which the steps of backups and restores run (docs/internals/adr/0112-volume-jobs.md). They
 * have the root, the users and the limits of a function's jail, and nothing of any function. A step has no
 * network, or the host's own: it then reaches the store as the worker would, and no rule changes for others.
 */
import { randomBytes } from 'node:crypto';
import { chmodSync, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { copyFile } from 'node:fs/promises';
import { join } from 'node:path';
import { DEFAULT_CPU_MILLIS } from '../../core/model/functions/resources.ts';
import { limits } from '../../lib/limits.ts';
import { writeAtomically } from '../../os/atomic-file.ts';
import { textOf } from '../../os/kernel-files.ts';
import {
  HOST_LOCKS,
  JOB_PROGRAM,
  type StepNeeds,
  type StepPlaces,
  type StepProcess,
} from '../jobs/step-places.ts';
import { IS_NODE_HIDDEN } from '../process/commands/own-node.ts';
import { send } from '../process/inspection/proc.ts';
import { bindForJob } from '../volumes/scripts.ts';
import { bundleOf, HOST_NETWORK, NO_NETWORK, type Surroundings, type VolumeBind } from './bundle.ts';
import { INIT } from './init.ts';
import { JailFolder } from './jail-folder.ts';
import { JAIL_USERS } from './jail-users.ts';
import type { JailedPlaces } from './jailed-places.ts';
import { pathOfDescriptor } from './keeper.ts';
import type { RuntimeProcess } from './kernel/runtime-process.ts';
import { startRuntime } from './runtime-start.ts';

/** These paths are part of each backup. */
const INSIDE = {
  volume: '/tmp/volume',
  stage: '/tmp/stage',
  restic: '/tmp/restic',
  locks: '/tmp/locks',
} as const;
const NAME_FILES = ['hosts', 'resolv.conf'];
const BACKGROUND_CPU_MILLIS = Math.ceil(DEFAULT_CPU_MILLIS / 4);

export class JobJails implements StepPlaces {
  readonly #places: JailedPlaces;
  readonly #nameFile: string;

  /** @param directory the worker's own */
  constructor(places: JailedPlaces, directory: string) {
    this.#places = places;
    this.#nameFile = join(directory, 'jobs.name');
  }

  /** restic judges a lock by its host's name. So this is unique to the worker, and survives its restarts. */
  #hostname(): string {
    const stored = textOf(this.#nameFile).trim();
    if (stored !== '') return stored;
    const name = `baton-${randomBytes(8).toString('hex')}`;
    writeAtomically(this.#nameFile, `${name}\n`, { mode: 0o644 });
    return name;
  }

  async start(needs: StepNeeds): Promise<StepProcess> {
    await this.#places.prepare();
    const { keeper, cgroups, runtime, mounts, mark } = this.#places;
    const id = `job-${randomBytes(6).toString('hex')}`;
    const folder = join(mounts, id);
    const bundle = new JailFolder(keeper, folder);
    let running: RuntimeProcess | undefined;
    let closing: Promise<void> | undefined;
    const remove = async (): Promise<void> => {
      if (running?.exitCode === null) {
        if (running.signalCode === null) send(-running.pid, 'SIGKILL');
        await keeper.runBeside(runtime.command('delete', '--force', id)).catch(() => undefined);
      }
      await cgroups.remove(id);
      await bundle.remove();
    };
    const close = (): Promise<void> => (closing ??= remove());
    try {
      cgroups.make(id);
      cgroups.limit(id, limits.jobMemoryMiB);
      await bundle.make(undefined);
      const { around, uid } = await this.#furnish(needs, id, bundle);
      const argv = [...INIT, process.execPath, this.#places.share(JOB_PROGRAM)];
      const { outside, inside } = runtime.run(['--bundle', folder, id], argv, false);
      const env = { PATH: '/usr/bin:/bin:/run/current-system/sw/bin' };
      const first = { args: inside, env, cwd: '/', user: { uid, gid: uid, groups: [] } };
      const text = JSON.stringify({ annotations: runtime.annotations, ...bundleOf(first, around) });
      const plan = {
        argv: outside,
        env: { PATH: keeper.path, ...mark },
        mounts: bundle.namespace,
        network: undefined,
        cgroup: runtime.inheritsCgroup ? cgroups.entry(id) : undefined,
        input: join(folder, 'in'),
        attached: 'pipe',
        channel: undefined,
      } as const;
      running = await startRuntime(keeper, plan, { file: bundle.fromOutside('config.json'), text });
      const cpuMillis = needs.isBackground === true ? BACKGROUND_CPU_MILLIS : DEFAULT_CPU_MILLIS;
      cgroups.weigh(id, { name: 'volume job', cpuMillis });
      return { process: running, site: { ...INSIDE, isJailed: true, sharesLocks: !runtime.isGvisor }, close };
    } catch (error) {
      await close();
      throw error;
    }
  }

  /** @returns the jail's surroundings, and the user inside */
  async #furnish(
    needs: StepNeeds,
    id: string,
    bundle: JailFolder,
  ): Promise<{ around: Surroundings; uid: number }> {
    const { volume, stage, restic, writesVolume = false, hasNetwork = false } = needs;
    const { root, mounts, cgroups, runtime } = this.#places;
    const folder = join(mounts, id);
    const volumes: VolumeBind[] = [];
    const bind = (
      name: 'volume' | 'stage',
      source: string,
      marker: string,
      owner?: number,
    ): Promise<number> => {
      mkdirSync(bundle.fromOutside(name));
      const directory = join(folder, name);
      volumes.push({ destination: INSIDE[name], source: directory, isReadOnly: owner === undefined });
      return bindForJob({
        namespace: pathOfDescriptor(bundle.namespace),
        source,
        directory,
        id: marker,
        owner,
      });
    };
    const { first } = JAIL_USERS;
    const writer = volume && (await bind('volume', volume.path, volume.id, writesVolume ? first : undefined));
    // Under gVisor no user may read the files of others, and a volume's one writer owns them all.
    const uid = runtime.isGvisor ? Math.max(0, (writer ?? 0) - first) : 0;
    if (stage !== undefined) await bind('stage', stage, '', first + uid);
    if (restic !== undefined) {
      await copyFile(restic, bundle.fromOutside(INSIDE.restic));
      chmodSync(bundle.fromOutside(INSIDE.restic), 0o755);
    }
    const names = (hasNetwork ? NAME_FILES : []).map((name) => {
      writeFileSync(bundle.fromOutside(name), textOf(join('/etc', name)));
      chmodSync(bundle.fromOutside(name), 0o644);
      return [join('/etc', name), join(folder, name)] as const;
    });
    const node = IS_NODE_HIDDEN && { [process.execPath]: join(root, process.execPath) };
    // The jail's own /proc omits the locks of processes outside it.
    const hasLocks = needs.readsLocks === true && !runtime.isGvisor && existsSync(HOST_LOCKS);
    const around: Surroundings = {
      root,
      isRootWritable: false,
      shared: { '/tmp': join(folder, 'tmp'), ...Object.fromEntries(names), ...node },
      volumes,
      kernelFiles: hasLocks ? { [INSIDE.locks]: HOST_LOCKS } : {},
      network: hasNetwork ? HOST_NETWORK : NO_NETWORK,
      hostname: this.#hostname(),
      cgroup: cgroups.pathOf(id),
      isGvisor: runtime.isGvisor,
    };
    return { around, uid };
  }
}
