/**
 * The account of the log lines that a worker no longer has, so that the reply to a query can show the gap. It
 * has one entry for each function and reason, with the number of lines and their period.
 */
import type { DiscardedLines, DiscardReason } from '../model/messages/query.ts';
import type { LineBatch } from './line-queues.ts';

/** Returns the entry for these lines. Its `cursor` is the number of the last one. */
export function discardedOf({ uid, lines }: LineBatch, reason: DiscardReason): DiscardedLines {
  let [fromMs, toMs] = [Number.POSITIVE_INFINITY, 0];
  for (const { wallMs } of lines) {
    fromMs = Math.min(fromMs, wallMs);
    toMs = Math.max(toMs, wallMs);
  }
  return { uid, reason, lines: lines.length, fromMs, toMs, cursor: lines.at(-1)?.cursor ?? 0 };
}

/** Adds an entry to the account, and merges it with one of the same function and reason. */
export function withDiscarded(account: readonly DiscardedLines[], added: DiscardedLines): DiscardedLines[] {
  const known = account.find(({ uid, reason }) => uid === added.uid && reason === added.reason);
  if (known === undefined) return [...account, added];
  const sum = {
    ...known,
    lines: known.lines + added.lines,
    fromMs: Math.min(known.fromMs, added.fromMs),
    toMs: Math.max(known.toMs, added.toMs),
    cursor: Math.max(known.cursor, added.cursor),
  };
  return account.map((entry) => (entry === known ? sum : entry));
}
