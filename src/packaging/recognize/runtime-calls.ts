/**
 * Finds out whether a project's commands run Bun or Deno, which are called runtimes here. It reads their
 * scripts, and no JavaScript. A lock file or `packageManager` selects no runtime, because many servers on
 * Node are installed with Bun.
 */
import { isBunRuntime } from '../common/commands/runtime-words.ts';
import type { Call } from '../common/commands/shell-line.ts';
import type { Project } from './project.ts';
import { reachedCalls } from './scripts/calls.ts';

export type Runtime = 'Bun' | 'Deno';

export function runtimesIn(project: Project, line: string): readonly Runtime[] {
  return runtimesOf(reachedCalls(project, line));
}

/** A program that is named by a path, such as /usr/local/bin/deno, is the worker's, and does not count. */
export function runtimesOf(calls: readonly Call[]): readonly Runtime[] {
  return [
    ...(calls.some(({ words }) => isBunRuntime(words)) ? (['Bun'] as const) : []),
    ...(calls.some(({ words }) => words[0] === 'deno') ? (['Deno'] as const) : []),
  ];
}
