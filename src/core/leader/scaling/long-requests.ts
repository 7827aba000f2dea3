/** Decides from the responses of a revision that is limited by CPU whether it needs further sandboxes all the same (CL4). */
import type { RevisionNode } from '../nodes.ts';
import type { LeaderState } from '../state.ts';
import { edit } from './edit.ts';
import type { CpuLimit, Progress } from './tables.ts';

/** Several reviews fit the queue's timeout, and each covers several reports of the data planes. */
const REVIEW = { perQueueTimeout: 10, leastMs: 1_000, mostMs: 3_000 } as const;
/** Callers who give up need their responses sooner, not later. They cause starts only after this time without any response. */
const BLOCKED_MS = 10_000;
/** Of one core. For cheaper requests, the starts would cost a batch more than they save. */
const BATCH_REQUEST_MS = 400;

export function progressOf(s: LeaderState, { history, load }: RevisionNode, before?: Progress): Progress {
  const { requests = 0, abandoned = 0 } = history ?? {};
  const responses = requests - abandoned;
  const respondedMs = responses > (before?.responses ?? responses) ? s.nowMs : before?.respondedMs;
  return { atMs: s.nowMs, responses, abandoned, load, respondedMs };
}

export function reviewLongRequests(s: LeaderState, node: RevisionNode, limit: CpuLimit, ready: number): void {
  const before = limit.reviewed;
  const wantedMs = node.spec.routing.queueTimeoutMs / REVIEW.perQueueTimeout;
  if (s.nowMs - before.atMs < Math.min(REVIEW.mostMs, Math.max(REVIEW.leastMs, wantedMs))) return;
  edit(limit).reviewed = progressOf(s, node, before);
  if (hasBacklog(node, before, limit.reviewed)) return;
  const cores = [...limit.workers.values()].reduce((sum, one) => sum + one.cores, 0);
  if (!isStalled(before, limit.reviewed, cores) && !isLateBatch(node, before, limit.reviewed, cores)) return;
  // They only double, because requests that share a core all finish later.
  const hasTimeToDouble = wantedMs >= REVIEW.leastMs;
  edit(limit).floor = hasTimeToDouble ? Math.min(node.load, 2 * Math.max(ready, limit.floor)) : node.load;
}

/** Without a limit, requests queue only for sandboxes that work off abandoned ones (core/dispatch/throttle.ts). These are not stalled. */
function hasBacklog({ spec, queuedSinceMs }: RevisionNode, before: Progress, now: Progress): boolean {
  return spec.routing.concurrency === 0 && queuedSinceMs !== undefined && now.abandoned > before.abandoned;
}

function isStalled(before: Progress, now: Progress, cores: number): boolean {
  if (now.abandoned > before.abandoned) return now.atMs - (now.respondedMs ?? -Infinity) >= BLOCKED_MS;
  return now.responses - before.responses < cores;
}

/** Few requests arrive, and those that wait would miss the queue's timeout, but not the function's. */
function isLateBatch(node: RevisionNode, before: Progress, now: Progress, cores: number): boolean {
  if (now.abandoned > before.abandoned) return false;
  const responses = now.responses - before.responses;
  const { queueTimeoutMs, timeoutMs } = node.spec.routing;
  const msPerResponse = (now.atMs - before.atMs) / responses;
  const backlogMs = now.load * msPerResponse;
  const waitedMs = now.atMs - (node.requestsSinceMs ?? Infinity);
  const isBatch = before.load - now.load >= responses / 2 && cores * msPerResponse >= BATCH_REQUEST_MS;
  return isBatch && waitedMs + backlogMs > queueTimeoutMs && backlogMs < timeoutMs;
}
