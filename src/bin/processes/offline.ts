/** Commands for the directory of a stopped replica: bootstrap, and recovery after the loss of a majority. */
import { FileLogStore } from '../../adapters/log-file/log-file.ts';
import { loadControlPlaneFile, type ControlPlaneFile } from '../../config/control-plane.ts';
import { foundersIn } from '../../control-plane/membership/members.ts';
import { foundedBy, votersOf, withChange, type Membership } from '../../core/raft/membership.ts';
import { BatonError } from '../../lib/errors.ts';
import { replicaId } from '../../lib/ids.ts';
import type { LogStore, OpenedStore } from '../../ports/log-store.ts';
import { membershipCodec } from '../../wire/membership-codec.ts';
import { logDirectory } from './data-directory.ts';

/** Creates the directory of one replica of a new cluster. @throws BatonError `already-exists` */
export async function bootstrap(path: string, replica: string): Promise<string> {
  const file = loadControlPlaneFile(path);
  if (replicaId(replica, '--replica') !== file.replica) {
    throw new BatonError(
      'invalid-argument',
      `--replica: the configuration file is for replica ${file.replica}, not ${replica}`,
      {
        fields: { path: '--replica' },
        hint: 'pass the replica ID from the file; this check prevents bootstrapping the wrong replica',
      },
    );
  }
  const store = new FileLogStore(logDirectory(file.dataDir));
  const opened = await store.open();
  if (opened.kind !== 'empty') {
    await store.close();
    const isWhole = opened.kind === 'ready';
    throw new BatonError(
      'already-exists',
      isWhole
        ? `${file.dataDir} already contains a replica`
        : `${file.dataDir} contains incomplete replica data (damaged: ${opened.what})`,
      {
        fields: { path: 'dataDir' },
        hint: isWhole
          ? 'bootstrap only new clusters; if a replica lost its directory, start it and it rejoins'
          : 'after an interrupted bootstrap, delete the directory and bootstrap again; in an existing cluster, start the replica and it rejoins',
      },
    );
  }
  await store.create({
    cluster: file.cluster,
    replica: file.replica,
    epoch: 1,
    incarnationMs: 0,
    voter: true,
    votesAboveTerm: 0,
  });
  await store.close();
  return `replica ${file.replica} of cluster ${file.cluster} is ready to start`;
}

/**
 * Restores this replica's vote under a higher epoch, without asking the others. Acknowledged entries that are missing in this directory are lost.
 * An epoch is never used twice: replicas that were recovered a different number of times ignore each other until they reach the same epoch.
 * @param isAlone removes all other members
 */
export async function recover(path: string, isAlone = false): Promise<string> {
  const file = loadControlPlaneFile(path);
  const store = new FileLogStore(logDirectory(file.dataDir));
  const opened = await store.open();
  if (opened.kind !== 'ready') {
    await store.close();
    throw new BatonError(
      'not-bootstrapped',
      `${file.dataDir} contains no data to recover from (${opened.kind})`,
      {
        fields: { path: 'dataDir' },
        hint: 'copy the data directory of the best surviving replica here first, then recover on a majority of replicas',
      },
    );
  }
  const recorded = lastMembership(opened);
  const voters = recorded === undefined ? file.members.map(({ id }) => id) : votersOf(recorded);
  if (!voters.includes(file.replica)) {
    await store.close();
    throw new BatonError(
      'invalid-argument',
      `replica: ${file.replica} is not a voter in the log of ${file.dataDir}`,
      {
        fields: { path: 'replica' },
        hint: `recover this directory as one of ${voters.join(', ')}`,
      },
    );
  }
  const epoch = opened.identity.epoch + 1;
  await store.setIdentity({
    ...opened.identity,
    replica: file.replica,
    epoch,
    voter: true,
    votesAboveTerm: 0,
    founders: [],
  });
  // After the identity: the other replicas must never receive this entry under their epoch.
  if (isAlone) await removeOthers(store, opened, recorded ?? foundedBy(voters), file);
  await store.close();
  if (isAlone)
    return `replica ${file.replica} is the only member in epoch ${epoch}; start it, and add replicas under new ids`;
  const of = recorded === undefined ? '' : ` of ${voters.join(', ')}`;
  return `replica ${file.replica} is a voter again in epoch ${epoch}; before starting any replica, repeat this on a majority${of} until each reports epoch ${epoch}`;
}

type Directory = Extract<OpenedStore, { kind: 'ready' }>;

function lastMembership({ snapshot, entries }: Directory): Membership | undefined {
  const all = [...(snapshot === undefined ? [] : [snapshot]), ...entries];
  return all.flatMap(({ data }) => membershipCodec.find(data) ?? []).at(-1);
}

function removeOthers(
  store: LogStore,
  { hardState, snapshot, entries }: Directory,
  before: Membership,
  file: ControlPlaneFile,
): Promise<void> {
  const others = before.members.filter(({ id }) => id !== file.replica);
  const after = others.reduce((membership, { id }) => withChange(membership, { kind: 'remove', id }), before);
  const members = foundersIn(file).filter(({ id }) => id === file.replica);
  const index = (entries.at(-1)?.index ?? snapshot?.index ?? 0) + 1;
  const term = hardState.term + 1;
  return store.save({
    hardState: { term, vote: '', commit: hardState.commit },
    entries: [{ index, term, data: membershipCodec.encode({ ...after, index, members }) }],
    snapshot: undefined,
  });
}
