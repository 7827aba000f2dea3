/**
 * Creates the leader state (core/leader) of a new term for leadership.ts, from the configuration and the
 * replicated state. It knows the functions, but no workers or sandboxes yet.
 */
import { Leader } from '../../core/leader/leader.ts';
import type { Fence } from '../../core/model/fence.ts';
import { hashLane } from '../../lib/lanes.ts';
import type { ControlPlaneConfig, ControlPlanePorts } from '../config.ts';
import type { RaftDriver } from '../raft/raft-driver.ts';

/**
 * How long a deployment waits for data planes to send traffic to its revision. If the new revision does not
 * start in that time, the previous one may serve in its place (fallback.ts).
 */
export const FOLLOW_TIMEOUT_MS = 5_000;
const SANDBOX_OFFSETS = 1_000_000;

/** Call this once the term's first, empty entry is applied, so that the state is complete. */
export function newLeader(
  fence: Fence,
  config: ControlPlaneConfig,
  ports: Pick<ControlPlanePorts, 'clock' | 'bus' | 'nonce'>,
  raft: Pick<RaftDriver, 'state' | 'servers' | 'members' | 'status'>,
): Leader {
  const { state, servers } = raft;
  const { up, upSinceMs, server } = ports.bus.status();
  return new Leader(
    {
      fence,
      sandboxOffset: hashLane(`${ports.nonce} ${ports.clock.wall()}`) % SANDBOX_OFFSETS,
      suspicionMs: config.suspicionMs,
      leaseMs: config.leaseMs,
      hasNoPredecessor: config.isTemporary === true && fence.term === 1,
      workerHeartbeatMs: config.workerHeartbeatMs,
      overdueMs: 300,
      coldStartPaceMs: 100,
      decideEveryMs: 250,
      trialTimeoutMs: config.trialTimeoutMs,
      followTimeoutMs: FOLLOW_TIMEOUT_MS,
      placement: config.placement,
      secretsStampOf: (name) => state.tables.secrets.stampOf(name),
      isRollback: (name) => state.tables.order.of(name, 'traffic')?.choice.kind === 'rollback',
      quotas: state.tables.quotas.list(),
      // These are the URLs of the replicas from which workers fetch artifacts.
      get artifactSources() {
        const voters = raft.members.filter(({ isLearner }) => isLearner !== true);
        // The leader comes first. It has each new artifact, and its host is likely to be sound, because a
        // leader with a slow disk or network hands leadership over.
        const rank = (id: string): number => (id === config.replica ? 0 : 1);
        return voters.sort((a, b) => rank(a.id) - rank(b.id)).map(({ http }) => http);
      },
      // These are the sources that are reachable and have their vote.
      get soundSources() {
        const { reachable, nonVoters } = raft.status();
        return raft.members
          .filter(
            ({ id, isLearner }) => isLearner !== true && reachable.includes(id) && !nonVoters.includes(id),
          )
          .map(({ http }) => http);
      },
    },
    state.records(),
    ports.clock.now(),
    { up, upSinceMs, server, others: servers },
  );
}
