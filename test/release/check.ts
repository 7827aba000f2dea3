/** The rules of `npm run release:check`: every part passes on the present sources, and skips no test. */
import type { Outcome, PartResults } from '../setup/part-results.ts';
import { Parts } from '../setup/parts.ts';

export interface ReleaseCheck {
  readonly all: readonly string[];
  /** The parts that decide the result. */
  readonly chosen: readonly string[];
  readonly results: PartResults;
  readonly runPart: (part: string) => Promise<Outcome>;
  readonly print: (text: string) => void;
}

/** Runs the chosen parts that have not passed on these sources. @returns whether they have all passed now */
export async function checkRelease(check: ReleaseCheck, interrupted: AbortSignal): Promise<boolean> {
  const { all, chosen, results, runPart, print } = check;
  const runWithoutSkips = async (part: string): Promise<Outcome> => {
    const outcome = await runPart(part);
    if (outcome.state !== 'skipped' && (outcome.skippedTests ?? 0) === 0) return outcome;
    print(`${part} skipped tests — install their programs, which npm run test:long -- --help lists\n`);
    return { ...outcome, state: 'FAILED' };
  };
  const open = results.missing(chosen);
  if (open.length > 0) await new Parts(all, results, print).run(open, runWithoutSkips, interrupted);

  const missing = results.missing(all);
  const passed = all.filter((part) => !missing.includes(part));
  const seconds = passed.reduce((sum, part) => sum + (results.read(part)?.seconds ?? 0), 0);
  print(
    `release:check: ${passed.length} of ${all.length} parts have passed on ${results.commit()}, in ${Math.round(seconds / 60)} min\n`,
  );
  return !chosen.some((part) => missing.includes(part));
}
