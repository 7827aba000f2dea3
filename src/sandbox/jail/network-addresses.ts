/** Addresses and interfaces of sandboxes. They follow from a sandbox's port, so that workers of one host need no agreement. */
import { assert } from '../../lib/assert.ts';

/** RFC 2544 reserves it for benchmarks of network devices, so that no network in use has it. None of it leaves the host. */
export const SANDBOXES = '198.18.0.0/16';
/** The host, for its sandboxes. No sandbox has this address, because no port is below 1,024. */
export const GATEWAY = '198.18.0.1';
/** Fixed, so that nobody has to ask for it; of the locally administered kind, as {@link macOf}. */
export const GATEWAY_MAC = '02:00:c6:12:00:01';
/** What the names of all interfaces of sandboxes on the host begin with, whatever worker they belong to. */
export const INTERFACE = 'baton-';

/** The address of the sandbox with this port. */
export function addressOf(port: number): string {
  assert(port >= 1_024 && port < 65_536, 'a port that programs may listen on');
  return `198.18.${port >> 8}.${port & 255}`;
}

export function macOf(port: number): string {
  const byte = (value: number): string => value.toString(16).padStart(2, '0');
  return `02:00:c6:12:${byte(port >> 8)}:${byte(port & 255)}`;
}
