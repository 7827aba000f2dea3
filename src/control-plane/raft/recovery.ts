/**
 * Implements `baton recover --force`, the recovery by hand of a cluster that has lost its majority. It
 * restores a stopped replica's vote under a higher epoch, without asking the others. Acknowledged entries
 * that its directory lacks are lost.
 *
 *   FR1  A directory without data is refused, because such replicas would elect each other, and the
 *        cluster would be empty.
 *   FR2  Replicas form a cluster only if they were recovered from equal copies, and equally often. The
 *        identity's `origin` is a hash of the copy, and its epoch counts the recoveries.
 */
import { RECOVERY_PAGE } from '../../api/resources/problems/replica-problems.ts';
import { MetadataState } from '../../core/metadata/metadata-state.ts';
import { foundedBy, votersOf, withChange, type Membership } from '../../core/raft/membership.ts';
import { BatonError } from '../../lib/errors.ts';
import type { ReplicaId } from '../../lib/ids.ts';
import { hashLane } from '../../lib/lanes.ts';
import type { LogStore, OpenedStore } from '../../ports/log-store.ts';
import { membershipCodec } from '../../wire/membership-codec.ts';
import { decodeMetadataCommand, decodeMetadataSnapshot } from '../../wire/metadata-codec.ts';
import type { ControlPlaneConfig } from '../config.ts';
import { foundersIn } from '../membership/members.ts';

type Directory = Extract<OpenedStore, { kind: 'ready' }>;
type Config = Pick<ControlPlaneConfig, 'cluster' | 'replica' | 'members'> & { readonly dataDir: string };

export interface Recovered {
  readonly epoch: number;
  readonly voters: readonly ReplicaId[];
  // The remaining fields describe the recovered copy.
  readonly lastIndex: number;
  readonly lastTerm: number;
  readonly functions: number;
  readonly stateHash: string;
}

/**
 * Recovers one data directory.
 * @param isAlone whether to remove all other members
 * @throws BatonError before any change of the identity or the entries
 */
export async function recoverStore(store: LogStore, config: Config, isAlone: boolean): Promise<Recovered> {
  const opened = await store.open();
  if (opened.kind === 'empty') throw noData(config, 'empty');
  if (opened.kind === 'damaged') throw noData(config, `damaged: ${opened.what}`);
  const state = stateOf(opened, config);
  const membership = lastMembership(opened) ?? foundedBy(config.members.map(({ id }) => id));
  if (membership.index === 0 && !hasData(state)) throw noData(config, emptinessOf(opened));
  const voters = votersOf(membership);
  demandVoter(opened, voters, config);
  const lastIndex = state.appliedIndex;
  const lastTerm = (opened.entries.at(-1) ?? opened.snapshot)?.term ?? 0;
  const stateHash = state.hash();
  const epoch = opened.identity.epoch + 1;
  await store.setIdentity({
    ...opened.identity,
    replica: config.replica,
    epoch,
    origin: hashLane(`${lastIndex} ${lastTerm} ${stateHash}`) || 1,
    voter: true,
    votesAboveTerm: 0,
    founders: [],
  });
  // The entry that removes the others is written only after the new epoch is stored. The other replicas must
  // never receive it under their own epoch.
  if (isAlone) await removeOthers(store, opened, membership, config);
  return { epoch, voters, lastIndex, lastTerm, functions: state.size, stateHash };
}

/**
 * Returns the directory's state. It includes the entries above the commit index, since the next leader
 * commits them.
 */
function stateOf({ snapshot, entries }: Directory, { dataDir }: Config): MetadataState {
  try {
    const state = snapshot
      ? MetadataState.restore(decodeMetadataSnapshot(snapshot.data))
      : new MetadataState();
    for (const { index, data } of entries) state.apply(index, decodeMetadataCommand(data));
    return state;
  } catch (cause) {
    throw new BatonError('damaged', `the log in ${dataDir} cannot be read by this version`, {
      hint: 'run baton recover with the version of the replicas',
      cause,
    });
  }
}

/**
 * Whether the state has anything to recover. Entries alone are no sign of that, because the leader of an
 * empty cluster writes some by itself.
 */
function hasData(state: MetadataState): boolean {
  const [first] = state.backup();
  return first !== undefined || state.tables.hosts.version > 0;
}

function emptinessOf({ identity, damagedLog }: Directory): string {
  if (damagedLog !== undefined) return `its log was damaged, and is in ${damagedLog}`;
  return identity.voter ? 'it is of a new cluster' : 'a replica was started in it while it was empty';
}

function noData({ dataDir }: Config, reason: string): BatonError {
  return new BatonError('not-bootstrapped', `${dataDir} contains no data to recover from (${reason})`, {
    fields: { path: 'dataDir' },
    hint: `move it away, then put a copy of the survivor’s directory in its place; without a survivor, restore a backup (${RECOVERY_PAGE})`,
  });
}

function demandVoter({ identity }: Directory, voters: readonly ReplicaId[], config: Config): void {
  const { cluster, replica, dataDir } = config;
  if (identity.cluster !== cluster)
    throw new BatonError('wrong-cluster', `${dataDir} belongs to cluster ${identity.cluster}`, {
      fields: { path: 'dataDir' },
      hint: `replace it with the directory of a replica of ${cluster}`,
    });
  if (!voters.includes(replica))
    throw new BatonError('invalid-argument', `replica: ${replica} is not a voter in the log of ${dataDir}`, {
      fields: { path: 'replica' },
      hint: `recover this directory as one of ${voters.join(', ')}`,
    });
}

function lastMembership({ snapshot, entries }: Directory): Membership | undefined {
  const all = [...(snapshot === undefined ? [] : [snapshot]), ...entries];
  return all.flatMap(({ data }) => membershipCodec.find(data) ?? []).at(-1);
}

function removeOthers(
  store: LogStore,
  { hardState, snapshot, entries }: Directory,
  before: Membership,
  config: Config,
): Promise<void> {
  const others = before.members.filter(({ id }) => id !== config.replica);
  const after = others.reduce((membership, { id }) => withChange(membership, { kind: 'remove', id }), before);
  const members = foundersIn(config).filter(({ id }) => id === config.replica);
  const index = (entries.at(-1)?.index ?? snapshot?.index ?? 0) + 1;
  const term = hardState.term + 1;
  return store.save({
    hardState: { term, vote: '', commit: hardState.commit },
    entries: [{ index, term, data: membershipCodec.encode({ ...after, index, members }) }],
    snapshot: undefined,
  });
}
