/**
 * Checks the marker, the mounts and the free space of each volume of a worker, with one check of a volume at
 * a time.
 */
import { VOLUME_ID, VOLUME_MARKER, type VolumeOffer } from '../../core/model/functions/volume.ts';
import { explain } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import type { Clock } from '../../ports/system.ts';
import { innerDiskFault } from './inner-disk.ts';
import { inspectVolume } from './scripts.ts';

const HUNG_MS = 10_000;

/** An empty id accepts any marker. */
type Configured = Pick<VolumeOffer, 'name' | 'path' | 'allowed' | 'id'>;

interface Watched {
  /** Undefined until its first check has ended or is overdue. */
  offer?: VolumeOffer;
}

export class VolumeWatch {
  /** A new list after each change. */
  offers: readonly VolumeOffer[] = [];
  readonly #clock: Clock;
  readonly #hasJails: boolean;
  readonly #watched = new Map<string, Watched>();

  constructor(clock: Clock, hasJails: boolean) {
    this.#clock = clock;
    this.#hasJails = hasJails;
  }

  /** Resolves when the new ones have been checked, which is never for one that hangs. */
  async set(volumes: readonly Configured[]): Promise<void> {
    const wanted = new Map(volumes.map((volume) => [JSON.stringify(volume), volume]));
    for (const key of this.#watched.keys()) if (!wanted.has(key)) this.#watched.delete(key);
    this.#publish();
    const added = [...wanted].filter(([key]) => !this.#watched.has(key));
    await Promise.all(added.map(([key, volume]) => this.#watch(key, volume)));
  }

  async #watch(key: string, volume: Configured): Promise<void> {
    const watched: Watched = {};
    this.#watched.set(key, watched);
    const repeat = async (): Promise<void> => {
      if (this.#watched.get(key) !== watched) return;
      await this.#check(volume, watched);
      this.#clock.after(limits.processInfoMs, () => void repeat());
    };
    await repeat();
  }

  async #check(volume: Configured, watched: Watched): Promise<void> {
    const report = (found: Partial<VolumeOffer>): void => {
      watched.offer = {
        ...volume,
        id: watched.offer?.id ?? volume.id,
        fault: '',
        freeBytes: 0,
        totalBytes: 0,
        ...found,
      };
      this.#publish();
    };
    const overdue = this.#clock.after(HUNG_MS, () => report({ fault: 'its disk does not respond' }));
    try {
      const found = await inspectVolume(volume.path, volume.id);
      if (!VOLUME_ID.test(found.id)) report({ fault: `its marker ${VOLUME_MARKER} has no valid id` });
      else report({ ...found, fault: this.#hasJails ? innerDiskFault(volume.path) : '' });
    } catch (error) {
      report({ fault: explain(error) });
    }
    overdue.cancel();
  }

  #publish(): void {
    this.offers = [...this.#watched.values()].flatMap(({ offer }) => offer ?? []);
  }
}
