/**
 * The durable store of asynchronous calls, close to one JetStream stream that keeps one message per subject
 * (ADR 37). test/unit/call-store/contract.ts specifies it.
 *
 * A key is tokens of `a-z`, `0-9` and `-`, joined by dots; the adapter adds its own subject prefix. Keys that
 * differ only in their last token form a group. In a filter, `*` matches one token and a final `>` all the
 * rest.
 *
 * Every method settles within a few seconds and does not retry. It rejects with a BatonError:
 *   `unsupported`  this installation has no store; the message is the reason, and the hint is the fix.
 *                  Nothing was written.
 *   `unavailable`  any other failure. A write may have taken effect, or may still do so, unless `isUnsent`
 *                  (lib/unsent.ts) holds.
 */
export interface RecordHead {
  readonly key: string;
  /** Rises with every write to the store, and starts at 1. */
  readonly seq: number;
  /** Printable ASCII without spaces at its ends, up to 4 KiB, possibly empty: a message header. */
  readonly meta: string;
}

export interface FollowedHead extends RecordHead {
  /** About what the record adds to the store's `bytes`. */
  readonly bytes: number;
}

export interface StoredRecord extends RecordHead {
  readonly body: Uint8Array;
}

export interface RecordWrite {
  readonly key: string;
  readonly meta: string;
  /** Up to `limits.callRecordBytes`. */
  readonly body: Uint8Array;
  /** The `seq` of the latest record in the key's group; 0: the group has none. */
  readonly expectedSeq: number;
  /** Whole seconds, at least 1. Without it the record stays until it is replaced or removed. */
  readonly ttlSeconds?: number | undefined;
}

/**
 * `written`: synced to disk on a majority. `conflict`: `expectedSeq` is wrong, or another write to the group
 * is in flight, so a read may not show the winner yet. `full`: the store is at `maxBytes`.
 */
export type WriteResult =
  { readonly kind: 'written'; readonly seq: number } | { readonly kind: 'conflict' | 'full' };

export interface StoreInfo {
  /**
   * 32 random hex digits, chosen when the stream is created. It keys the hash that makes call ids, so it is
   * never logged or shown.
   */
  readonly identity: string;
  readonly lastSeq: number;
  readonly bytes: number;
  /** Infinity: no limit is known. */
  readonly maxBytes: number;
  /** The servers whose copies do not respond. Undefined: the store has a single copy. */
  readonly silentCopies?: readonly string[] | undefined;
  /** The server with the only copy. Undefined: there are several, or no server. */
  readonly soleServer?: string | undefined;
  /** The servers with copies. Undefined: there are not several. */
  readonly group?: { readonly leader: string; readonly followers: readonly string[] } | undefined;
}

/** Never called from within `follow`, nor after `stop` or `onError`. */
export interface Follower {
  /**
   * In the order of `seq`. A record that was replaced or removed before its turn may be left out; removals
   * are not reported.
   */
  onRecord(head: FollowedHead): void;
  /** Once, after all matching records that existed when `follow` was called, even if there are none. */
  onCaughtUp(): void;
  /** Following has ended. The caller may follow again, after the last `seq` that it received. */
  onError(error: Error): void;
}

export interface CallStore {
  /** Creates the stream if there is none. Call it before the other methods. */
  info(): Promise<StoreInfo>;
  /** Compare-and-set. Replaces the record under the same key; the other records of the group stay. */
  write(record: RecordWrite): Promise<WriteResult>;
  /**
   * The latest record under a key, or in a group (`a.b.*`), as the stream's leader has it. One that is cut
   * off may be outdated.
   */
  read(filter: string): Promise<StoredRecord | undefined>;
  /** Does nothing if the record is already gone. Works in a full store. */
  remove(seq: number): Promise<void>;
  /**
   * Removes the matching records up to and including `untilSeq`. Works in a full store.
   * @returns their number
   */
  purge(filter: string, untilSeq: number): Promise<number>;
  /** Delivers the heads of the matching records after `afterSeq`: first the stored ones, then new ones. */
  follow(filter: string, afterSeq: number, follower: Follower): { stop(): void };
  /** Asks the leader of a store with a `group` to step down for one of its followers. */
  handOver?(to: string): Promise<void>;
  close(): Promise<void>;
}
