/** Keys that are not compared: the size changes only with the artifact, and the others are not settings of a revision. */
const LEFT_OUT: ReadonlySet<string> = new Set(['name', 'artifactBytes', 'traffic', 'tag']);

/** Keys whose values differ, in the order of the document: `artifact`, `env.GREETING`, `min`. */
export function changedKeys(before: object, after: object): string[] {
  const old = leavesOf(before);
  const current = leavesOf(after);
  return [...new Set([...current.keys(), ...old.keys()])].filter((key) => old.get(key) !== current.get(key));
}

export type Differences = Readonly<Record<'added' | 'changed' | 'removed', readonly string[]>>;

/** {@link changedKeys} by kind. */
export function differencesOf(before: object, after: object): Differences {
  const [old, current] = [leavesOf(before), leavesOf(after)];
  const keys = changedKeys(before, after);
  return {
    added: keys.filter((key) => old.get(key) === undefined),
    changed: keys.filter((key) => old.get(key) !== undefined && current.get(key) !== undefined),
    removed: keys.filter((key) => current.get(key) === undefined),
  };
}

/** {@link changedKeys} with both values as JSON text. Undefined: the document lacks the key. */
export function changedValues(
  before: object,
  after: object,
): { key: string; before: string | undefined; after: string | undefined }[] {
  const [old, current] = [leavesOf(before), leavesOf(after)];
  return changedKeys(before, after).map((key) => ({ key, before: old.get(key), after: current.get(key) }));
}

/** Values as JSON text, by path. */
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
