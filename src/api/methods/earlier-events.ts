/**
 * Makes the leader copy the events of earlier terms from the other replicas, which it does when events are
 * listed. From those events it learns of processes that were lost before its term. The calls for logs and for
 * the history of metrics need that, to report their gaps.
 */
import { within } from '../../lib/waiting.ts';
import type { CallContext } from './call.ts';

const EVENTS_MS = 250;

/** Lists the events and discards the result. It waits only briefly, and ignores failures. */
export async function collectEvents({ call, clock }: CallContext): Promise<void> {
  const none = { after: 0, afterTerm: 0, kinds: [], function: '', limit: 0 };
  await within(
    clock,
    EVENTS_MS,
    call('listEvents', none).catch(() => undefined),
  );
}
