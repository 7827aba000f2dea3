/**
 * Converts the stored records of functions and their revisions to API messages, together with their URLs and
 * the leader's figures for their scale. The handlers for functions, status and metrics use it.
 *
 * A record's `routes` are the revisions that have traffic, each with its percentage. A `HostRoute` is
 * something else: a host name, optionally with a path, that leads to the function.
 */
import type { DataPlaneRow, RevisionRow, ScaleView, TimesView } from '../../../core/leader/types.ts';
import { isSettled, mainRevision, type FunctionRecord, type Revision } from '../../../core/model/function.ts';
import { splitRoute, type HostRoute } from '../../../core/model/functions/host-route.ts';
import { asDeclared, isDerived, oneInstanceNotice } from '../../../core/model/functions/one-instance.ts';
import { stagesOf, totalOf } from '../../../core/timing/cold-start.ts';
import type { RevisionId } from '../../../lib/ids.ts';
import type * as api from '../../../wire/gen/baton/api/v1/api.ts';
import type { LeaderState, PutResult } from '../../server/backend.ts';
import { comparedDocuments } from '../documents/compared-revisions.ts';
import { documentToWire } from '../documents/document.ts';
import { changedKeys, differencesOf, type Differences } from '../documents/spec-changes.ts';
import { toFunctionDocument } from '../documents/spec.ts';

type Scale = Omit<RevisionRow, 'revision'>;
/** Returns a revision's scale, or undefined if the leader does not know the revision yet. */
export type ScaleOf = (revision: RevisionId) => Scale | undefined;

/** Reads the scales of all revisions at once, for lists. */
export function allScales(leader: LeaderState): ScaleOf {
  const rows = new Map(leader.scales().map((row) => [row.revision, row]));
  return (revision) => rows.get(revision);
}

/**
 * Returns the URL at which callers reach a data plane: the advertised one, or else that of its own address.
 */
export const baseUrlOf = ({ advertiseUrl, caller }: DataPlaneRow): string => advertiseUrl ?? caller;

/**
 * Returns the live data planes that accept calls. They are sorted by id, so that a function's URLs do not
 * change with the leader.
 */
export function callablePlanes(dataPlanes: readonly DataPlaneRow[]): DataPlaneRow[] {
  return dataPlanes
    .filter(({ live, caller }) => live && caller !== '')
    .sort((a, b) => a.id.localeCompare(b.id, 'en', { numeric: true }));
}

/** Returns the base URLs of the live data planes, each once. */
export function callersOf(dataPlanes: readonly DataPlaneRow[]): string[] {
  return [...new Set(callablePlanes(dataPlanes).map(baseUrlOf))];
}

/**
 * Returns a function's message without its details, such as revisions and triggers, which `getFunction` adds.
 * @param callers the base URLs of the data planes
 */
export function functionView(
  record: FunctionRecord,
  scaleOf: ScaleOf,
  callers: readonly string[],
): api.FunctionMessage {
  const { name, uid, generation, specIndex } = record;
  const main = mainRevision(record);
  const { setKeys } = asDeclared(main.spec).sandbox;
  return {
    name,
    uid,
    generation,
    specIndex,
    spec: documentToWire(toFunctionDocument({ name, spec: main.spec, settings: record.settings })),
    ...(setKeys !== undefined && { setKeys: { keys: setKeys.match(/\S+/g) ?? [] } }),
    ...(isDerived(main.spec) && { oneInstance: oneInstanceNotice(main.spec) }),
    ...sumOf(record, scaleOf),
    reason: scaleOf(main.id)?.reason ?? '',
    urls: urlsOf(name, callers),
    scale: undefined,
    revision: main.number,
    traffic: trafficOf(record),
    tags: tagsOf(record),
    revisions: [],
    triggers: [],
    processes: [],
    avoided: [],
    failingOn: [],
    discardedFiles: [],
    times: undefined,
    origin: main.origin,
  };
}

/**
 * Sums the scale over the revisions with traffic. The others are scaling down, or are called by their own
 * address.
 */
export function sumOf(
  { routes }: FunctionRecord,
  scaleOf: ScaleOf,
): Pick<api.FunctionMessage, 'ready' | 'starting' | 'desired' | 'concurrency' | 'paused'> {
  const scales = routes.map(({ revision }) => scaleOf(revision));
  const sum = (key: 'ready' | 'starting' | 'desired' | 'load' | 'paused'): number =>
    scales.reduce((total, scale) => total + (scale?.[key] ?? 0), 0);
  return {
    ready: sum('ready'),
    starting: sum('starting'),
    desired: sum('desired'),
    concurrency: sum('load'),
    ...(sum('paused') > 0 && { paused: sum('paused') }),
  };
}

export function urlsOf(name: string, callers: readonly string[]): string[] {
  return callers.map((caller) => `${caller}/function/${name}`);
}

/** Returns the URL of a route, with the scheme and port of the base URL `caller`. */
export function routeUrl(route: HostRoute, caller: string): string {
  const { host, path } = splitRoute(route);
  const origin = caller.replace(/\/\/.*?(?=(?::\d+)?$)/, () => `//${host}`);
  return `${origin.replace(/^(http:.*):80$|^(https:.*):443$/, '$1$2')}${path}`;
}

export function trafficOf({ routes, revisions }: FunctionRecord): Record<number, number> {
  const numbers = new Map(revisions.map(({ id, number }) => [id, number]));
  return Object.fromEntries(routes.map(({ revision, percent }) => [numbers.get(revision) ?? 0, percent]));
}

/** Returns the field `fallback`, if earlier revisions serve requests in place of a new one. */
export function fallbackView(
  record: FunctionRecord,
  leader: LeaderState,
): Pick<api.FunctionMessage, 'fallback'> {
  const fallback = isSettled(record) ? undefined : leader.fallback(record);
  return fallback === undefined ? {} : { fallback };
}

export function tagsOf({ tags, revisions }: FunctionRecord): Record<string, number> {
  const numbers = new Map(revisions.map(({ id, number }) => [id, number]));
  return Object.fromEntries(tags.map(({ name, revision }) => [name, numbers.get(revision) ?? 0]));
}

export function revisionViews(record: FunctionRecord, scaleOf: ScaleOf): api.Revision[] {
  const { routes, tags, revisions } = record;
  return revisions.map((revision) => {
    const { id, number, generation, createdMs, origin, author } = revision;
    const scale = scaleOf(id);
    return {
      number,
      generation,
      createdMs,
      origin,
      ...(author && { token: author.token }),
      ...(author?.commit && { commit: author.commit, dirty: author.dirty }),
      ...(author?.message && { message: author.message }),
      traffic: routes.find((route) => route.revision === id)?.percent ?? 0,
      tags: tags.filter((tag) => tag.revision === id).map(({ name }) => name),
      changes: changesOf(record, revision),
      ready: scale?.ready ?? 0,
      starting: scale?.starting ?? 0,
      ...(scale !== undefined && scale.stopping > 0 && { stopping: scale.stopping }),
      desired: scale?.desired ?? 0,
      concurrency: scale?.load ?? 0,
      reason: scale?.reason ?? '',
      ...(scale?.notCloned !== undefined && { notCloned: scale.notCloned }),
    };
  });
}

/**
 * Returns the keys in which a revision differs from the previous retained one. There are none without such a
 * revision.
 */
export function changesOf({ name, revisions }: FunctionRecord, { number, spec }: Revision): string[] {
  const before = revisions.findLast((revision) => revision.number < number);
  if (before === undefined) return [];
  return changedKeys(...comparedDocuments({ name, spec: before.spec }, { name, spec }));
}

/**
 * Compares a deployment with the revision that had the most traffic before it, and with the earlier settings.
 */
export function differencesToServed({ record, before, revision, isUnchanged }: PutResult): Differences {
  const { name, routes, previous, revisions, settings } = record;
  const main = routes[0]?.revision;
  const id = main === revision.id ? previous.at(-1) : main;
  // If `before` is not older than the record, this is a retry of a deployment that has taken effect. The
  // revision that served before is then looked up in the record.
  const isFirstTry = before !== undefined && before.generation < record.generation;
  const served = isFirstTry ? mainRevision(before) : revisions.find((one) => one.id === id);
  if (served === undefined || isUnchanged) return { added: [], changed: [], removed: [] };
  return differencesOf(
    ...comparedDocuments(
      { name, spec: served.spec, settings: before?.settings },
      { name, spec: revision.spec, settings },
    ),
  );
}

export function scaleReportOf({
  decision,
  beginsWith,
  waitingFor,
  change,
  sandboxMiB,
}: ScaleView): api.ScaleReport {
  return { decision, beginsWith, waitingFor: [...waitingFor], change, sandboxMib: sandboxMiB };
}

export function timesOf({ warm, cold, lastColdStart }: TimesView): api.RequestTimes {
  return { warm, cold, lastColdStart: lastColdStart && coldStartOf(lastColdStart) };
}

function coldStartOf({ coldStart, msAgo }: NonNullable<TimesView['lastColdStart']>): api.ColdStart {
  const stages = stagesOf(coldStart).map(([stage, micros]) => [stage, micros / 1_000]);
  return { msAgo, totalMs: totalOf(coldStart) / 1_000, stagesMs: Object.fromEntries(stages) };
}

/** Returns the paths of SQLite databases for a reply, which omits an empty list. */
export const databasesOf = (paths: readonly string[] = []): api.Databases | undefined =>
  paths.length === 0 ? undefined : { paths };
