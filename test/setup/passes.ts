/**
 * The committed list of the long parts' last passes, which a fresh clone can check. Only the runner writes
 * it.
 *
 * A failure removes a pass. A pass stays valid after commits that change only the changelog or the
 * developers' documents.
 */
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { z } from 'zod';
import { isCommit, PASSES_FILE } from '../../cluster/commit.ts';
import { BatonError } from '../../src/lib/errors.ts';
import { writeAtomically } from '../../src/os/atomic-file.ts';
import { withLock } from '../../src/os/lock.ts';

const STALE_LOCK_MS = 10_000;
const PASSES = z.record(
  z.string(),
  z.object({ commit: z.string().refine(isCommit), node: z.string(), at: z.string() }),
);

export interface Pass {
  readonly commit: string;
  readonly node: string;
  /** When the part ended, in ISO 8601. */
  readonly at: string;
  readonly seconds?: number;
  readonly skippedTests?: number;
  /** Undefined: the part takes none. */
  readonly seed?: number | undefined;
}

/** By `TIER/PART`. */
export function readPasses(checkout: string): Readonly<Record<string, Pass>> {
  const file = join(checkout, PASSES_FILE);
  if (!existsSync(file)) return {};
  try {
    const passes = JSON.parse(readFileSync(file, 'utf8')) as Record<string, Pass>;
    PASSES.parse(passes);
    return passes;
  } catch (cause) {
    const hint = 'resolve its merge conflict, or restore it with git';
    throw new BatonError('invalid-argument', `cannot read ${PASSES_FILE}`, { cause, hint });
  }
}

/**
 * Writes one sorted line for each part. Shards may run at the same time, so the file is locked.
 * @param pass undefined removes the part
 */
export async function writePass(checkout: string, name: string, pass: Pass | undefined): Promise<void> {
  const file = join(checkout, PASSES_FILE);
  mkdirSync(dirname(file), { recursive: true });
  const lock = { path: `${file}.lock`, text: String(process.pid), mode: 0o644, staleMs: STALE_LOCK_MS };
  await withLock(lock, () => {
    const lines = Object.entries({ ...readPasses(checkout), [name]: pass })
      .filter(([, one]) => one !== undefined)
      .map(([part, one]) => `\n  ${JSON.stringify(part)}: ${JSON.stringify(one)}`);
    writeAtomically(file, `{${lines.sort().join(',')}\n}\n`);
  });
}
