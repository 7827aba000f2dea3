/**
 * Turns functions into the entries of a backup, and those into functions again, for function-table.ts. An
 * entry is a command for the Raft log. Each revision is a command of its own, because a whole function may
 * not fit one, and because each command assigns one new id. The function exists only once its last revision
 * has come.
 */
import { functionUid, revisionId, type RevisionId } from '../../lib/ids.ts';
import type { FunctionRecord } from '../model/function.ts';
import type { RestoredFunction, RestoreRevision } from '../model/metadata.ts';
import { asDeployed } from '../model/functions/settings.ts';
import { canonical } from '../model/canonical.ts';
import { atBaseline } from './changes.ts';
import { NO_REQUEST } from './table.ts';

export function* backupEntries(functions: readonly FunctionRecord[]): Generator<RestoreRevision> {
  for (const record of functions) yield* entriesOf(record);
}

/**
 * Returns the entries of one function. A running canary, a revision that gets traffic in steps, is not
 * restored. So the backup gives its share of the traffic back to the revision before it.
 */
function entriesOf(record: FunctionRecord): RestoreRevision[] {
  const { name, revisions } = record;
  return revisions.map(({ id: _id, ...revision }, position) => ({
    kind: 'restore-revision',
    requestId: NO_REQUEST,
    name,
    epoch: 0,
    position,
    revision,
    completes: position === revisions.length - 1 ? numbered(atBaseline(record)) : undefined,
  }));
}

/**
 * Returns the rest of a function, with revisions named by their numbers, because a restore assigns new ids.
 */
function numbered({
  generation,
  routes,
  tags,
  previous,
  revisions,
  settings,
  finished,
}: FunctionRecord): RestoredFunction {
  const numberOf = (wanted: RevisionId): number => revisions.find(({ id }) => id === wanted)?.number ?? 0;
  return {
    generation,
    routes: routes.map(({ revision, percent }) => ({ number: numberOf(revision), percent })),
    tags: tags.map(({ name, revision }) => ({ name, number: numberOf(revision) })),
    previous: previous.map(numberOf),
    ...(settings && { settings: asDeployed(settings) }),
    ...(finished && { finished }),
  };
}

function withoutAuthor(entry: RestoreRevision): RestoreRevision {
  const { author: _author, ...revision } = entry.revision;
  return { ...entry, revision };
}

/**
 * Whether a backup of this function would have the same entry. Besides the ids that a restore assigns, two
 * fields are not compared: a backup may lack the revisions' authors, and further one-off lines of a Procfile
 * may have finished since it was taken.
 */
export function hasEntry(record: FunctionRecord, entry: RestoreRevision): boolean {
  const own = entriesOf(record)[entry.position];
  const given = { ...entry, requestId: NO_REQUEST, epoch: 0, id: undefined };
  const textOf = (one: RestoreRevision): string =>
    canonical({ ...withoutAuthor(one), completes: { ...one.completes, finished: undefined } });
  return own !== undefined && textOf(own) === textOf(given);
}

/**
 * Adds a restored revision to its function, which has no routes until it is complete.
 * @param partial the function as earlier commands have left it; position 0 begins anew
 * @returns undefined if the command does not fit the earlier ones
 */
export function withRestored(
  partial: FunctionRecord | undefined,
  command: RestoreRevision,
  index: number,
): FunctionRecord | undefined {
  const { name, position, revision, completes } = command;
  const before = position === 0 ? [] : (partial?.revisions ?? []);
  if (before.length !== position || revision.number <= (before.at(-1)?.number ?? 0)) return undefined;
  const id = command.id ?? revisionId(index, command.epoch);
  const record: FunctionRecord = {
    uid: functionUid(before[0]?.id ?? id),
    name,
    generation: 0,
    specIndex: index,
    routes: [],
    tags: [],
    revisions: [...before, { ...revision, id }],
    previous: [],
  };
  return completes === undefined ? record : completed(record, completes);
}

/**
 * Adds the routes, tags and settings to a restored function. Returns undefined if they do not fit its
 * revisions.
 */
function completed(
  record: FunctionRecord,
  { generation, routes, tags, previous, settings, finished }: RestoredFunction,
): FunctionRecord | undefined {
  const ids = new Map(record.revisions.map(({ id, number }) => [number, id]));
  const named = [...[...routes, ...tags].map(({ number }) => number), ...previous];
  const total = routes.reduce((sum, { percent }) => sum + percent, 0);
  if (generation === 0 || total !== 100 || !named.every((number) => ids.has(number))) return undefined;
  const idOf = (number: number): RevisionId => ids.get(number) as RevisionId;
  return {
    ...record,
    generation,
    routes: routes.map(({ number, percent }) => ({ revision: idOf(number), percent })),
    tags: tags.map(({ name, number }) => ({ name, revision: idOf(number) })),
    previous: previous.map(idOf),
    ...(settings && { settings }),
    ...(finished && { finished }),
  };
}
