/** Puts a configuration into effect: the files, then NATS, then the other processes. Each step can be repeated. */
import { isDeepStrictEqual } from 'node:util';
import type { Unit } from '../deployment/site.ts';
import { reloadNats } from './nats-reload.ts';
import { STOP_ORDER, unitsOf, type HostPaths } from './paths.ts';
import { acceptedSettingsFile, type HostRecord } from './record.ts';
import type { Services } from './services.ts';
import { writeHostFiles, type Wanted } from './write-files.ts';

export class Applier {
  readonly #paths: HostPaths;
  readonly #record: HostRecord;
  readonly #services: Services;
  /** Whether it was last started or stopped. A process that an operator has stopped since stays so until the agent restarts. */
  readonly #isStarted = new Map<Unit, boolean>();
  #isInstalled = false;

  constructor(paths: HostPaths, record: HostRecord, services: Services) {
    this.#paths = paths;
    this.#record = record;
    this.#services = services;
  }

  async apply(wanted: Wanted, signal: AbortSignal): Promise<void> {
    if (!this.#isInstalled) await this.#services.install();
    this.#isInstalled = true;
    await writeHostFiles(this.#paths, this.#record, wanted);
    const own = unitsOf(this.#record.isReplica);
    const run = own.filter((unit) => wanted.config.run.includes(unit));
    try {
      if (run.includes('nats')) {
        await this.#start(['nats']);
        await reloadNats(this.#paths, this.#services, signal);
      }
    } finally {
      // They can use the NATS servers of other hosts.
      await this.#restartForSettings(run, wanted);
      await this.#start(run);
      for (const unit of STOP_ORDER) if (own.includes(unit) && !run.includes(unit)) await this.#stop(unit);
    }
  }

  /** The agent goes last. */
  async stopAll(): Promise<void> {
    for (const unit of STOP_ORDER) await this.#stop(unit);
    await this.#services.stop('host');
  }

  async #restartForSettings(run: readonly Unit[], { settings }: Wanted): Promise<void> {
    const before = acceptedSettingsFile.read(this.#paths) ?? settings;
    for (const unit of run)
      if (unit !== 'nats' && !isDeepStrictEqual(before[unit], settings[unit]))
        await this.#services.restart(unit);
    acceptedSettingsFile.write(this.#paths, settings);
  }

  async #start(units: readonly Unit[]): Promise<void> {
    await this.#services.start(units.filter((unit) => this.#isStarted.get(unit) !== true));
    for (const unit of units) this.#isStarted.set(unit, true);
  }

  async #stop(unit: Unit): Promise<void> {
    if (this.#isStarted.get(unit) !== false) await this.#services.stop(unit);
    this.#isStarted.set(unit, false);
  }
}
