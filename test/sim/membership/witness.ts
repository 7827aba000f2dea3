/**
 * Checks the leader's rules for a change in the messages that it sends, and each committed membership against
 * the previous one.
 */
import { votersOf, type Membership } from '../../../src/core/raft/membership.ts';
import type { RaftMessage } from '../../../src/core/raft/types.ts';
import type { Digest } from '../../../src/lib/ids.ts';
import { membershipCodec } from '../../../src/wire/membership-codec.ts';
import type { SimReplica } from '../members.ts';
import type { World } from '../world.ts';

const idsOf = ({ members }: Membership): string[] => members.map(({ id }) => id);
const without = (ids: readonly string[], others: readonly string[]): string[] =>
  ids.filter((id) => !others.includes(id));

export class MembershipWitness {
  readonly counts: Record<string, number> = {};
  /** Undefined until the first leader. */
  committed: Membership | undefined;
  readonly #world: World;
  /** By term: the indexes of its no-op and its membership entries. */
  readonly #guarded = new Map<number, Set<number>>();
  /** The committed memberships as text, by index. */
  readonly #byIndex = new Map<number, string>();
  readonly #acknowledged = new Set<Digest>();
  /** A lost disk held them. Only artifacts that functions name are restored after that. */
  readonly #excused = new Set<Digest>();

  constructor(world: World) {
    this.#world = world;
  }

  count(kind: string, by = 1): void {
    this.counts[kind] = (this.counts[kind] ?? 0) + by;
  }

  /**
   * A single voter commits without a message, so this is also called for each write, and before each check.
   */
  observe({ id, process, controlPlane }: SimReplica): void {
    if (process?.alive !== true || controlPlane?.isReady() !== true) return;
    const { committedMembership, commit } = controlPlane.raft();
    this.#onCommitted(id, committedMembership, commit);
  }

  observeAll(): void {
    for (const replica of this.#world.replicas) this.observe(replica);
  }

  onRaft(sender: SimReplica, { term, body }: RaftMessage): void {
    this.observe(sender);
    if (body.kind !== 'append') return;
    for (const { index, data } of body.entries.filter((entry) => entry.term === term)) {
      const isChange = membershipCodec.find(data) !== undefined;
      if (!isChange && data.length > 0) continue;
      const earlier = this.#guarded.get(term) ?? new Set();
      const open = [...earlier].find((other) => other < index && other > body.commit);
      if (isChange && open !== undefined)
        this.#violation(`${sender.id} appends a change at ${index} before its entry ${open} is committed`);
      this.#guarded.set(term, earlier.add(index));
    }
  }

  #violation(text: string): void {
    this.#world.violation(`membership safety: ${text}`);
  }

  #onCommitted(id: string, membership: Membership, commit: number): void {
    const before = (this.committed ??= membership);
    if (membership.index < before.index && commit >= before.index)
      this.#violation(`${id} has committed ${commit} without the membership of ${before.index}`);
    if (membership.index === 0) return;
    const text = JSON.stringify(membership);
    const known = this.#byIndex.get(membership.index);
    if (known !== undefined && known !== text)
      this.#violation(`${id} has another membership at ${membership.index}`);
    this.#byIndex.set(membership.index, text);
    if (membership.index <= before.index) return;
    this.committed = membership;
    const [added, removed] = [
      without(idsOf(membership), idsOf(before)),
      without(idsOf(before), idsOf(membership)),
    ];
    const promoted = without(votersOf(membership), votersOf(before));
    this.#world.tell(`members ${idsOf(membership).join(' ')}, voters ${votersOf(membership).join(' ')}`);
    if (added.length + removed.length + promoted.length > 1)
      this.#violation(`${membership.index} changes two replicas`);
    if (before.removed.some((gone) => added.includes(gone))) this.#violation(`${added.join()} is back`);
    this.count('added', added.length);
    this.count('promoted', promoted.length);
    this.count('removed', removed.length);
    for (const digest of this.#acknowledged) this.#demandMajority(digest);
  }

  acknowledged(digest: Digest): void {
    this.observeAll();
    this.#acknowledged.add(digest);
    this.count('uploads');
    this.#demandMajority(digest);
  }

  losesDisk({ disk }: SimReplica): void {
    for (const digest of disk.artifacts.keys()) this.#excused.add(digest);
  }

  #demandMajority(digest: Digest): void {
    if (this.committed === undefined || this.#excused.has(digest)) return;
    const voters: readonly string[] = votersOf(this.committed);
    const holders = this.#world.replicas.filter(
      ({ id, disk }) => voters.includes(id) && disk.artifacts.has(digest),
    );
    if (2 * holders.length <= voters.length)
      this.#world.violation(
        `artifact safety: ${holders.length} of ${voters.join(' ')} hold an acknowledged artifact`,
      );
  }
}
