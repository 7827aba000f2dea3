/** Codecs for the stored records of asynchronous calls, and for the bus messages about them. */
import { dataPlaneId, functionName, functionUid, type FunctionUid } from '../lib/ids.ts';
import { CALL_STATES, isCallId } from '../core/model/call.ts';
import type {
  AttemptOutput,
  CallContent,
  CallHead,
  CallHeaders,
  CallId,
  CallOrders,
  CallRef,
  CallsReport,
  CallState,
} from '../core/model/call.ts';
import type { Fence } from '../core/model/fence.ts';
import { fenceFrom } from './common-codec.ts';
import * as wire from './gen/baton/v1/calls.ts';
import { encode, oneOf, pack, unpack, WireError } from './wire-error.ts';

/**
 * The last token of a call's key. Open calls have a key of their own, so that a new leader reads no results.
 */
const SLOTS = {
  waiting: 'open',
  running: 'open',
  succeeded: 'done',
  cancelled: 'done',
  failed: 'dead',
} as const;
const stateOf = oneOf('state', CALL_STATES);

/** Keys are `call.<uid>.<random part of the id>.<slot>`. Without a state: the filter for the call's group. */
export const callKey = (id: CallId, state?: CallState): string =>
  `call.${id.replace('-', '.')}.${state === undefined ? '*' : SLOTS[state]}`;

/** The filter for the calls that share a slot with this state; without a uid, of all functions. */
export const callFilter = (state: CallState, uid?: FunctionUid): string =>
  `call.${uid?.toString(36) ?? '*'}.*.${SLOTS[state]}`;

/** Whether the key is that of a result or a dead letter. */
export const isEndKey = (key: string): boolean => key.startsWith('call.') && !key.endsWith(SLOTS.waiting);

export function encodeCallMeta(head: CallHead, nonce: number): string {
  const bytes = encode(wire.CallMeta, { nonce, ...head });
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64');
}

export function decodeCallHead(record: { key: string; seq: number; meta: string; bytes?: number }): CallHead {
  const { key, seq, meta } = record;
  const [, uid, random] = key.split('.');
  return unpack('call', wire.CallMeta, Buffer.from(meta, 'base64'), (stored) => ({
    id: callId(`${uid}-${random}`),
    seq,
    name: functionName(stored.name),
    state: stateOf(stored.state),
    createdMs: stored.createdMs,
    firstDueMs: stored.firstDueMs,
    dueMs: stored.dueMs,
    attempts: stored.attempts,
    failures: stored.failures,
    losses: stored.losses,
    bytes: stored.bytes,
    holder: stored.holder === '' ? '' : dataPlaneId(stored.holder),
    acceptor: stored.acceptor === undefined ? undefined : dataPlaneId(stored.acceptor),
    fingerprint: stored.fingerprint,
    depth: stored.depth,
    origin: stored.origin === undefined ? undefined : functionUid(stored.origin),
    storedBytes: record.bytes,
    status: stored.status,
    error: stored.error,
    isTruncated: stored.isTruncated,
    endedMs: stored.endedMs,
    keptUntilMs: stored.keptUntilMs,
    next: stored.next,
    leftovers: stored.leftovers,
    history: stored.history.map(({ attempt, startedMs, durationMs, status }) => ({
      attempt,
      startedMs,
      durationMs,
      status,
    })),
  }));
}

export function encodeCallContent({ request, response, output }: CallContent): Uint8Array {
  return encode(wire.CallContent, {
    request: request && { ...request, headers: request.headers.flat() },
    response: response && { ...response, headers: response.headers.flat() },
    output: output && { lines: output },
  });
}

export function decodeCallContent(bytes: Uint8Array): CallContent {
  return unpack('call content', wire.CallContent, bytes, ({ request, response, output }) => ({
    request: request && {
      ...request,
      address: functionName(request.address),
      headers: paired(request.headers),
    },
    response: response && { ...response, headers: paired(response.headers) },
    output: output?.lines,
  }));
}

export function encodeCallOrders({ backlogs, output, ...orders }: CallOrders): Uint8Array {
  const answer = output && { id: output.id, output: output.lines && { lines: output.lines } };
  return pack(wire.CallOrders, { output: answer, quotas: [], ...backlogs, ...orders });
}

export function encodeAttemptOutput(fence: Fence, output: AttemptOutput): Uint8Array {
  const backlogs = { seq: 0, total: 0, maxTotal: 0, bytes: 0, dataPlanes: 0, crowded: [] };
  const none = { assigned: [], aborted: [], withdrawn: [], ended: [] };
  return encodeCallOrders({ fence, backlogs, round: 0, output, ...none });
}

export function decodeCallOrders(bytes: Uint8Array): CallOrders {
  return unpack('call orders', wire.CallOrders, bytes, ({ seq, total, maxTotal, crowded, ...orders }) => ({
    fence: fenceFrom(orders.fence),
    backlogs: {
      seq,
      total,
      maxTotal,
      bytes: orders.bytes,
      dataPlanes: orders.dataPlanes,
      crowded: crowded.map(({ uid, calls = 0, bytes }) => ({
        uid: functionUid(uid),
        calls,
        bytes,
      })),
      ...(orders.quotas.length > 0 && {
        quotas: orders.quotas.map(({ prefix, limit, bytes }) => ({ prefix, limit, bytes })),
      }),
    },
    assigned: orders.assigned.map(callRef),
    aborted: orders.aborted,
    withdrawn: orders.withdrawn,
    ended: orders.ended,
    round: orders.round,
    output: orders.output && { id: callId(orders.output.id), lines: orders.output.output?.lines },
  }));
}

export const encodeCallsReport = (report: CallsReport): Uint8Array =>
  pack(wire.CallsReport, { wantedOutput: undefined, ...report });

export function decodeCallsReport(bytes: Uint8Array): CallsReport {
  return unpack(
    'calls report',
    wire.CallsReport,
    bytes,
    ({ round, held, dropped, awaited, isStopping, wantedOutput: wanted }) => ({
      round,
      held: held.map(callId),
      dropped: dropped.map(({ id, seq, isGone }) => ({ id: callId(id), seq, isGone })),
      awaited: awaited.map(callRef),
      isStopping,
      wantedOutput: wanted && {
        id: callId(wanted.id),
        sandbox: wanted.sandbox,
        fromMs: wanted.fromMs,
        toMs: wanted.toMs,
      },
    }),
  );
}

function callId(text: string): CallId {
  if (!isCallId(text)) throw new WireError('malformed', 'call id');
  return text;
}

const callRef = ({ id, seq }: wire.CallRef): CallRef => ({ id: callId(id), seq });

function paired(flat: readonly string[]): CallHeaders {
  const headers: [string, string][] = [];
  for (let at = 0; at + 1 < flat.length; at += 2) headers.push([flat[at] ?? '', flat[at + 1] ?? '']);
  return headers;
}
