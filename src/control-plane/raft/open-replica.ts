/**
 * Opens a replica's data directory and creates its Raft core from it, when the Raft driver starts. Each start
 * gets a new incarnation, a number that identifies this run of the process. Its time is stored, and is higher
 * than that of any earlier start in this directory, unless the directory was damaged and is created anew.
 */
import { BatonError } from '../../lib/errors.ts';
import type { ReplicaId } from '../../lib/ids.ts';
import { CURRENT_VERSION } from '../../core/model/capabilities.ts';
import type { Incarnation } from '../../core/model/fence.ts';
import { Raft } from '../../core/raft/raft.ts';
import type { OpenedStore, StoreIdentity } from '../../ports/log-store.ts';
import { membershipCodec } from '../../wire/membership-codec.ts';
import type { ControlPlaneConfig, ControlPlanePorts } from '../config.ts';
import { ReplicaIdentity } from './replica-identity.ts';

/** The head start in an election of the replica that a lost leader had named as its successor. */
const SUCCESSOR_GRACE_MS = 30;

/**
 * Opens the directory. If it is empty or damaged, the replica starts without a vote. The new incarnation is
 * durable when this resolves.
 * @throws BatonError `wrong-cluster` when the directory belongs to another cluster or replica
 */
export async function openReplica(
  config: ControlPlaneConfig,
  ports: ControlPlanePorts,
): Promise<{ readonly identity: ReplicaIdentity; readonly raft: Raft }> {
  const { store, clock, logger } = ports;
  const opened = await openStore(config, ports);
  demandOurs(opened.identity, config);
  if (opened.tornBytes > 0)
    logger.info({ bytes: opened.tornBytes }, 'truncated an incomplete record at the end of the log');
  const incarnation: Incarnation = {
    ms: Math.max(opened.identity.incarnationMs + 1, Math.floor(clock.wall())),
    nonce: ports.nonce,
  };
  const identity = new ReplicaIdentity(store, opened, config);
  await identity.update({ incarnationMs: incarnation.ms });
  const { hardState, snapshot, entries } = opened;
  const raft = new Raft(
    {
      cluster: config.cluster,
      id: config.replica,
      members: identity.founders.map(({ id }) => id),
      codec: membershipCodec,
      epoch: identity.epoch,
      incarnation,
      electionTimeoutMs: config.electionTimeoutMs,
      heartbeatMs: config.heartbeatMs,
      successorGraceMs: SUCCESSOR_GRACE_MS,
      commandVersion: CURRENT_VERSION,
      random: ports.random.fork('raft'),
    },
    {
      hardState: { term: hardState.term, vote: hardState.vote as ReplicaId | '', commit: hardState.commit },
      snapshot,
      entries,
      voter: opened.identity.voter,
      votesAboveTerm: opened.identity.votesAboveTerm,
    },
    clock.now(),
  );
  const [inUse, listed] = [raft.membership, config].map(({ members }) =>
    members
      .map(({ id }) => id)
      .sort()
      .join(' '),
  );
  if (inUse !== listed)
    logger.info(
      { members: inUse, listed },
      'using the members of the data directory; baton replica add and remove change them',
    );
  return { identity, raft };
}

type Ready = Extract<OpenedStore, { kind: 'ready' }>;

async function openStore({ cluster, replica }: ControlPlaneConfig, ports: ControlPlanePorts): Promise<Ready> {
  const { store, logger } = ports;
  let opened = await store.open();
  if (opened.kind !== 'ready') {
    const why = opened.kind === 'empty' ? 'the data directory is empty' : `damaged: ${opened.what}`;
    logger.warn({ why }, 'starting as a non-voter until the state is restored from the leader');
    await store.create({
      cluster,
      replica,
      epoch: 1,
      incarnationMs: 0,
      voter: false,
      votesAboveTerm: 0,
    });
    opened = await store.open();
  }
  if (opened.kind !== 'ready') throw new BatonError('io', 'the data directory cannot be created');
  return opened;
}

function demandOurs(identity: StoreIdentity, { cluster, replica }: ControlPlaneConfig): void {
  if (identity.cluster === cluster && identity.replica === replica) return;
  throw new BatonError(
    'wrong-cluster',
    `the data directory belongs to replica ${identity.replica} of cluster ${identity.cluster}`,
    { hint: `point dataDir at the directory of replica ${replica} of cluster ${cluster}` },
  );
}
