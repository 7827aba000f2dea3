/**
 * Accompanies a call that may replace the only sandbox of a function. The next sandbox then waits for the
 * work in the old one and for its exit, which may take hours. Only the leader knows how long, so the call's
 * timeout begins again whenever the leader reports such a hold. The user gets a line for each hold, and a
 * warning for each sandbox that was killed meanwhile.
 */
import { isHoldText, killText } from '../../lib/holds.ts';
import type { ReplyOf, RequestOf } from '../methods/types.ts';
import type { Deadline } from './deadline.ts';

const LOOK_EVERY_MS = 3_000;
/** A call that ends sooner has waited for no exit, and saves the request for kills. */
const QUICK_MS = 1_000;

export interface Handover {
  /** The name of the function. */
  readonly name: string;
  readonly deadline: Deadline;
  readonly read: <M extends 'getFunction' | 'listEvents'>(
    method: M,
    request: RequestOf<M>,
    timeoutMs: number,
  ) => Promise<ReplyOf<M>>;
  readonly progress: ((line: string) => void) | undefined;
}

/** Runs the call. Errors of the reads are ignored, as for a function that does not exist yet. */
export async function throughHandover<T>(handover: Handover, call: () => Promise<T>): Promise<T> {
  const beganMs = performance.now();
  const reportKills = watchKills(handover);
  const unwatchHolds = watchHolds(handover);
  try {
    return await call();
  } finally {
    unwatchHolds();
    if (performance.now() - beganMs >= QUICK_MS) await reportKills().catch(() => undefined);
  }
}

/** Polls the function's holds, and returns a function that ends that. */
function watchHolds({ name, deadline, read, progress }: Handover): () => void {
  const reported = new Set<string>();
  let isOver = false;
  const look = async (): Promise<void> => {
    const { scale } = await read('getFunction', { name }, LOOK_EVERY_MS);
    const hold = scale?.waitingFor.find(isHoldText);
    if (isOver || hold === undefined) return;
    deadline.renew();
    if (!reported.has(hold)) progress?.(`${name}: ${hold}`);
    reported.add(hold);
  };
  const everyMs = Math.min(LOOK_EVERY_MS, deadline.timeoutMs / 3);
  const timer = setInterval(() => void look().catch(() => undefined), everyMs);
  return () => {
    isOver = true;
    clearInterval(timer);
  };
}

/** Notes the end of the leader's events, and returns a function that reports the kills since then. */
function watchKills({ name, read, progress }: Handover): () => Promise<void> {
  if (progress === undefined) return () => Promise.resolve();
  const events = { after: 0, afterTerm: 0, kinds: [], function: name };
  const cursor = read('listEvents', { ...events, limit: 0 }, LOOK_EVERY_MS).catch(() => undefined);
  return async () => {
    const end = await cursor;
    if (end === undefined) return;
    const kills = { ...events, after: end.seq, afterTerm: end.term, kinds: ['killed'] };
    const { rows } = await read('listEvents', kills, LOOK_EVERY_MS);
    for (const { subject, message } of rows) progress(killText(name, subject, message));
  };
}
