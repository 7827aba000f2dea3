/** Codecs for Raft messages. */
import type { ClockReading } from '../core/clock/cluster-time.ts';
import { replicaId, type ReplicaId } from '../lib/ids.ts';
import { unreachable } from '../lib/assert.ts';
import type { HistoryMark } from '../core/raft/history.ts';
import { SICKNESSES, type LogEntry, type RaftBody, type RaftMessage } from '../core/raft/types.ts';
import { incarnationFrom } from './common-codec.ts';
import * as wire from './gen/baton/v1/raft.ts';
import { fieldsOf, known, oneOf, pack, unpack, WireError } from './wire-error.ts';

type Body = NonNullable<wire.RaftMessage['body']>;

function bodyTo(body: RaftBody): Body {
  switch (body.kind) {
    case 'vote-request':
      return { $case: 'voteRequest', value: body };
    case 'vote-reply':
      return { $case: 'voteReply', value: body };
    case 'append':
      return { $case: 'append', value: body };
    case 'append-reply':
      return { $case: 'appendReply', value: body };
    case 'snapshot':
      return { $case: 'snapshot', value: body };
    case 'snapshot-reply':
      return { $case: 'snapshotReply', value: body };
    case 'timeout-now':
      return { $case: 'timeoutNow', value: {} };
    case 'removed':
      return { $case: 'removed', value: {} };
    case 'diverged':
      return { $case: 'diverged', value: body };
    case 'ping':
      return { $case: 'ping', value: body };
    case 'pong':
      return { $case: 'pong', value: body };
    case 'handover':
      return { $case: 'handover', value: body };
    case 'rejoin-request':
      return { $case: 'rejoinRequest', value: body };
    case 'rejoin-reply':
      return { $case: 'rejoinReply', value: body };
    default:
      return unreachable(body, 'raft message');
  }
}

const optionalReplica = (id: string): ReplicaId | '' => (id === '' ? '' : replicaId(id));

/** @throws WireError if the entries do not follow `prevIndex` without a gap */
function entriesFrom(entries: readonly wire.LogEntry[], prevIndex: number): LogEntry[] {
  return entries.map(({ index, term, data }, i) => {
    if (index !== prevIndex + 1 + i) throw new WireError('malformed', 'entries of an append');
    return { index, term, data };
  });
}

function bodyFrom(body: Body): RaftBody {
  switch (body.$case) {
    case 'voteRequest':
      return { kind: 'vote-request', ...fieldsOf(body.value) };
    case 'voteReply':
      return { kind: 'vote-reply', ...fieldsOf(body.value) };
    // Nearly all Raft messages are one of these two. Copying field by field is faster than a spread.
    case 'append': {
      const { prevIndex, prevTerm, entries, commit, round, successor } = body.value;
      return {
        kind: 'append',
        prevIndex,
        prevTerm,
        entries: entriesFrom(entries, prevIndex),
        commit,
        round,
        successor: optionalReplica(successor),
      };
    }
    case 'appendReply': {
      const { ok, index, hintTerm, refused, round } = body.value;
      return { kind: 'append-reply', ok, index, hintTerm, refused, round };
    }
    case 'snapshot':
      return { kind: 'snapshot', ...fieldsOf(body.value) };
    case 'snapshotReply':
      return { kind: 'snapshot-reply', ...fieldsOf(body.value) };
    case 'timeoutNow':
      return { kind: 'timeout-now' };
    case 'removed':
      return { kind: 'removed' };
    case 'diverged':
      return { kind: 'diverged', incarnation: incarnationFrom(body.value.incarnation) };
    case 'ping':
      return { kind: 'ping', number: body.value.number };
    case 'pong': {
      const links = body.value.links.map(({ to, promptMs }) => ({ to: replicaId(to), promptMs }));
      return { kind: 'pong', ...fieldsOf(body.value), links };
    }
    case 'handover':
      return { kind: 'handover', cause: oneOf('cause of a handover', SICKNESSES)(body.value.cause) };
    case 'rejoinRequest':
      return { kind: 'rejoin-request', nonce: body.value.nonce };
    case 'rejoinReply':
      return { kind: 'rejoin-reply', ...fieldsOf(body.value) };
    default:
      return unreachable(body, 'raft message');
  }
}

/** @param natsServer the NATS server that the sender is connected to */
export function encodeRaftMessage(
  message: RaftMessage,
  natsServer = '',
  padding?: Uint8Array,
  reading?: ClockReading,
  history?: HistoryMark,
): Uint8Array {
  const { cluster, epoch, memberHash, from, to, term, incarnation, commandVersion, voter, body } = message;
  return pack(wire.RaftMessage, {
    cluster,
    epoch,
    memberHash,
    from,
    to,
    term,
    incarnation,
    commandVersion,
    voter,
    natsServer,
    padding,
    history,
    wallMs: reading?.wallMs,
    agreedMs: reading?.agreedMs,
    hasMembership: message.hasMembership === true,
    body: bodyTo(body),
  });
}

export function decodeRaftMessage(bytes: Uint8Array): RaftMessage {
  return decodeRaftEnvelope(bytes).message;
}

/** Also returns the NATS server that the message was sent through, and the sender's times and history. */
export function decodeRaftEnvelope(bytes: Uint8Array): {
  readonly message: RaftMessage;
  readonly natsServer: string;
  readonly reading: ClockReading | undefined;
  readonly history: HistoryMark | undefined;
} {
  return unpack('raft message', wire.RaftMessage, bytes, (message) => ({
    message: {
      cluster: message.cluster,
      epoch: message.epoch,
      memberHash: message.memberHash,
      from: replicaId(message.from),
      to: replicaId(message.to),
      term: message.term,
      incarnation: incarnationFrom(message.incarnation),
      commandVersion: message.commandVersion,
      voter: message.voter,
      body: bodyFrom(known(message.body, 'raft message')),
      ...(message.hasMembership && { hasMembership: true }),
    },
    natsServer: message.natsServer,
    reading: readingFrom(message),
    history: message.history,
  }));
}

function readingFrom({ wallMs, agreedMs }: wire.RaftMessage): ClockReading | undefined {
  return wallMs !== undefined && Number.isFinite(wallMs + (agreedMs ?? 0)) ? { wallMs, agreedMs } : undefined;
}
