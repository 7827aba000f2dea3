/** Whether a worker starts its sandboxes in jails. */
import { examineHost, examineNetwork, networkFault, notIsolated } from '../../sandbox/jail/host.ts';
import type { WorkerFile } from '../../config/worker.ts';
import type { Logger } from '../../ports/system.ts';

export interface Jails {
  /** What starts them; undefined: there are none. */
  readonly runtime?: string;
  /** For people, if functions are not isolated or the network of jails is blocked: the cause and the fix. */
  readonly isolation?: string;
}

/** @throws BatonError `unavailable` if the file demands jails, and this host does not allow them */
export async function jailsFor(
  { runtime, isolation, ociRuntime, sandboxNetwork }: WorkerFile,
  logger: Logger,
): Promise<Jails> {
  if (runtime !== 'process') return {};
  if (isolation === 'none') return { isolation: 'none, as configured' };
  const host = { runtime: ociRuntime, sandboxNetwork };
  const report = await examineHost(host);
  if (report.isUndecided) {
    // If they really do not work, the worker fails visibly. Functions never lose their isolation to a busy host.
    logger.warn({ cause: report.obstacle }, 'the check of this host was inconclusive, so jails are used');
    return { runtime: ociRuntime };
  }
  if (report.canIsolate) {
    const fault = networkFault(await examineNetwork(host, false));
    if (fault === undefined) return { runtime: ociRuntime };
    logger.warn({ remedy: fault.hint }, fault.message);
    return { runtime: ociRuntime, isolation: `jail (${ociRuntime}): ${fault.message} — ${fault.hint}` };
  }
  if (isolation === 'jail') throw notIsolated(report);
  const { obstacle, remedy } = report;
  logger.warn({ remedy }, `functions are not isolated: ${obstacle}`);
  return { isolation: `none: ${obstacle} — ${remedy}` };
}
