/** Follows the volumes of a worker's configuration, and of the file beside it. A change restarts nothing. */
import { dirname, join } from 'node:path';
import { systemClock } from '../../os/clock.ts';
import { loadVolumesFile, VOLUMES_FILE, type VolumeSettings } from '../../config/volumes.ts';
import { explain } from '../../lib/errors.ts';
import { within } from '../../lib/waiting.ts';
import { PolledFiles } from '../../os/polled-files.ts';
import type { Logger } from '../../ports/system.ts';
import { VolumeWatch } from '../../sandbox/volumes/volume-watch.ts';

const POLL_MS = 1_000;
/** The worker's first report waits this long for its volumes. */
const FIRST_CHECK_MS = 1_000;

interface WorkerVolumes {
  readonly watch: VolumeWatch;
  onKey(volumes: VolumeSettings): void;
}

export async function followVolumes(
  configFile: string,
  first: VolumeSettings,
  hasJails: boolean,
  logger: Logger,
): Promise<WorkerVolumes> {
  const file = join(dirname(configFile), VOLUMES_FILE);
  const watch = new VolumeWatch(systemClock, hasJails);
  let ofKey = first;
  let ofFile: VolumeSettings = {};
  const apply = (): Promise<void> => {
    try {
      ofFile = loadVolumesFile(file);
    } catch (error) {
      logger.warn({ error: explain(error) }, 'cannot read the file of volumes; keeping the current ones');
    }
    const all = Object.entries({ ...ofFile, ...ofKey });
    return watch.set(all.map(([name, { path, for: allowed, id = '' }]) => ({ name, path, allowed, id })));
  };
  new PolledFiles([file], undefined, () => void apply()).poll(POLL_MS);
  await within(systemClock, FIRST_CHECK_MS, apply());
  return {
    watch,
    onKey(volumes) {
      ofKey = volumes;
      void apply();
    },
  };
}
