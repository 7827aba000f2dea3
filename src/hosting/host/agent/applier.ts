/**
 * Puts a configuration into effect: the files, then NATS, then the other processes. Each step can be
 * repeated.
 */
import { isDeepStrictEqual } from 'node:util';
import { systemClock } from '../../../os/clock.ts';
import { holdsWithin } from '../../../lib/waiting.ts';
import { isReady } from '../health.ts';
import { reloadNats } from './nats-reload.ts';
import { processesOf, STOP_ORDER, unitOf, type HostPaths, type HostProcess } from '../paths.ts';
import { acceptedSettingsFile, type HostRecord } from '../record.ts';
import type { Services } from '../services/services.ts';
import { writeHostFiles, type Wanted } from './write-files.ts';

const START_WAIT = { everyMs: 100, timeoutMs: 10_000 } as const;

export class Applier {
  readonly #paths: HostPaths;
  readonly #record: HostRecord;
  readonly #services: Services;
  /**
   * Whether it was last started or stopped. A process that an operator has stopped since stays so until the
   * agent restarts.
   */
  readonly #isStarted = new Map<HostProcess, boolean>();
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
    const own = processesOf(this.#record);
    const run = own.filter((unit) => wanted.config.run.includes(unitOf(unit)));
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
    const own = processesOf(this.#record);
    for (const unit of STOP_ORDER) if (own.includes(unit)) await this.#stop(unit);
    await this.#services.stop('host');
  }

  async #restartForSettings(run: readonly HostProcess[], { settings }: Wanted): Promise<void> {
    const before = acceptedSettingsFile.read(this.#paths) ?? settings;
    for (const unit of ['control-plane', 'data-plane', 'worker'] as const) {
      if (isDeepStrictEqual(before[unit], settings[unit])) continue;
      // In two halves, so that one serves meanwhile. One by one, their drains could outlast the wait of
      // `reload`.
      const all = run.filter((name) => unitOf(name) === unit);
      const middle = Math.ceil(all.length / 2);
      await Promise.all(all.slice(0, middle).map((name) => this.#services.restart(name)));
      // The second half then serves on, until `reload` goes back to the previous settings.
      if (all.length > 1 && (await this.#failsToStart(unit))) continue;
      await Promise.all(all.slice(middle).map((name) => this.#services.restart(name)));
    }
    acceptedSettingsFile.write(this.#paths, settings);
  }

  /** A process that is only slow does not count. */
  async #failsToStart(unit: HostProcess): Promise<boolean> {
    const exits = await this.#services.exits(unit);
    const isUp = await holdsWithin(systemClock, () => isReady(this.#paths, this.#record, unit), START_WAIT);
    return !isUp && (await this.#services.exits(unit)) > exits;
  }

  async #start(units: readonly HostProcess[]): Promise<void> {
    await this.#services.start(units.filter((unit) => this.#isStarted.get(unit) !== true));
    for (const unit of units) this.#isStarted.set(unit, true);
  }

  async #stop(unit: HostProcess): Promise<void> {
    if (this.#isStarted.get(unit) !== false) await this.#services.stop(unit);
    this.#isStarted.set(unit, false);
  }
}
