/** A program is packaged with its whole directory, so a preview would load production's values from a file of variables there. */
import { realpathSync } from 'node:fs';
import type { Entry } from '../artifact/archive.ts';
import type { Plan } from '../artifact/plan.ts';
import { statOf } from '../files/source.ts';

/** The files stay in the artifact, because a command such as `node --env-file=.env` fails without its file. */
export function withEmptiedFiles(plan: Plan, files: readonly string[]): Plan {
  const present = files.filter(statOf);
  if (present.length === 0) return plan;
  const inodes = new Set(present.map((file) => statOf(file)?.ino));
  const sources = new Set(present.map((file) => realpathSync(file)));
  const entries = plan.entries.map((entry): Entry =>
    entry.kind === 'file' && inodes.has(entry.version.ino) && sources.has(realpathSync(entry.source))
      ? { kind: 'text', path: entry.path, text: Buffer.alloc(0) }
      : entry,
  );
  return { ...plan, entries };
}
