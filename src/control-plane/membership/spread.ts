/**
 * Copies artifacts before replica-changes.ts changes the voters, so that every acknowledged artifact is on a
 * majority of the new voters too. That includes uploads that no function names yet, and those that the leader
 * lacks. So it asks the replicas for their lists. Each acknowledged artifact is on a majority of the present
 * voters, so the lists of any such majority together name them all.
 */
import type { MemberView } from '../../api/server/backend.ts';
import { majorityOf } from '../../core/raft/membership.ts';
import { explain } from '../../lib/errors.ts';
import type { Digest, ReplicaId } from '../../lib/ids.ts';
import type { ArtifactPeers } from '../../ports/artifact-peers.ts';
import { transferMs, type Artifacts } from '../artifacts/artifacts.ts';

const COPY_TIMEOUT_MS = 30_000;

export interface Spread {
  readonly self: ReplicaId;
  /**
   * The old and new voters that Raft has contact with and that have not lost their disk, this one included.
   */
  readonly live: readonly MemberView[];
  /** The voters before the change. `after` has those after it. */
  readonly before: readonly ReplicaId[];
  readonly after: readonly ReplicaId[];
  readonly artifacts: Pick<Artifacts, 'list' | 'hold'>;
  readonly peers: ArtifactPeers;
  readonly isWanted: () => boolean;
  readonly onProgress: (line: string) => void;
}

/** The artifacts of each member, as their sizes by digest. */
type Holdings = Map<MemberView, Map<Digest, number>>;

export interface SpreadProblem {
  /** The new voters that do not respond, if that is the problem. */
  readonly silent: readonly ReplicaId[];
  readonly text: string;
}

/**
 * Copies the artifacts. It returns the problem, or undefined once every artifact is on a majority of the new
 * voters, and on the replica that is about to get its vote, if there is one.
 */
export async function spreadArtifacts(spread: Spread): Promise<SpreadProblem | undefined> {
  const { before, after } = spread;
  const errors: string[] = [];
  const holdings = await listAll(spread, errors);
  const isMajority = (voters: readonly ReplicaId[], members: readonly MemberView[]): boolean =>
    members.filter(({ id }) => voters.includes(id)).length >= majorityOf(voters.length);
  const isEnough = (members: readonly MemberView[]): boolean =>
    isMajority(after, members) &&
    after.every((id) => before.includes(id) || members.some((one) => one.id === id));
  const listed = [...holdings.keys()];
  if (!isMajority(before, listed) || !isEnough(listed)) {
    const silent = isEnough(listed) ? [] : after.filter((id) => !listed.some((one) => one.id === id));
    return { silent, text: errors[0] ?? 'too few replicas respond' };
  }
  const all = new Map([...holdings.values()].flatMap((stored) => [...stored]));
  const targets = listed.filter(({ id }) => after.includes(id));
  await Promise.all(targets.map((target) => fill(spread, holdings, all, target, errors)));
  for (const digest of all.keys())
    if (!isEnough(holdersOf(holdings, digest)))
      return { silent: [], text: errors.at(-1) ?? 'copying artifacts' };
  return undefined;
}

function holdersOf(holdings: Holdings, digest: Digest): MemberView[] {
  return [...holdings].filter(([, stored]) => stored.has(digest)).map(([member]) => member);
}

async function listAll({ self, live, artifacts, peers }: Spread, errors: string[]): Promise<Holdings> {
  const holdings: Holdings = new Map();
  const listOne = async (member: MemberView): Promise<void> => {
    try {
      const list = member.id === self ? artifacts.list() : await peers.list(member.http);
      holdings.set(member, new Map(list.map(({ digest, bytes }) => [digest, bytes])));
    } catch (error) {
      errors.push(`cannot list the artifacts of ${member.id}: ${explain(error)}`);
    }
  };
  await Promise.all(live.map(listOne));
  return holdings;
}

/**
 * Copies to one member the artifacts that it lacks. It ends at the first one that no other member can
 * provide.
 */
async function fill(
  spread: Spread,
  holdings: Holdings,
  all: ReadonlyMap<Digest, number>,
  target: MemberView,
  errors: string[],
): Promise<void> {
  const stored = holdings.get(target) ?? new Map<Digest, number>();
  for (const [digest, bytes] of all) {
    if (stored.has(digest)) continue;
    spread.onProgress(`copying artifacts to ${target.id}: ${stored.size} of ${all.size}`);
    for (const { http } of holdersOf(holdings, digest)) {
      if (stored.has(digest) || !spread.isWanted()) break;
      try {
        if (target.id === spread.self) await spread.artifacts.hold(digest, http);
        else await spread.peers.askToHold(target.http, digest, http, COPY_TIMEOUT_MS + transferMs(bytes));
        stored.set(digest, bytes);
      } catch (error) {
        errors.push(`cannot copy artifact ${digest} to ${target.id}: ${explain(error)}`);
      }
    }
    if (!stored.has(digest)) return;
  }
}
