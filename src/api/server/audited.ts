/**
 * Records successful calls that change something in the audit list. service.ts runs the handlers of such
 * calls through this file. The row is derived from the call's name and request, and the call's record may
 * refine it or leave it out with `audit` (call.ts).
 *
 * The row of a mutation is prepared before the handler runs, so that its command carries the row into the
 * log. For other calls, and for mutations with `isRepeated`, the row is added afterwards.
 *
 * The audit list is the cluster's record of who changed what. A mutation is a call with a request id, and its
 * command is the entry that it writes to Raft's log.
 */
import type { AuditedChange } from '../../core/model/cluster/audit.ts';
import { limits } from '../../lib/limits.ts';
import type { AuditWords, CallContext } from '../methods/call.ts';
import { callOf, changesCluster } from '../methods/index.ts';
import type { UnaryMethod } from '../methods/types.ts';
import { clipped } from '../resources/audit.ts';
import { findRequestId } from '../resources/request-id.ts';

type Fields = Readonly<Record<string, unknown>>;

/** The first of these fields that a request has names the object of its row. */
const OBJECT_FIELDS = ['function', 'name', 'worker', 'id', 'address', 'host', 'domain', 'prefix'];
const FUNCTION_ROUTE = /^\w+ \/v1\/functions\/\{/;

export function isAudited(method: UnaryMethod): boolean {
  const { audit, isBetweenReplicas } = callOf(method);
  return audit === undefined ? changesCluster(method) && isBetweenReplicas !== true : audit !== false;
}

/** Runs the handler of a call that {@link isAudited}. */
export async function handleAudited(
  method: UnaryMethod,
  request: unknown,
  context: CallContext,
): Promise<unknown> {
  const { handle, isRepeated = false } = callOf(method);
  const { backend, by } = context;
  const { requestId } = request as Fields;
  const id = typeof requestId === 'string' && !isRepeated ? findRequestId(requestId, by) : undefined;
  const expected = id && changeOf(method, request, undefined, by.name);
  const call = id && expected && backend.audit.begin(id, expected);
  try {
    const reply = await handle(request, context);
    // No row is added if the command has carried it, or if nothing changed.
    const isNew = call?.isProposed() !== true && (reply as Fields)['unchanged'] !== true;
    // After a transfer of leadership this replica no longer leads, and adds no row. The new leader gets the
    // call too.
    const change = isNew && backend.leader().kind === 'self' && changeOf(method, request, reply, by.name);
    if (change) await backend.audit.add(change, isRepeated);
    return reply;
  } finally {
    call?.end();
  }
}

function changeOf(
  method: UnaryMethod,
  request: unknown,
  reply: unknown,
  token: string,
): AuditedChange | undefined {
  const { audit, http } = callOf(method);
  const words: AuditWords | undefined = audit ? audit(request, reply) : {};
  if (words === undefined) return undefined;
  const named = OBJECT_FIELDS.map((field) => (request as Fields)[field]).find(
    (one) => typeof one === 'string',
  );
  return {
    token: words.token ?? token,
    action: words.action ?? method.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`),
    object: clipped(words.function ?? words.object ?? named ?? '', limits.auditObjectBytes),
    isFunction: words.function !== undefined || http.some(({ route }) => FUNCTION_ROUTE.test(route)),
    detail: clipped(words.detail ?? '', limits.auditDetailBytes),
  };
}
