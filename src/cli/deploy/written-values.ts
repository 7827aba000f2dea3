/**
 * Finds the place where each variable of a function is written, for the check of values
 * (arguments/value-check.ts). Only the place that wins counts, so an overridden value is never refused.
 */
import type { Assignment } from '../files/env-file.ts';
import type { Change } from './project/settings.ts';

export type Variables = Readonly<Record<string, string>>;

/** The sources of a function's variables, from the lowest rank to the highest. */
interface Sources {
  /** The project file's `env`, together with the variables that it takes from `envFile`. */
  readonly env: Variables;
  /** The lines of `envFile` that are part of `env`. */
  readonly lines?: readonly Assignment[] | undefined;
  readonly changes?: readonly Change[] | undefined;
}

export interface WrittenValues {
  /** The values of the project file's `env` itself. */
  readonly keys: readonly Pick<Assignment, 'name' | 'value'>[];
  /** The values from `envFile` and `--env-file`. */
  readonly lines: readonly Assignment[];
  /** All names that a source gives a value, also if a later one removes it. */
  readonly names: readonly string[];
}

/** A value of `--env` is in neither `keys` nor `lines`: the shell has expanded it, so its text is literal. */
export function writtenValues({ env, lines = [], changes = [] }: Sources): WrittenValues {
  const keys = new Map(Object.entries(env));
  const winners = new Map(lines.map((line) => [line.name, line]));
  const names = [...keys.keys()];
  for (const name of winners.keys()) keys.delete(name);
  for (const { key, inner, value, line } of changes) {
    if (key !== 'env') continue;
    for (const map of [keys, winners])
      if (inner === undefined) map.clear();
      else map.delete(inner);
    if (line !== undefined) winners.set(line.name, line);
    if (inner !== undefined && value !== undefined) names.push(inner);
  }
  return { keys: [...keys].map(([name, value]) => ({ name, value })), lines: [...winners.values()], names };
}

/** Returns the names of the variables that are in single quotes in their file. */
export function literalNames(sources: Omit<Sources, 'env'>): ReadonlySet<string> {
  const { lines } = writtenValues({ ...sources, env: {} });
  return new Set(lines.filter(({ isLiteral }) => isLiteral).map(({ name }) => name));
}
