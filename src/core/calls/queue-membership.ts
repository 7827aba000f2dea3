/**
 * Decides the next step that brings JetStream's servers, and the copies of the stream that stores
 * asynchronous calls, to the wanted servers. adapters/jetstream/servers.ts carries it out. JetStream has a
 * Raft group of its own, and the stream has another. A new server joins by itself. To evacuate a server is to
 * move the stream's copy away from it.
 *
 *   QM1  A live server is removed only after the stream has left it. JetStream drops a copy only once the
 *        remaining ones have caught up. A dead one is removed at once if another server leads the stream,
 *        because an evacuation would wait for its consumers for ever.
 *   QM2  A server is removed only if a majority of the remaining ones is up.
 *   QM3  The number of copies is lowered only when all are on wanted servers, because JetStream chooses which
 *        ones to drop.
 *   QM4  A group without a majority is forced only if exactly half of it is up, and the other half is
 *        unwanted. Every majority included a server of this half, so it has every acknowledged write.
 *   QM5  QM2 and QM4 do not apply to servers that the operator has given up. Writes that only those stored
 *        are lost.
 */

/** The present state of JetStream. Servers are named by `server_name`. */
export interface QueueView {
  /** The servers that have just responded, with JetStream enabled. */
  readonly up: readonly string[];
  /** The leader of JetStream's own Raft group, whose servers are `members`. */
  readonly leader: string | undefined;
  readonly members: readonly string[];
  /**
   * The number of servers that JetStream needs for a decision: a majority of the members, unless it was
   * lowered.
   */
  readonly quorum: number;
  /** The stream, or undefined if there is none. A string is the reason why its state is unknown. */
  readonly stream: StreamView | string | undefined;
}

export interface StreamView {
  readonly leader: string | undefined;
  /** The configured number of copies. */
  readonly copies: number;
  /** The servers that have a copy of the stream. */
  readonly holders: readonly string[];
  /** This is set while JetStream changes the holders. `to` is empty until it has chosen them. */
  readonly move: { readonly to: readonly string[]; readonly status: string } | undefined;
}

export type QueueStep =
  | { readonly kind: 'done' }
  | { readonly kind: 'wait'; readonly reason: string }
  | { readonly kind: 'evacuate' | 'remove'; readonly server: string }
  | { readonly kind: 'hand-over'; readonly to: string }
  | { readonly kind: 'resize'; readonly copies: number }
  | { readonly kind: 'lower-quorum'; readonly quorum: number };

const wait = (reason: string): QueueStep => ({ kind: 'wait', reason });
const within = (all: readonly string[], some: readonly string[]): string[] =>
  all.filter((one) => some.includes(one));
const without = (all: readonly string[], some: readonly string[]): string[] =>
  all.filter((one) => !some.includes(one));

/**
 * Returns the next step.
 * @param givenUp the servers that the operator has given up, which are removed even if no majority is up
 * (QM5)
 */
export function nextQueueStep(
  view: QueueView,
  wanted: readonly string[],
  maxCopies: number,
  givenUp: readonly string[] = [],
): QueueStep {
  const { up, leader, members, stream } = view;
  const forced = forcedStep(view, wanted, givenUp);
  if (forced !== undefined) return forced;
  // A leader that has lost its majority steps down only after some seconds.
  if (leader === undefined || within(members, up).length < view.quorum)
    return leader === undefined && hasLostUnwantedHalf(members, up, wanted)
      ? { kind: 'lower-quorum', quorum: members.length / 2 }
      : waitNamingDown('JetStream has no leader', view);
  if (typeof stream === 'string') return waitNamingDown(stream, view);
  const unwanted = without(members, wanted);
  const staying = within(members, wanted);
  const [leaving] = [...without(unwanted, up), ...unwanted];
  if (leaving !== undefined && staying.length > 0) return removal(leaving, view, stream, wanted);
  if (stream !== undefined && staying.length > 0) {
    if (stream.leader === undefined) return wait("the queue's stream has no leader");
    const target = Math.min(maxCopies, staying.length);
    const copies = Math.min(target, Math.max(stream.copies, within(staying, up).length));
    if (stream.move !== undefined) return wait(`the queue's stream is being copied: ${stream.move.status}`);
    if (copies !== stream.copies) return { kind: 'resize', copies };
    if (stream.holders.length !== copies)
      return wait(`the queue's stream has ${stream.holders.length} of ${copies} copies`);
  }
  const [missing] = without(wanted, [...members, ...givenUp]);
  return missing === undefined ? { kind: 'done' } : wait(`${missing} has not joined JetStream yet`);
}

function waitNamingDown(reason: string, { members, up }: QueueView): QueueStep {
  const down = without(members, up);
  return wait(down.length === 0 ? reason : `${reason}; down: ${down.join(', ')}`);
}

/**
 * Returns a step towards the removal of a server which was given up (QM5), or undefined if the usual steps
 * can continue.
 */
function forcedStep(
  { up, leader, members, quorum, stream }: QueueView,
  wanted: readonly string[],
  givenUp: readonly string[],
): QueueStep | undefined {
  const [live, down] = [within(members, up), without(members, up)];
  const [first] = within(down, givenUp);
  if (first === undefined || live.length === 0) return undefined;
  const isLed = leader !== undefined && live.length >= quorum;
  if (down.length >= live.length) {
    if (without(down, givenUp).length > 0) return undefined;
    if (leader === undefined) return { kind: 'lower-quorum', quorum: Math.floor(live.length / 2) + 1 };
    return isLed ? { kind: 'remove', server: first } : undefined;
  }
  const [server] = without(within(down, givenUp), wanted);
  const isStuck = typeof stream === 'string' || (stream !== undefined && stream.leader === undefined);
  return isLed && isStuck && server !== undefined ? { kind: 'remove', server } : undefined;
}

/** Returns the next step towards the removal of an unwanted server. */
function removal(
  server: string,
  { up, leader, members }: QueueView,
  stream: StreamView | undefined,
  wanted: readonly string[],
): QueueStep {
  const remaining = without(members, [server]);
  const [successor] = within(within(remaining, up), wanted);
  // A server is removed only if a majority of the remaining ones is up (QM2).
  if (successor === undefined || 2 * within(remaining, up).length <= remaining.length)
    return wait(`without ${server}, JetStream has no majority; down: ${without(remaining, up).join(', ')}`);
  if (stream !== undefined && stream.leader === undefined) {
    const isLost = stream.holders.includes(server) && hasLostUnwantedHalf(stream.holders, up, wanted);
    return isLost ? { kind: 'remove', server } : wait("the queue's stream has no leader");
  }
  // A dead server is removed at once if another one leads the stream. The stream must first leave a live one
  // (QM1).
  if (!up.includes(server) && stream?.leader !== server) return { kind: 'remove', server };
  if (stream?.move?.to.includes(server)) return { kind: 'evacuate', server };
  if (stream?.move !== undefined && (stream.move.to.length === 0 || stream.holders.includes(server)))
    return wait(`the queue's stream is leaving ${server}: ${stream.move.status}`);
  if (stream?.holders.includes(server)) return { kind: 'evacuate', server };
  return server === leader ? { kind: 'hand-over', to: successor } : { kind: 'remove', server };
}

/**
 * Whether exactly half of the group is down, and all of that half is unwanted. The other half then has every
 * acknowledged write (QM4).
 */
function hasLostUnwantedHalf(
  group: readonly string[],
  up: readonly string[],
  wanted: readonly string[],
): boolean {
  const lost = without(group, up);
  return lost.length > 0 && 2 * lost.length === group.length && within(lost, wanted).length === 0;
}
