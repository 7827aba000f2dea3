/** Opens a replica's data directory and makes its Raft core, as a new incarnation. */
import { BatonError } from '../lib/errors.ts';
import type { ReplicaId } from '../lib/ids.ts';
import type { Incarnation } from '../core/model/fence.ts';
import { Raft } from '../core/raft/raft.ts';
import type { Member } from '../core/raft/membership.ts';
import type { OpenedStore, StoreIdentity } from '../ports/log-store.ts';
import { membershipCodec } from '../wire/membership-codec.ts';
import { COMMAND_VERSION } from '../wire/metadata-codec.ts';
import type { ControlPlaneConfig, ControlPlanePorts } from './config.ts';
import { foundersIn } from './membership/members.ts';

const SUCCESSOR_GRACE_MS = 30;

/**
 * Opens the directory, or joins as a replica without a vote where it is empty or damaged. The new incarnation is durable when it resolves.
 * @throws BatonError `wrong-cluster` when the directory belongs to another cluster or replica
 */
export async function openReplica(
  config: ControlPlaneConfig,
  ports: ControlPlanePorts,
): Promise<{ readonly identity: StoreIdentity; readonly raft: Raft }> {
  const { store, clock, logger } = ports;
  const opened = await openStore(config, ports);
  demandOurs(opened.identity, config);
  if (opened.tornBytes > 0)
    logger.info({ bytes: opened.tornBytes }, 'truncated an incomplete record at the end of the log');
  const incarnation: Incarnation = {
    ms: Math.max(opened.identity.incarnationMs + 1, Math.floor(clock.wall())),
    nonce: ports.nonce,
  };
  const founders = foundersOf(opened, config);
  const identity: StoreIdentity = { ...opened.identity, incarnationMs: incarnation.ms, founders };
  await store.setIdentity(identity);
  const { hardState, snapshot, entries } = opened;
  const raft = new Raft(
    {
      cluster: config.cluster,
      id: config.replica,
      members: founders.map(({ id }) => id),
      codec: membershipCodec,
      epoch: identity.epoch,
      incarnation,
      electionTimeoutMs: config.electionTimeoutMs,
      heartbeatMs: config.heartbeatMs,
      successorGraceMs: SUCCESSOR_GRACE_MS,
      commandVersion: COMMAND_VERSION,
      random: ports.random.fork('raft'),
    },
    {
      hardState: { term: hardState.term, vote: hardState.vote as ReplicaId | '', commit: hardState.commit },
      snapshot,
      entries,
      voter: identity.voter,
      votesAboveTerm: identity.votesAboveTerm,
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

/** A voter with entries has proven its list: a majority had the same. Until then the configuration may correct it. */
function foundersOf({ identity, snapshot, entries }: Ready, config: ControlPlaneConfig): readonly Member[] {
  const listed = foundersIn(config);
  const isProven = identity.voter && (snapshot !== undefined || entries.length > 0);
  const stored = identity.founders ?? [];
  if (!isProven || !stored.some(({ id }) => id === config.replica)) return listed;
  return stored.map((founder) => listed.find(({ id }) => id === founder.id) ?? founder);
}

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
