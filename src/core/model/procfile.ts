/**
 * The two facts about a Procfile's lines that the leader reads from the revision key `packaging`. They are in that key because every
 * release with processes stores it, and because a revision without them must run as it did.
 */
import type { ProcfileFacts } from '../../lib/formats.ts';
import { inShell, preferringBash } from '../../lib/text.ts';
import type { ScalingSpec } from './function.ts';

/** @param name of a process, or `release` */
export function argvOf(scaling: ScalingSpec, name: string, line: string): readonly string[] {
  return inShell(isListed(scaling, 'inBash', name) ? preferringBash(line) : line);
}

export function isUncounted(scaling: ScalingSpec, name: string): boolean {
  return scaling.processes?.[name]?.count === 1 && isListed(scaling, 'uncounted', name);
}

function isListed({ packaging }: ScalingSpec, fact: keyof ProcfileFacts, name: string): boolean {
  if (packaging?.includes(fact) !== true) return false;
  try {
    const names = (JSON.parse(packaging) as ProcfileFacts)[fact];
    return Array.isArray(names) && names.includes(name);
  } catch {
    // The API takes any text.
    return false;
  }
}
