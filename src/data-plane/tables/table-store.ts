/**
 * The format of the table file, from which a restarted data plane serves while there is no leader. tables.ts
 * reads and writes it. It has the functions (`specs`) and the endpoints, encoded as the leader's snapshots:
 *
 *   "BTT2", length of the specs (u32 LE), specs, endpoints, CRC-32C over all before it (u32 LE)
 *
 * "BTT1" is format 1, which is only read. It has the same layout, with owners by function instead of by
 * revision.
 */
import { BatonError } from '../../lib/errors.ts';
import { functionUid } from '../../lib/ids.ts';
import { crc32c } from '../../lib/crc32c.ts';
import type { SavedTable } from '../../core/endpoints/endpoint-replica.ts';
import type { SpecSnapshot } from '../../core/model/messages/broadcast.ts';
import { compareFence } from '../../core/model/fence.ts';
import {
  decodeEndpointSnapshot,
  decodeSpecSnapshot,
  encodeEndpointSnapshot,
  encodeSpecSnapshot,
} from '../../wire/broadcast-codec.ts';
import { splitEndpoints } from '../../wire/data-plane-codec.ts';

const MAGIC = 0x32545442;
const MAGIC_OF_FORMAT_1 = 0x31545442;
const HEADER = 8;
const TRAILER = 4;

export interface SavedTables {
  readonly specs: SpecSnapshot;
  readonly endpoints: SavedTable;
}

/** The file up to the end of the specs, and its checksum. */
interface EncodedSpecs {
  readonly specs: SpecSnapshot;
  readonly pieces: readonly Uint8Array[];
  readonly checksum: number;
}

/**
 * Encodes specs again only after a change: they are most of a large file, and endpoints change far more
 * often.
 */
export class SpecEncoder {
  #last: EncodedSpecs | undefined;

  encode(specs: SpecSnapshot): EncodedSpecs {
    if (this.#last === undefined || !isSame(this.#last.specs, specs)) this.#last = encodeSpecs(specs);
    return this.#last;
  }
}

/** Whether two snapshots are equal. Records are immutable, so comparing their references is enough. */
function isSame(a: SpecSnapshot, b: SpecSnapshot): boolean {
  return (
    compareFence(a.fence, b.fence) === 0 &&
    a.specIndex === b.specIndex &&
    a.voucherKey === b.voucherKey &&
    a.keys?.length === b.keys?.length &&
    (a.keys ?? []).every((key, i) => key === b.keys?.[i]) &&
    a.functions.length === b.functions.length &&
    (a.functions === b.functions || a.functions.every((fn, i) => fn === b.functions[i]))
  );
}

function encodeSpecs(specs: SpecSnapshot): EncodedSpecs {
  const bytes = encodeSpecSnapshot(specs);
  const header = new Uint8Array(HEADER);
  const view = new DataView(header.buffer);
  view.setUint32(0, MAGIC, true);
  view.setUint32(4, bytes.length, true);
  return { specs, pieces: [header, bytes], checksum: crc32c(bytes, crc32c(header)) };
}

/**
 * Encodes the file in pieces, each one when it is requested, so that large tables do not block other work.
 * All pieces are as of the call.
 */
export function* encodeTables(
  { specs, endpoints }: SavedTables,
  encoder: SpecEncoder = new SpecEncoder(),
): Generator<Uint8Array, void> {
  const encoded = encoder.encode(specs);
  yield* encoded.pieces;
  let { checksum } = encoded;
  const sum = (piece: Uint8Array): Uint8Array => {
    checksum = crc32c(piece, checksum);
    return piece;
  };
  // Concatenated encodings of a protobuf message decode as one merged message.
  const rest = { seq: 0, complete: false, withdrawn: [] };
  yield sum(encodeEndpointSnapshot({ ...endpoints, ...rest, endpoints: [] }));
  for (const part of splitEndpoints(endpoints.endpoints))
    yield sum(encodeEndpointSnapshot({ fence: endpoints.fence, owners: [], ...rest, endpoints: part }));
  const trailer = new Uint8Array(TRAILER);
  new DataView(trailer.buffer).setUint32(0, checksum, true);
  yield trailer;
}

/** @throws BatonError `damaged` */
export function decodeTables(bytes: Uint8Array): SavedTables {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const end = bytes.length - TRAILER;
  const magic = end >= HEADER ? view.getUint32(0, true) : 0;
  const isWhole =
    (magic === MAGIC || magic === MAGIC_OF_FORMAT_1) &&
    view.getUint32(end, true) === crc32c(bytes.subarray(0, end));
  const specsEnd = isWhole ? HEADER + view.getUint32(4, true) : 0;
  if (!isWhole || specsEnd > end) throw new BatonError('damaged', 'the table file is damaged');
  const specs = decodeSpecSnapshot(bytes.subarray(HEADER, specsEnd));
  const endpoints = decodeEndpointSnapshot(bytes.subarray(specsEnd, end));
  if (magic === MAGIC) return { specs, endpoints };
  return { specs, endpoints: { ...endpoints, owners: ownersFromFormat1(specs, endpoints.owners) } };
}

/**
 * Converts the owners of format 1. An owner is the data plane to which the others forward a revision's
 * requests. Format 1 has the function's uid instead of the revision, because a function had only one revision
 * then.
 */
function ownersFromFormat1({ functions }: SpecSnapshot, owners: SavedTable['owners']): SavedTable['owners'] {
  const revisions = new Map(functions.map(({ uid, revisions: [only] }) => [uid, only?.id]));
  return owners.flatMap(({ revision: uid, owner }) => {
    const revision = revisions.get(functionUid(uid));
    return revision === undefined ? [] : [{ revision, owner }];
  });
}
