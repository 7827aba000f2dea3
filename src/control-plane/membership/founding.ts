/**
 * Starts a new cluster for `--bootstrap-if-new`. A replica that starts empty has no vote at first. Here it
 * takes its vote when no other replica has ever seen an election (core/raft/rejoin.ts). control-plane.ts runs
 * this at the replica's start.
 *
 * Replicas that have all lost their disks look like those of a new cluster. A running worker shows the
 * difference, because it still sends heartbeats to its last leader. A new cluster would stop that worker's
 * sandboxes, so the replica then waits for the operator. So does a replica whose log was damaged.
 */
import { sleep } from '../../lib/waiting.ts';
import { senderOf } from '../../wire/subjects.ts';
import type { ControlPlanePorts } from '../config.ts';
import type { Replica } from '../replica.ts';

const POLL_MS = 100;
/**
 * How long the replica listens for a worker. It is long enough for one to reconnect to a restarted NATS
 * server and send a heartbeat.
 */
const LISTEN_MS = 5_000;

/**
 * Founds the cluster if it is new. It gives up when the replica has a vote, knows of an election, or is
 * stopped, and it never rejects.
 */
export async function foundIfNew(
  replica: Replica,
  { clock, bus, logger }: Pick<ControlPlanePorts, 'clock' | 'bus' | 'logger'>,
): Promise<void> {
  const raft = replica.driver();
  if (raft.damagedLog !== undefined) return;
  const isUndecided = (): boolean => !replica.isStopped && !raft.status().voter && raft.status().term === 0;
  let witness: string | undefined;
  const subscription = bus.subscribe(replica.subjects.allHeartbeats, ({ subject }) => {
    witness = senderOf(subject);
  });
  let quietSinceMs = clock.now();
  while (isUndecided()) {
    if (!raft.status().mayFound || !bus.status().up) quietSinceMs = clock.now();
    if (clock.now() - quietSinceMs >= LISTEN_MS) break;
    await sleep(clock, POLL_MS);
  }
  subscription.unsubscribe();
  if (!isUndecided()) return;
  if (witness === undefined) {
    logger.info({}, 'all replicas are empty; starting a new cluster');
    return raft.found();
  }
  logger.error(
    { witness },
    'all replicas are empty, but this cluster had a leader before: bring back their volumes, or see docs/operate/repairs.md#all-replicas-lost-their-disks',
  );
}
