/**
 * Defines the draft, on which merge.ts works. A function's document has the keys that are sent to the
 * cluster, and is merged from several sources, such as the project file and the flags. A draft is the
 * document so far, together with the source of each key. The sources distinguish the user's values from
 * defaults, and `--plan` shows them.
 *
 * A path names a key, such as `max`, or a key inside a map, such as `env.TABLE`.
 */
import { isMap } from '../../../lib/objects.ts';
import { changedSettings, type Change } from '../project/settings.ts';

export type Document = Readonly<Record<string, unknown>>;

/**
 * The origin of a value. A `detected` value follows from the code, and a `stored` one is inherited from the
 * deployed function. `file` is baton's own project file, and `imported` is another platform's. `preview`
 * marks the changes for a temporary copy of the function.
 */
export type Source = 'default' | 'detected' | 'stored' | 'imported' | 'file' | 'preview' | 'flag';

export interface Draft {
  readonly document: Document;
  /** The source of each key, by its path. */
  readonly sources: ReadonlyMap<string, Source>;
}

export const EMPTY: Draft = { document: {}, sources: new Map() };

/**
 * Applies the changes of one source. A key that they name gets that source even if its value stays the same.
 */
export function withChanges(draft: Draft, source: Source, changes: readonly Change[] = []): Draft {
  if (changes.length === 0) return draft;
  const next = rewritten(draft, source, changedSettings(draft.document, changes));
  const named = new Set(changes.map(pathOf));
  return relabeled(next, (path, before) => (named.has(path) || named.has(keyOf(path)) ? source : before));
}

/**
 * Like `withChanges`, but takes whole keys. It skips an undefined value, whereas a change would reset the
 * key.
 */
export function withKeys(draft: Draft, source: Source, keys: Document = {}): Draft {
  const given = Object.entries(keys).filter(([, value]) => value !== undefined);
  return withChanges(
    draft,
    source,
    given.map(([key, value]) => ({ key, inner: undefined, value })),
  );
}

/** Replaces the draft's document. Only the keys whose values differ get the new source. */
export function rewritten(draft: Draft, source: Source, document: Document): Draft {
  const before = leavesOf(draft.document);
  const sources = [...leavesOf(document)].map(([path, value]) => {
    const earlier = before.get(path);
    const isSame = value === earlier || JSON.stringify(value) === JSON.stringify(earlier);
    return [path, (isSame && draft.sources.get(path)) || source] as const;
  });
  return { document, sources: new Map(sources) };
}

/** Gives each key the source that `sourceOf` returns, and leaves the values as they are. */
export function relabeled(
  { document, sources }: Draft,
  sourceOf: (path: string, before: Source) => Source,
): Draft {
  return { document, sources: new Map([...sources].map(([path, before]) => [path, sourceOf(path, before)])) };
}

export function isSetByUser({ sources }: Draft, path: string): boolean {
  const source = sources.get(path) ?? 'default';
  return source !== 'default' && source !== 'detected';
}

/** Returns the values of a document by their paths. Maps are opened one level deep. */
export function leavesOf(document: Document): ReadonlyMap<string, unknown> {
  const leaves = Object.entries(document).flatMap(([key, value]): [string, unknown][] =>
    isMap(value) ? Object.entries(value).map(([inner, leaf]) => [`${key}.${inner}`, leaf]) : [[key, value]],
  );
  return new Map(leaves.filter(([, value]) => value !== undefined));
}

/** Returns the change that sets the key at a path. The path is split at its first dot. */
export function changeOf(path: string, value: unknown): Change {
  const [key = '', inner] = path.split(/\.(.*)/s);
  return { key, inner, value };
}

export const pathOf = ({ key, inner }: Change): string => (inner === undefined ? key : `${key}.${inner}`);

/** Returns the outer key of a path, such as `env` for `env.TABLE`. */
export const keyOf = (path: string): string => changeOf(path, undefined).key;
