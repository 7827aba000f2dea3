/** Whether a worker starts its sandboxes in jails. */
import { examineHost, notIsolated } from '../../sandbox/jail/host.ts';
import type { WorkerFile } from '../../config/worker.ts';
import type { Logger } from '../../ports/system.ts';

export interface Jails {
  /** What starts them; undefined: there are none. */
  readonly runtime?: string;
  /** For people, where functions are not isolated: why, and what to do. */
  readonly isolation?: string;
}

/** @throws BatonError `unavailable` if the file demands jails, and this host does not allow them */
export async function jailsFor(
  { runtime, isolation, ociRuntime }: WorkerFile,
  logger: Logger,
): Promise<Jails> {
  if (runtime !== 'process') return {};
  if (isolation === 'none') return { isolation: 'none, as configured' };
  const report = await examineHost({ runtime: ociRuntime });
  if (report.canIsolate) return { runtime: ociRuntime };
  if (isolation === 'jail') throw notIsolated(report);
  const { obstacle, remedy } = report;
  logger.warn({ remedy }, `functions are not isolated: ${obstacle}`);
  return { isolation: `none: ${obstacle} — ${remedy}` };
}
