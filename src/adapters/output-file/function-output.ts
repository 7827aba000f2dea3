/**
 * The directory with one function's output: its segments, and `function.json` with its name and the account
 * of its discarded lines.
 */
import { constants } from 'node:fs';
import { mkdir, open, readdir, readFile, rm, stat, writeFile, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { DISCARD_REASONS } from '../../core/model/messages/query.ts';
import type { DiscardedLines, DiscardReason, LogOwner, LogRecord } from '../../core/model/messages/query.ts';
import { withDiscarded } from '../../core/worker/discarded.ts';
import type { FunctionUid } from '../../lib/ids.ts';
import { writeAtomicallyAsync } from '../../os/atomic-file.ts';
import { completeLinesOf, emptySegment, extended, indexNameOf, logNameOf } from './segment.ts';
import { runOf, segmentOfIndex, type Segment } from './segment.ts';
import { indexBytesOf, indexOf } from './word-index.ts';

const ACCOUNT = 'function.json';
const BLOCK_BYTES = 4_096;
const PRIVATE = { mode: 0o600 } as const;

const accountSchema = z.object({
  name: z.string(),
  discarded: z.array(
    z.object({
      reason: z.enum(DISCARD_REASONS),
      lines: z.int().min(0),
      fromMs: z.number(),
      toMs: z.number(),
      cursor: z.int().min(0),
    }),
  ),
});

const inBlocks = (bytes: number): number => Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES;
/** Includes the index that an open segment will get. */
const diskBytesOf = ({ bytes }: Segment): number => inBlocks(bytes) + inBlocks(indexBytesOf(bytes));

export class FunctionOutput implements LogOwner {
  readonly uid: FunctionUid;
  readonly folder: string;
  /** Empty while it has only lines of an earlier release. */
  name = '';
  /** Oldest first. New lines go to the last one, unless it has an index. */
  readonly segments: Segment[] = [];
  discarded: readonly DiscardedLines[] = [];
  /** Of its segments. */
  diskBytes = 0;
  #handle: FileHandle | undefined;
  #isAccountStored = true;
  #wasWritten = false;

  constructor(parent: string, uid: FunctionUid) {
    this.uid = uid;
    this.folder = join(parent, `${uid}`);
  }

  get openSegment(): Segment | undefined {
    const last = this.segments.at(-1);
    return last?.hasIndex === false ? last : undefined;
  }

  async load(): Promise<void> {
    const names = await readdir(this.folder);
    await this.#loadAccount();
    const indexed = new Map(
      names.flatMap((name) => segmentOfIndex(name) ?? []).map((one) => [one.first, one]),
    );
    const firsts = names.flatMap((name) => /^(\d+)\.log$/.exec(name)?.[1] ?? []).map(Number);
    // An index without its file stays, so that searches report the missing lines.
    for (const first of [...new Set([...firsts, ...indexed.keys()])].sort((a, b) => a - b)) {
      const segment = indexed.get(first) ?? (await this.#examine(first));
      if (segment.lines === 0) {
        await this.#removeFiles(segment);
        continue;
      }
      this.segments.push(segment);
      this.diskBytes += diskBytesOf(segment);
      // A crash may have left an incomplete line, so this incarnation begins a new segment.
      await this.closeSegment();
    }
  }

  setName(name: string): void {
    if (name === '' || name === this.name) return;
    this.name = name;
    this.#isAccountStored = false;
  }

  addDiscarded(discarded: DiscardedLines): void {
    this.discarded = withDiscarded(this.discarded, discarded);
    this.#isAccountStored = false;
  }

  /** @param content the encoded lines */
  async append(lines: readonly LogRecord[], content: Buffer): Promise<void> {
    if (await this.#isOpenSegmentCut()) await this.closeSegment();
    const known = this.openSegment;
    const segment = known ?? emptySegment(lines[0]?.cursor ?? 0);
    const path = join(this.folder, logNameOf(segment));
    try {
      if (known === undefined) await mkdir(this.folder, { recursive: true, mode: 0o700 });
      this.#handle ??= await open(path, constants.O_WRONLY | constants.O_CREAT, PRIVATE.mode);
      for (let at = 0; at < content.length;)
        at += (await this.#handle.write(content, at, content.length - at, segment.bytes + at)).bytesWritten;
    } catch (error) {
      await this.#handle?.truncate(segment.bytes).catch(() => undefined);
      await this.closeFile();
      // The next attempt begins a new segment, also if somebody has removed the directory.
      await (known === undefined ? rm(path, { force: true }) : this.closeSegment());
      throw error;
    }
    const longer = extended(segment, lines, content.length);
    if (known !== undefined) this.segments.pop();
    this.segments.push(longer);
    this.diskBytes += diskBytesOf(longer) - diskBytesOf(segment);
    this.#wasWritten = true;
  }

  /** If its index cannot be written, searches read the segment itself. */
  async closeSegment(): Promise<void> {
    const segment = this.openSegment;
    if (segment === undefined) return;
    await this.closeFile();
    const writeIndex = async (): Promise<void> => {
      const content = await readFile(join(this.folder, logNameOf(segment))).catch(() => Buffer.alloc(0));
      // An empty index excludes nothing, and its name still counts the lines.
      const index = content.length < segment.bytes ? '' : indexOf(content.subarray(0, segment.bytes));
      await writeFile(join(this.folder, indexNameOf(segment)), index, PRIVATE);
    };
    await writeIndex().catch(() => undefined);
    this.segments[this.segments.length - 1] = { ...segment, hasIndex: true };
  }

  async discardOldest(reason: DiscardReason): Promise<void> {
    const [segment] = this.segments;
    if (segment === undefined) return;
    if (!segment.hasIndex) await this.closeFile();
    await this.#removeFiles(segment);
    this.segments.shift();
    this.diskBytes -= diskBytesOf(segment);
    const { lines, fromMs, toMs, last: cursor } = segment;
    this.addDiscarded({ uid: this.uid, reason, lines, fromMs, toMs, cursor });
  }

  /** Stores the account, and closes the file unless it was written since the last call. */
  async tidy(): Promise<void> {
    if (!this.#wasWritten) await this.closeFile();
    this.#wasWritten = false;
    if (this.#isAccountStored) return;
    const path = join(this.folder, ACCOUNT);
    const discarded = this.discarded.map(({ uid: _uid, ...entry }) => entry);
    await mkdir(this.folder, { recursive: true, mode: 0o700 });
    await writeAtomicallyAsync(path, JSON.stringify({ name: this.name, discarded }));
    this.#isAccountStored = true;
  }

  async closeFile(): Promise<void> {
    const handle = this.#handle;
    this.#handle = undefined;
    await handle?.close().catch(() => undefined);
  }

  /** Another program may have truncated or removed the file. A write at the old offset would hide that. */
  async #isOpenSegmentCut(): Promise<boolean> {
    const segment = this.openSegment;
    if (segment === undefined) return false;
    const file = await stat(join(this.folder, logNameOf(segment))).catch(() => undefined);
    return (file?.size ?? 0) < segment.bytes;
  }

  /** A missing or damaged account costs no line. */
  async #loadAccount(): Promise<void> {
    const account = await readFile(join(this.folder, ACCOUNT), 'utf8')
      .then((text) => accountSchema.parse(JSON.parse(text)))
      .catch(() => undefined);
    this.name = account?.name ?? '';
    this.discarded = account?.discarded.map((entry) => ({ uid: this.uid, ...entry })) ?? [];
  }

  async #examine(first: number): Promise<Segment> {
    const content = completeLinesOf(await readFile(join(this.folder, logNameOf({ first }))));
    const run = runOf(this.uid, content, ['']);
    const lines = Array.from({ length: run.length }, (_, at) => run.lineAt(at) ?? []).flat();
    return extended(emptySegment(first), lines, content.length);
  }

  async #removeFiles(segment: Segment): Promise<void> {
    const names = [logNameOf(segment), indexNameOf(segment)];
    await Promise.all(names.map((name) => rm(join(this.folder, name), { force: true })));
  }
}
