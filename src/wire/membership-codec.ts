/**
 * A membership is field 300 of a command, and the same field at the start of a snapshot: one encoding serves
 * both.
 */
import type { Member, Membership, MembershipCodec } from '../core/raft/membership.ts';
import { replicaId } from '../lib/ids.ts';
import * as wire from './gen/baton/v1/membership.ts';
import { MetadataCommand } from './gen/baton/v1/metadata.ts';
import type { NumberReader } from './number-reader.ts';
import { encode, unpack } from './wire-error.ts';

/** Field 300 with a length, as a varint. */
const TAG = [0xe2, 0x12] as const;

const firstField = {
  decode(reader: NumberReader): wire.Membership {
    reader.uint32();
    return wire.Membership.decode(reader, reader.uint32());
  },
};

export function memberFrom({ id, grpc, http, isLearner }: wire.Member): Member {
  return { id: replicaId(id), grpc, http, isLearner };
}

function membershipFrom({ index, foundersHash, members, removed }: wire.Membership): Membership {
  return {
    index,
    foundersHash,
    members: members.map(memberFrom),
    removed: removed.map((id) => replicaId(id)),
  };
}

export const membershipCodec: MembershipCodec = {
  encode: (value) => encode(MetadataCommand, { command: { $case: 'membership', value } }),
  find: (data) =>
    data[0] === TAG[0] && data[1] === TAG[1]
      ? unpack('membership', firstField, data, membershipFrom)
      : undefined,
};
