/** Keys that are not compared: the size changes only with the artifact, and the others are not settings of a revision. */
const LEFT_OUT: ReadonlySet<string> = new Set(['name', 'artifactBytes', 'traffic', 'tag']);

/** Keys whose values differ, in the order of the document: `artifact`, `env.GREETING`, `min`. */
export function changedKeys(before: object, after: object): string[] {
  const old = leavesOf(before);
  const current = leavesOf(after);
  return [...new Set([...current.keys(), ...old.keys()])].filter((key) => old.get(key) !== current.get(key));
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
