/**
 * The extra headers of a hop: a request that one data plane forwards to another. A revision with a
 * concurrency limit has an owner, the only data plane that sends requests to its sandboxes. owner-attempt.ts
 * writes these headers, and peer-reception.ts in the owner reads them. A token that all data planes share
 * authenticates the request.
 */
import { CAPABILITIES, CURRENT_VERSION } from '../../core/model/capabilities.ts';
import { compareFence, type Fence } from '../../core/model/fence.ts';
import { versionOfSettings, type FunctionSettings } from '../../core/model/functions/settings.ts';
import { revisionId, type RevisionId } from '../../lib/ids.ts';
import type { HeaderList } from '../../ports/http-front.ts';
import { headerOf } from './headers.ts';

/**
 * A position in the leader's stream of endpoint changes: the leader's fence, and the number of a change
 * message.
 */
export interface TablePosition {
  readonly fence: Fence;
  readonly seq: number;
}

export interface Hop {
  readonly revision: RevisionId;
  /** How long the request may still wait. */
  readonly queueMs: number;
  /** The position up to which the sender has applied the leader's changes of endpoints. */
  readonly position: TablePosition;
  /** Whether the caller has named no revision, so that the owner may choose another one. */
  readonly followsRoutes?: boolean;
}

/** Comes with the owner's error `not-owner` if it has taken the request back from a stopping sandbox. */
export const TAKEN_BACK_HEADER = 'x-baton-taken-back';
const TOKEN = 'x-baton-peer-token';
const HOP = 'x-baton-hop';
const FOLLOWS = 'x-baton-follows-routes';
const SETTINGS = 'x-baton-settings-version';

export function hopHeaders(hop: Hop, token: string): [string, string][] {
  const { fence, seq } = hop.position;
  const fields = [hop.revision, Math.max(0, Math.round(hop.queueMs)), fence.epoch, fence.term, seq];
  return [
    [TOKEN, token],
    [HOP, fields.join(' ')],
    [SETTINGS, `${CURRENT_VERSION}`],
    [FOLLOWS, hop.followsRoutes === true ? '1' : '0'],
  ];
}

/**
 * Whether the sender's version can enforce the function's settings. They are enforced by the data plane where
 * a request first arrives, which is the sender. A sender of the previous release may not know a newer
 * setting, and has then not enforced it.
 */
export function senderKnows(headers: HeaderList, settings: FunctionSettings | undefined): boolean {
  return settings === undefined || Number(headerOf(headers, SETTINGS) ?? 0) >= versionOfSettings(settings);
}

/** UPGRADE(0.12): whether the sender would fail a request that is taken back, instead of routing it again. */
export function failsTakenBack(headers: HeaderList): boolean {
  return Number(headerOf(headers, SETTINGS) ?? 0) < CAPABILITIES.takenBackRequests;
}

export function hasPeerToken(headers: HeaderList, token: string): boolean {
  return sameText(headerOf(headers, TOKEN) ?? '', token);
}

/**
 * Whether this is a forwarded request. Its path then belongs to the function, and is not one of the paths
 * that the listener for other data planes serves itself.
 */
export function isHop(headers: HeaderList): boolean {
  return headerOf(headers, HOP) !== undefined;
}

/** Parses the hop's headers. Returns undefined if the request has no valid token or is malformed. */
export function readHop(headers: HeaderList, token: string): Hop | undefined {
  if (!hasPeerToken(headers, token)) return undefined;
  const fields = (headerOf(headers, HOP) ?? '').split(' ').map(Number);
  const [revision, queueMs, epoch, term, seq] = fields;
  if (fields.length !== 5 || !fields.every((field) => Number.isSafeInteger(field) && field >= 0))
    return undefined;
  return {
    revision: revisionId(revision ?? 0),
    queueMs: queueMs ?? 0,
    position: { fence: { epoch: epoch ?? 0, term: term ?? 0 }, seq: seq ?? 0 },
    followsRoutes: headerOf(headers, FOLLOWS) === '1',
  };
}

export function isAhead(theirs: TablePosition, ours: TablePosition): boolean {
  return (compareFence(theirs.fence, ours.fence) || theirs.seq - ours.seq) > 0;
}

/** Compares two texts in a time that depends only on their lengths. */
function sameText(given: string, expected: string): boolean {
  let difference = given.length ^ expected.length;
  for (let i = 0; i < expected.length; i++) difference |= (given.charCodeAt(i) || 0) ^ expected.charCodeAt(i);
  return difference === 0;
}
