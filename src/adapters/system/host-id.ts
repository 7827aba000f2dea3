/** Identifies the machine of a worker, so that the leader can spread sandboxes over machines. */
import { createHash } from 'node:crypto';
import { hostname } from 'node:os';
import { systemUptime } from './uptime.ts';

/**
 * Cloned machines may share a name, so the id of the boot counts too. A container has a name of its own, and
 * gets its machine's from `BATON_HOST_NAME`. The result is short, because every heartbeat has it.
 */
export function hostId(env: NodeJS.ProcessEnv): string {
  const name = env['BATON_HOST_NAME'] || hostname();
  return createHash('sha256').update(`${name} ${systemUptime.boot}`).digest('base64url').slice(0, 11);
}
