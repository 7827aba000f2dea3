/**
 * Finds the keys in which two function documents (the sets of a function's keys) differ, for diffs, for the
 * reply to a deployment and for the audit list. A key inside a map has a path, such as `env.GREETING`.
 *
 * The keys in `LEFT_OUT` are not compared: `artifactBytes` changes only with the artifact, and the others are
 * not part of a revision.
 */
const LEFT_OUT: ReadonlySet<string> = new Set(['name', 'artifactBytes', 'traffic', 'tag']);

/**
 * Returns the keys whose values differ, in the order of the document, such as `artifact`, `env.GREETING` and
 * `min`.
 */
export function changedKeys(before: object, after: object): string[] {
  const old = leavesOf(before);
  const current = leavesOf(after);
  return [...new Set([...current.keys(), ...old.keys()])].filter((key) => old.get(key) !== current.get(key));
}

export type Differences = Readonly<Record<'added' | 'changed' | 'removed', readonly string[]>>;

/** Divides {@link changedKeys} into added, changed and removed ones. */
export function differencesOf(before: object, after: object): Differences {
  const [old, current] = [leavesOf(before), leavesOf(after)];
  const keys = changedKeys(before, after);
  return {
    added: keys.filter((key) => old.get(key) === undefined),
    changed: keys.filter((key) => old.get(key) !== undefined && current.get(key) !== undefined),
    removed: keys.filter((key) => current.get(key) === undefined),
  };
}

/**
 * Returns {@link changedKeys} with both values as JSON text. A value is undefined if its document lacks the
 * key.
 */
export function changedValues(
  before: object,
  after: object,
): { key: string; before: string | undefined; after: string | undefined }[] {
  const [old, current] = [leavesOf(before), leavesOf(after)];
  return changedKeys(before, after).map((key) => ({ key, before: old.get(key), after: current.get(key) }));
}

/** Returns the document's values as JSON text, by their paths. */
function leavesOf(document: object): ReadonlyMap<string, string> {
  const leaves = new Map<string, string>();
  for (const [key, value] of Object.entries(document)) {
    if (LEFT_OUT.has(key)) continue;
    if (typeof value !== 'object' || Array.isArray(value)) leaves.set(key, JSON.stringify(value));
    else
      for (const [inner, leaf] of Object.entries(value)) leaves.set(`${key}.${inner}`, JSON.stringify(leaf));
  }
  return leaves;
}
