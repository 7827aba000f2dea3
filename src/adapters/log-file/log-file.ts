/**
 * A replica's Raft state in files.
 *
 *   identity        who this directory belongs to
 *   hard-0, hard-1  term and vote, written alternately; each file has two copies
 *   snapshot        the state at one index
 *   log-<n>         segments of chained records (records.ts); a record replaces everything from its first
 *                   index on
 *   mark            how much of which segment was last known to be durable; written later, never synced
 *
 *   LF1  `save` resolves only after fdatasync of everything in the batch, in the order of the calls;
 *   LF2  term and vote are durable before any entry of that term is, by one write and one sync, because
 *        elections wait for it. A crash can only destroy what was being written, not the previous state in
 *        the other file; a single damage destroys one copy of two. A missing file is damage, because it may
 *        have been the latest;
 *   LF3  after one failed write or fsync nothing is written any more: the state of the page cache is unknown.
 *        A disk without room for a compaction's snapshot is no such failure: nobody relies on that file yet,
 *        and it is removed;
 *   LF4  a torn tail of the last segment is cut, anything else that fails its checksum is reported as damage,
 *        and the files of a damaged directory are kept aside, never edited;
 *   LF5  a log that is intact only up to a point before its mark has lost acknowledged entries: that is
 *        damage, not a torn tail. A power failure may leave an older mark; behind the mark, records.ts tells
 *        a torn tail from damage;
 *   LF6  data that a killed process left in the page cache is made durable before this replica relies on it.
 *        An fsync is not enough: after a failed one, pages count as written that are not on the disk. So term
 *        and vote, and a log that goes beyond its mark, are written anew (Rebello et al., Can Applications
 *        Recover from fsync Failures?, ATC '20);
 *   LF7  the commit index is taken from the log's records, where it stands beside the entries that it covers.
 *        Term and vote are written before those: after a crash in between, a commit index stored with them
 *        would cover entries that were about to be replaced.
 */
import { join } from 'node:path';
import { assert } from '../../lib/assert.ts';
import { BatonError } from '../../lib/errors.ts';
import type { Files, OpenFile } from '../../ports/files.ts';
import type {
  HardState,
  LogStore,
  OpenedStore,
  SaveBatch,
  StoredEntry,
  StoredSnapshot,
  StoreIdentity,
} from '../../ports/log-store.ts';
import * as wire from '../../wire/gen/baton/v1/raft.ts';
import { encode } from '../../wire/wire-error.ts';
import { writeDurably } from '../system/durable-file.ts';
import { nodeFiles } from '../system/node-files.ts';
import { HardStateFiles } from './hard-state-files.ts';
import {
  beyond,
  damagedFolders,
  merged,
  ownFiles,
  readDirectory,
  segmentsOf,
  SLOTS,
  wasUsed,
  type StoredDirectory,
} from './read-directory.ts';
import { chainSeed, encodeRecord, seal } from './records.ts';
import { writeSnapshot } from './write-snapshot.ts';

const NEXT_SNAPSHOT = 'snapshot.next';
const LEADERS_SNAPSHOT = 'snapshot.tmp';
const SEGMENT_BYTES = 8 * 1024 * 1024;

interface Pending {
  readonly batch: SaveBatch;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

export class FileLogStore implements LogStore {
  readonly #directory: string;
  readonly #files: Files;
  readonly #hardStates: HardStateFiles;
  #unlock: (() => void) | undefined;
  #file: OpenFile | undefined;
  #mark: OpenFile | undefined;
  #segment = 0;
  #segmentBytes = 0;
  /** Size of the segment's first record, which has all entries that were kept. */
  #retainedBytes = 0;
  #chain = 0;
  #hard: HardState = { term: 0, vote: '', commit: 0 };
  #entries: StoredEntry[] = [];
  #snapshot: StoredSnapshot | undefined;
  #queue: Pending[] = [];
  #between: (() => Promise<void>)[] = [];
  #compactions: Promise<void> = Promise.resolve();
  #tail: Promise<void> = Promise.resolve();
  #identities: Promise<void> = Promise.resolve();
  #draining = false;
  #failed: Error | undefined;

  /**
   * Locks at once, so that a second replica ends before it opens artifacts, ports or the bus.
   * @throws BatonError `io`
   */
  constructor(directory: string, files: Files = nodeFiles) {
    this.#directory = directory;
    this.#files = files;
    this.#hardStates = new HardStateFiles(directory, files);
    if (files.exists(directory)) this.#lock();
  }

  #lock(): void {
    this.#unlock ??= this.#files.lock(this.#path('lock'));
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }

  async open(): Promise<OpenedStore> {
    if (!this.#files.exists(this.#directory)) return { kind: 'empty' };
    this.#lock();
    if (ownFiles(this.#files, this.#directory).length === 0) return { kind: 'empty' };
    const found = readDirectory(this.#files, this.#directory);
    if (typeof found === 'string') return { kind: 'damaged', what: found };
    const { identity, hardState, snapshot, entries, end } = found;
    this.#hard = hardState;
    this.#hardStates.restore(found.hardSeq, found.slotToRenew);
    this.#snapshot = snapshot;
    this.#entries = entries;
    this.#segment = end.segment;
    this.#segmentBytes = end.bytes;
    this.#retainedBytes = end.retainedBytes;
    this.#chain = end.chain;
    await this.#guard(() => this.#settle(found));
    const isEmpty = snapshot === undefined && entries.length === 0;
    const aside = isEmpty ? damagedFolders(this.#files, this.#directory) : [];
    const damagedLog = aside.findLast((folder) => wasUsed(this.#files, folder));
    return {
      kind: 'ready',
      identity,
      hardState,
      snapshot,
      entries: entries.slice(),
      tornBytes: end.tornBytes,
      ...(damagedLog !== undefined && { damagedLog }),
    };
  }

  /** LF6. A log that was left partly rewritten is written anew too. */
  async #settle({ isStale, isHardStateShort, end }: StoredDirectory): Promise<void> {
    // First, because on a full disk the next steps need the space of partly written files.
    for (const name of [NEXT_SNAPSHOT, LEADERS_SNAPSHOT])
      if (this.#files.exists(this.#path(name))) await this.#files.remove(this.#path(name));
    if (isHardStateShort) await this.#hardStates.replaceBoth(this.#hard);
    else await this.#hardStates.write(this.#hard);
    const segments = segmentsOf(this.#files, this.#directory);
    if (isStale) {
      // Partial segments are left by starts on a full disk, and would take up space that was freed since.
      const halves = segments.filter((segment) => segment > end.readFrom);
      if (halves.length > 0) await this.#removeSegments(halves);
      await this.#rewriteLog();
      return this.#writeMark();
    }
    const path = this.#path(`log-${this.#segment}`);
    if (end.tornBytes > 0) await this.#files.truncate(path, this.#segmentBytes);
    this.#file = await this.#files.open(path, 'append');
    await this.#file.datasync();
    await this.#removeSegments(segments.filter((segment) => segment < this.#segment));
  }

  async #writeMark(): Promise<void> {
    const view = Buffer.alloc(12);
    view.writeUInt32LE(this.#segment, 0);
    view.writeBigUInt64LE(BigInt(this.#segmentBytes), 4);
    const path = this.#path('mark');
    this.#mark ??= await this.#files.open(path, this.#files.exists(path) ? 'overwrite' : 'create');
    await this.#mark.write(seal(view), 0);
  }

  async create(identity: StoreIdentity): Promise<void> {
    this.#files.makeFolder(this.#directory);
    this.#lock();
    await this.#setAside();
    this.#hard = { term: 0, vote: '', commit: 0 };
    this.#hardStates.restore(0, SLOTS[0]);
    this.#entries = [];
    this.#snapshot = undefined;
    await this.#hardStates.replaceBoth(this.#hard);
    await this.#beginSegment(1);
    await this.#writeMark();
    // Last: without an identity the directory counts as empty.
    await this.setIdentity(identity);
  }

  /** LF4: damaged files are kept for an investigation. */
  async #setAside(): Promise<void> {
    await this.#closeFiles();
    const names = ownFiles(this.#files, this.#directory);
    if (names.length === 0) return;
    const number = damagedFolders(this.#files, this.#directory).length + 1;
    const aside = this.#path(`damaged-${number}`);
    this.#files.makeFolder(aside);
    for (const name of names) await this.#files.rename(this.#path(name), join(aside, name));
  }

  /** One after the other, because they use the same temporary file. */
  setIdentity(identity: StoreIdentity): Promise<void> {
    const bytes = seal(wire.StoredIdentity.encode({ founders: [], origin: 0, ...identity }).finish());
    const done = this.#identities.then(() =>
      this.#guard(() => writeDurably(this.#path('identity'), bytes, this.#files)),
    );
    this.#identities = done.catch(() => undefined);
    return done;
  }

  save(batch: SaveBatch): Promise<void> {
    if (this.#failed !== undefined) return Promise.reject(this.#failed);
    return new Promise((resolve, reject) => {
      this.#queue.push({ batch, resolve, reject });
      this.#kick();
    });
  }

  /** The work runs next, ahead of waiting saves. */
  #betweenSaves(work: () => Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#between.push(() => this.#guard(work).then(resolve, reject));
      this.#kick();
    });
  }

  #kick(): void {
    if (this.#draining) return;
    this.#draining = true;
    this.#tail = this.#tail.then(() => this.#drain());
  }

  /** Saves that arrived during an fsync become one write. */
  async #drain(): Promise<void> {
    while (this.#queue.length + this.#between.length > 0) {
      for (const work of this.#between.splice(0)) await work();
      const group = this.#queue;
      this.#queue = [];
      if (group.length === 0) continue;
      try {
        await this.#guard(() => this.#write(group.map(({ batch }) => batch)));
        for (const { resolve } of group) resolve();
        await this.#guard(() => this.#writeMark());
      } catch (error) {
        for (const { reject } of [...group, ...this.#queue]) reject(error as Error);
        this.#queue = [];
      }
    }
    this.#draining = false;
  }

  async #guard(work: () => Promise<void>): Promise<void> {
    if (this.#failed !== undefined) throw this.#failed;
    try {
      await work();
    } catch (cause) {
      this.#failed = new BatonError('io', 'the log store failed and accepts no more writes', { cause });
      throw this.#failed;
    }
  }

  async #write(batches: readonly SaveBatch[]): Promise<void> {
    let dirty = false;
    // One write for all of them, with a record each, so that a torn record does not affect the ones before
    // it.
    const records: Buffer[] = [];
    const writeRecords = async (): Promise<void> => {
      if (records.length > 0) await this.#writeOut(Buffer.concat(records.splice(0)));
    };
    for (const { hardState, entries, snapshot } of batches) {
      if (
        hardState !== undefined &&
        (hardState.term !== this.#hard.term || hardState.vote !== this.#hard.vote)
      ) {
        // LF2. Entries of an earlier batch are written and flushed at the end; they are of an older term.
        await this.#hardStates.write(hardState);
      }
      if (hardState !== undefined) this.#hard = hardState;
      if (snapshot !== undefined) {
        await writeRecords();
        this.#entries = [];
        await this.#replaceLog(snapshot);
        dirty = false;
      }
      if (entries.length > 0) {
        records.push(this.#encode(entries, false));
        this.#entries = merged(this.#entries, entries);
        dirty = true;
      }
    }
    if (!dirty) return;
    await writeRecords();
    await this.#file?.datasync();
    // The limit grows with what was kept, so that a long log is not rewritten with every batch.
    if (this.#segmentBytes > SEGMENT_BYTES + 2 * this.#retainedBytes) await this.#rewriteLog();
  }

  /** The next record of the chain, which the caller has to write. */
  #encode(entries: readonly StoredEntry[], reset: boolean): Buffer {
    // The first record's commit index covers nothing after that record: the power may fail in between.
    const lastIndex = (this.#snapshot?.index ?? 0) + entries.length;
    const commit = reset ? Math.min(this.#hard.commit, lastIndex) : this.#hard.commit;
    const payload = encode(wire.StoredEntries, { entries, commit, reset });
    const record = encodeRecord(payload, this.#chain);
    this.#chain = record.chain;
    return record.bytes;
  }

  async #writeOut(bytes: Buffer): Promise<void> {
    assert(this.#file !== undefined, 'an open store has a segment');
    await this.#file.write(bytes);
    this.#segmentBytes += bytes.length;
  }

  async #beginSegment(segment: number): Promise<void> {
    await this.#file?.close();
    this.#file = await this.#files.open(this.#path(`log-${segment}`), 'create');
    this.#segment = segment;
    this.#segmentBytes = 0;
    this.#chain = chainSeed(segment);
    await this.#writeOut(this.#encode(this.#entries, true));
    this.#retainedBytes = this.#segmentBytes;
    await this.#file.datasync();
    await this.#files.syncFolder(this.#directory);
  }

  /** A fresh segment that begins with everything kept; the older ones go once it is durable. */
  async #rewriteLog(): Promise<void> {
    const old = segmentsOf(this.#files, this.#directory);
    await this.#beginSegment(this.#segment + 1);
    await this.#removeSegments(old);
  }

  /** Durably: a segment that reappears after a power failure could be taken for the latest. */
  async #removeSegments(segments: readonly number[]): Promise<void> {
    for (const segment of segments) await this.#files.remove(this.#path(`log-${segment}`));
    await this.#files.syncFolder(this.#directory);
  }

  async #replaceLog(snapshot: StoredSnapshot): Promise<void> {
    await writeSnapshot(this.#files, this.#path(LEADERS_SNAPSHOT), snapshot);
    await this.#adoptSnapshot(LEADERS_SNAPSHOT, snapshot);
  }

  async #adoptSnapshot(name: string, snapshot: StoredSnapshot): Promise<void> {
    await this.#files.rename(this.#path(name), this.#path('snapshot'));
    await this.#files.syncFolder(this.#directory);
    this.#snapshot = snapshot;
    await this.#rewriteLog();
  }

  /** Saves wait only while the new segment is written, not for the snapshot. */
  compact(snapshot: StoredSnapshot, keepFrom: number): Promise<void> {
    assert(keepFrom <= snapshot.index + 1, 'nothing above the snapshot is dropped');
    const done = this.#compactions.then(() => this.#compact(snapshot));
    this.#compactions = done.catch(() => undefined);
    return done;
  }

  async #compact(snapshot: StoredSnapshot): Promise<void> {
    const isOverdue = (): boolean => snapshot.index <= (this.#snapshot?.index ?? 0);
    if (isOverdue()) return;
    await this.#writeNextSnapshot(snapshot);
    await this.#betweenSaves(async () => {
      // A snapshot from the leader may have arrived meanwhile.
      if (isOverdue()) return this.#files.remove(this.#path(NEXT_SNAPSHOT));
      this.#entries = beyond(snapshot, this.#entries);
      await this.#adoptSnapshot(NEXT_SNAPSHOT, snapshot);
    });
  }

  /**
   * LF3.
   * @throws BatonError `no-capacity` when the disk has no room for it: the log stays as it is, and the store
   *   continues
   */
  async #writeNextSnapshot(snapshot: StoredSnapshot): Promise<void> {
    let full: unknown;
    await this.#guard(async () => {
      try {
        await writeSnapshot(this.#files, this.#path(NEXT_SNAPSHOT), snapshot);
      } catch (error) {
        if (!isOutOfSpace(error)) throw error;
        full = error;
        const path = this.#path(NEXT_SNAPSHOT);
        if (this.#files.exists(path)) await this.#files.remove(path);
      }
    });
    if (full !== undefined)
      throw new BatonError('no-capacity', 'not enough disk space for a snapshot', { cause: full });
  }

  async #closeFiles(): Promise<void> {
    await this.#file?.close();
    await this.#mark?.close();
    this.#file = undefined;
    this.#mark = undefined;
  }

  async close(): Promise<void> {
    await this.#compactions;
    await this.#tail;
    await this.#closeFiles();
    this.#unlock?.();
    this.#unlock = undefined;
  }
}

function isOutOfSpace(error: unknown): boolean {
  return error instanceof Error && 'code' in error && error.code === 'ENOSPC';
}
