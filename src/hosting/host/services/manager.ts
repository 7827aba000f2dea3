import type { Surroundings } from '../machine.ts';
import type { HostRecord } from '../record.ts';
import type { Services } from './services.ts';
import { Supervised } from './supervised.ts';
import { Systemd } from './systemd.ts';

/** The manager of this host's processes. */
export function servicesOf({ machine, paths }: Surroundings, record: HostRecord): Services {
  return record.usesSystemd ? new Systemd(machine, paths, record) : new Supervised(paths);
}
