/** The extra headers of a request that is forwarded to the data plane that owns its revision. */
import { CURRENT_VERSION } from '../../core/model/capabilities.ts';
import { compareFence, type Fence } from '../../core/model/fence.ts';
import { versionOfSettings, type FunctionSettings } from '../../core/model/settings.ts';
import { revisionId, type RevisionId } from '../../lib/ids.ts';
import type { HeaderList } from '../../ports/http-front.ts';
import { headerOf } from './headers.ts';

export interface TablePosition {
  readonly fence: Fence;
  readonly seq: number;
}

export interface Hop {
  readonly revision: RevisionId;
  /** How long the request may still wait. */
  readonly queueMs: number;
  /** The last endpoint batch that the sender has applied. */
  readonly position: TablePosition;
  /** The caller has named no revision. */
  readonly followsRoutes?: boolean;
}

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

/** The data plane where a request arrives enforces the function's settings. One of the last release, with an outdated table, has not. */
export function senderKnows(headers: HeaderList, settings: FunctionSettings | undefined): boolean {
  return settings === undefined || Number(headerOf(headers, SETTINGS) ?? 0) >= versionOfSettings(settings);
}

export function hasPeerToken(headers: HeaderList, token: string): boolean {
  return sameText(headerOf(headers, TOKEN) ?? '', token);
}

/** Whether this is a forwarded request. Its path is for the function. */
export function isHop(headers: HeaderList): boolean {
  return headerOf(headers, HOP) !== undefined;
}

/** Undefined: the request has no valid token or is malformed. */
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

/** Compares in a time that depends only on the lengths. */
function sameText(given: string, expected: string): boolean {
  let difference = given.length ^ expected.length;
  for (let i = 0; i < expected.length; i++) difference |= (given.charCodeAt(i) || 0) ^ expected.charCodeAt(i);
  return difference === 0;
}
