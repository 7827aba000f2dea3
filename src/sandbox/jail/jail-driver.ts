/** Sandboxes in jails of an OCI runtime. They run the same way as plain processes do. */
import type { SandboxDriver } from '../../ports/sandbox-driver.ts';
import { ProcessDriver, type ProcessDriverOptions } from '../process/process-driver.ts';
import { JailedPlaces, type JailOptions } from './jailed-places.ts';

export function jailDriver(options: ProcessDriverOptions & JailOptions): SandboxDriver {
  return new ProcessDriver(options, new JailedPlaces(options));
}
