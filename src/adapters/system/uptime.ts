/** The machine's uptime and the id of its boot. */
import { uptime } from 'node:os';
import { bootId } from '../../os/boot.ts';
import type { Uptime } from '../../ports/system.ts';

export const systemUptime: Uptime = {
  boot: bootId() || undefined,
  now: () => uptime() * 1_000,
};
