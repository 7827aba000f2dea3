/**
 * Reads a replica's directory and tells a torn write from damage. It changes nothing.
 *
 *   - a segment's first record has everything that was kept, so segments before the last one with an intact
 *     first record are ignored;
 *   - nothing in a segment is acknowledged before the older segments are durably removed. So if an older one
 *     exists, a newer one without an intact first record is ignored, unless the mark, which is written later
 *     still, names it;
 *   - a torn tail was never acknowledged, and is cut, unless the log is then shorter than its mark;
 *   - anything else that fails its checksum is damage.
 */
import { join } from 'node:path';
import { clusterId, replicaId } from '../../lib/ids.ts';
import type { Files } from '../../ports/files.ts';
import type { HardState, StoredEntry, StoredSnapshot, StoreIdentity } from '../../ports/log-store.ts';
import * as wire from '../../wire/gen/baton/v1/raft.ts';
import { memberFrom } from '../../wire/membership-codec.ts';
import { PAGE_BYTES, scanSegment, unseal, type SegmentScan } from './records.ts';

export const SLOTS = ['hard-0', 'hard-1'] as const;
export type Slot = (typeof SLOTS)[number];

export function beside(slot: Slot): Slot {
  return slot === SLOTS[0] ? SLOTS[1] : SLOTS[0];
}

/** Where the log continues. */
export interface LogEnd {
  readonly segment: number;
  /** The segment to read from: newer ones have no intact first record. */
  readonly readFrom: number;
  readonly bytes: number;
  /** Size of the segment's first record. */
  readonly retainedBytes: number;
  readonly chain: number;
  readonly tornBytes: number;
}

export interface StoredDirectory {
  readonly identity: StoreIdentity;
  readonly hardState: HardState;
  readonly hardSeq: number;
  /**
   * The file in which term and vote are written anew, because the latest ones may be in the page cache alone.
   * The other file keeps a state that is on the disk. A file of an earlier version, with one page, may hold
   * the only copy, so the other file is written first.
   */
  readonly slotToRenew: Slot;
  /** One of the two is missing or of an earlier version, which wrote one page. */
  readonly isHardStateShort: boolean;
  readonly snapshot: StoredSnapshot | undefined;
  readonly entries: StoredEntry[];
  readonly end: LogEnd;
  /**
   * The log has to be written anew: a crash left entries that the snapshot covers, a partial first record, or
   * records that were never acknowledged.
   */
  readonly isStale: boolean;
}

/** Names of the store's own files in the directory. */
export function ownFiles(files: Files, directory: string): string[] {
  return files.list(directory).filter((name) => /^(identity|hard-[01]|snapshot|mark|log-\d+)$/.test(name));
}

export function segmentsOf(files: Files, directory: string): number[] {
  return files
    .list(directory)
    .map((name) => /^log-(\d+)$/.exec(name)?.[1])
    .filter((text) => text !== undefined)
    .map(Number)
    .sort((a, b) => a - b);
}

/** The folders with files that were set aside as damaged, oldest first. */
export function damagedFolders(files: Files, directory: string): string[] {
  const folders: string[] = [];
  for (;;) {
    const next = join(directory, `damaged-${folders.length + 1}`);
    if (!files.exists(next)) return folders;
    folders.push(next);
  }
}

/** False: its files are those of an interrupted creation. */
export function wasUsed(files: Files, folder: string): boolean {
  const created = new Set<string>([...SLOTS, 'mark', 'log-1']);
  if (ownFiles(files, folder).some((name) => !created.has(name))) return true;
  return scanSegment(files.read(join(folder, 'log-1')) ?? Buffer.alloc(0), 1).payloads.length > 1;
}

/** A text says what is damaged. */
export function readDirectory(files: Files, directory: string): StoredDirectory | string {
  const read = (name: string): Buffer | undefined => files.read(join(directory, name));
  const identity = readIdentity(read('identity'));
  if (identity === undefined) return 'identity';
  const hard = readHardState(read);
  if (typeof hard === 'string') return hard;
  const snapshot = readSnapshot(read('snapshot'));
  if (snapshot === 'damaged') return 'snapshot';
  const log = readLog(segmentsOf(files, directory), read);
  if (typeof log === 'string') return log;

  const base = snapshot?.index ?? 0;
  const replayed = log.entries.length;
  const entries = snapshot === undefined ? log.entries : beyond(snapshot, log.entries);
  // Term and vote are durable before the entries of that term. So entries of a later term show that they are
  // lost, not torn.
  if ((entries.at(-1)?.term ?? 0) > hard.state.term) return 'hard-0 and hard-1';
  if (entries.length > 0 && entries[0]?.index !== base + 1) return 'log (a gap after the snapshot)';
  // Committed entries were stored. If they are missing here, they were in a snapshot that is lost.
  if (log.commit > base + entries.length) return 'snapshot (committed entries are missing)';
  return {
    identity,
    // The commit index comes from the log: after a crash, one stored with term and vote could cover entries
    // that were to be replaced.
    hardState: { ...hardStateBeside(snapshot, hard.state), commit: log.commit },
    hardSeq: hard.seq,
    slotToRenew: hard.isOnePage ? beside(hard.slot) : hard.slot,
    isHardStateShort: SLOTS.some((slot) => (read(slot)?.length ?? 0) < 2 * PAGE_BYTES),
    snapshot,
    entries,
    end: log.end,
    isStale: log.isStale || entries.length < replayed,
  };
}

/**
 * A compaction runs ahead of waiting saves, so the snapshot may be of a term that was not saved yet. A vote
 * in that term would have been sent only after that save, so there was none.
 */
function hardStateBeside(snapshot: StoredSnapshot | undefined, hard: HardState): HardState {
  return snapshot === undefined || snapshot.term <= hard.term
    ? hard
    : { ...hard, term: snapshot.term, vote: '' };
}

/** The entries of a log that follow a snapshot; none, if the log has another history. */
export function beyond({ index, term }: StoredSnapshot, log: readonly StoredEntry[]): StoredEntry[] {
  const atBase = log.find((entry) => entry.index === index);
  if (atBase !== undefined && atBase.term !== term) return [];
  const rest = log.filter((entry) => entry.index > index);
  // Terms never fall within one log.
  return (rest[0]?.term ?? term) < term ? [] : rest;
}

function readIdentity(bytes: Buffer | undefined): StoreIdentity | undefined {
  const content = bytes === undefined ? undefined : unseal(bytes);
  if (content === undefined) return undefined;
  const { cluster, replica, epoch, incarnationMs, voter, votesAboveTerm, founders, origin } =
    wire.StoredIdentity.decode(content);
  return {
    cluster: clusterId(cluster),
    replica: replicaId(replica),
    epoch,
    incarnationMs,
    voter,
    votesAboveTerm,
    ...(founders.length > 0 && { founders: founders.map(memberFrom) }),
    ...(origin !== 0 && { origin }),
  };
}

interface ReadHardState {
  readonly slot: Slot;
  readonly isOnePage: boolean;
  readonly seq: number;
  readonly state: HardState;
}

/** Returns the later of the two stored states of term and vote, or a text that names the damage. */
function readHardState(read: (name: Slot) => Buffer | undefined): ReadHardState | string {
  let last: ReadHardState | undefined;
  let lost: Slot | undefined;
  for (const slot of SLOTS) {
    const bytes = read(slot) ?? Buffer.alloc(0);
    const isOnePage = bytes.length <= PAGE_BYTES;
    const whole = [bytes, bytes.subarray(PAGE_BYTES)].map(readPage).filter((page) => page !== undefined);
    if (whole.length === 0) lost = slot;
    for (const page of whole)
      if (last === undefined || page.seq >= last.seq) last = { ...page, slot, isOnePage };
  }
  if (last === undefined) return SLOTS.join(' and ');
  // The lost one may have been the latest. Not if the other has one page: an earlier version wrote the same
  // to both files.
  return lost === undefined || last.isOnePage ? last : lost;
}

/** Undefined: the page is torn or damaged. */
function readPage(bytes: Buffer): Pick<ReadHardState, 'seq' | 'state'> | undefined {
  const content = unseal(bytes);
  if (content === undefined) return undefined;
  const { term, vote, commit } = wire.StoredHardState.decode(content.subarray(4));
  return { seq: Buffer.from(content).readUInt32LE(0), state: { term, vote, commit } };
}

function readSnapshot(bytes: Buffer | undefined): StoredSnapshot | 'damaged' | undefined {
  if (bytes === undefined) return undefined;
  const content = unseal(bytes);
  if (content === undefined) return 'damaged';
  const view = Buffer.from(content.buffer, content.byteOffset, content.length);
  const index = Number(view.readBigUInt64LE(0));
  const term = Number(view.readBigUInt64LE(8));
  return { index, term, data: content.subarray(16) };
}

/**
 * Reads the mark, which records how far the log was acknowledged. Undefined: there is none, or it was torn.
 */
function readMark(bytes: Buffer | undefined): { segment: number; bytes: number } | undefined {
  const content = bytes === undefined ? undefined : unseal(bytes);
  if (content === undefined) return undefined;
  const view = Buffer.from(content);
  return { segment: view.readUInt32LE(0), bytes: Number(view.readBigUInt64LE(4)) };
}

interface ReadLog {
  readonly entries: StoredEntry[];
  readonly commit: number;
  readonly end: LogEnd;
  readonly isStale: boolean;
}

function readLog(segments: readonly number[], read: (name: string) => Buffer | undefined): ReadLog | string {
  const mark = readMark(read('mark'));
  const newest = segments.at(-1);
  if (newest === undefined) return 'log';
  const scans = segments.map((segment) => {
    const bytes = read(`log-${segment}`) ?? Buffer.alloc(0);
    return { segment, bytes, ...scanSegment(bytes, segment) };
  });
  const first = scans.findLastIndex(beginsLog);
  // A segment's first record is durable before older segments are removed, so one of them must be intact.
  if (first < 0) return `log-${segments[0] ?? newest}`;
  // After it there can be a partial first record of the next segment.
  const [begun, ...later] = scans.slice(first);
  if (begun === undefined) return 'log';
  if (begun.state === 'damaged') return `log-${begun.segment}`;
  if (mark !== undefined && mark.segment > begun.segment) return `log-${mark.segment}`;
  for (const { segment, payloads } of later) if (payloads.length > 0) return `log-${segment}`;
  const markedBytes = begun.segment === mark?.segment ? mark.bytes : 0;
  if (begun.goodBytes < markedBytes) return `log-${begun.segment} (truncated)`;

  let entries: StoredEntry[] = [];
  let commit = 0;
  for (const payload of begun.payloads) {
    const record = wire.StoredEntries.decode(payload);
    entries = merged(record.reset ? [] : entries, record.entries);
    commit = Math.max(commit, record.commit);
  }
  return {
    entries,
    commit,
    isStale: later.length > 0 || begun.goodBytes > markedBytes,
    end: {
      segment: newest,
      readFrom: begun.segment,
      bytes: begun.goodBytes,
      retainedBytes: begun.payloads[0]?.length ?? 0,
      chain: begun.chain,
      tornBytes:
        begun.bytes.length - begun.goodBytes + later.reduce((sum, { bytes }) => sum + bytes.length, 0),
    },
  };
}

function beginsLog({ payloads: [payload] }: SegmentScan): boolean {
  return payload !== undefined && wire.StoredEntries.decode(payload).reset;
}

/** `log` with everything from the first new entry on replaced, in place. */
export function merged(log: StoredEntry[], added: readonly StoredEntry[]): StoredEntry[] {
  const first = added[0];
  if (first === undefined) return log;
  const base = log[0]?.index ?? first.index;
  // Entries before a gap are covered by a snapshot.
  const remaining = first.index - base > log.length ? [] : log;
  remaining.length = Math.min(remaining.length, Math.max(0, first.index - base));
  for (const { index, term, data } of added) remaining.push({ index, term, data });
  return remaining;
}
