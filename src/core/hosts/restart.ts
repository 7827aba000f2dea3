/**
 * Decides whether a host may restart for an upgrade. It may not while another replica host is restarting or
 * down, or has a stale copy of the queue of asynchronous calls. restarts.ts in the control plane calls this.
 */
import { BatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import { isServingReplica, natsServerOf, replicaOf, type Host } from '../model/cluster/host.ts';
import type { Facts } from './facts.ts';
import { isChangingReplica } from './steps.ts';

/**
 * Whether the host is restarting. An abandoned restart stops counting, so that it does not block other hosts.
 */
export const isRestarting = ({ restart }: Host, wallMs: number): boolean =>
  restart !== undefined && wallMs - restart.sinceMs < limits.hostRestartMs;

/**
 * Checks that the host may restart now.
 * @param lagging the NATS servers whose copy of the queue is down or behind
 * @throws BatonError `conflict`
 */
export function demandSafeRestart(facts: Facts, host: Host, lagging: readonly string[]): void {
  const refuse = (why: string, hint: string): never => {
    throw new BatonError('conflict', `cannot restart ${host.address}: ${why}`, { hint });
  };
  if (host.state !== 'active') refuse(`it is ${host.state}`, 'wait until baton host list shows it as active');
  for (const other of facts.table.list()) {
    if (other.number === host.number || !other.isReplica) continue;
    const { address } = other;
    const repair = `start it, or run baton host remove ${address}`;
    if (isRestarting(other, facts.wallMs))
      refuse(`${address} is restarting`, 'upgrade one host at a time; repeat an interrupted upgrade there');
    if (host.isReplica && isChangingReplica(other))
      refuse(`the replica host ${address} is ${other.state}`, 'wait until its join or removal has ended');
    if (!isServingReplica(other)) continue;
    if (!facts.members.some(({ id, isReachable }) => isReachable && id === replicaOf(other)))
      refuse(`replica ${replicaOf(other)} on ${address} is down`, repair);
    if (lagging.includes(natsServerOf(other)))
      refuse(
        `the queue’s copy on ${address} is down or behind`,
        `try again in a few seconds; if its NATS server is down, ${repair}`,
      );
  }
}
