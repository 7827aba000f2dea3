/**
 * Decides when the children of a running program get the stop signal. Some programs wait for children that
 * they never signal, and others let a child finish its job. Both look alike from outside, so each guess is
 * logged with the key that overrides it.
 */
import type { SandboxSpec } from '../../core/model/function.ts';
import { descendantsOf, nameOf, type TreeProcess } from './inspection/process-tree.ts';

const NAMED = 3;

/** `warn`: never, with a line in the log. */
export type ChildRule = 'at-once' | 'warn' | 'never';

export interface ChildSignals {
  readonly rule: ChildRule;
  /** Shortly before the kill, counted from the stop signal. */
  readonly lateMs: number;
  readonly log: (line: string) => void;
}

export interface ChildStep {
  readonly afterMs: number;
  /**
   * Gets the running programs, and the processes that have the signal already.
   * @returns those that get it now
   */
  readonly take: (programs: readonly TreeProcess[], signaled: ReadonlySet<number>) => readonly TreeProcess[];
}

export function childRuleOf({ signalChildren }: SandboxSpec): ChildRule {
  if (signalChildren === undefined) return 'warn';
  return signalChildren ? 'at-once' : 'never';
}

export function childSteps({ rule, lateMs, log }: ChildSignals): readonly ChildStep[] {
  if (rule === 'never') return [];
  if (rule === 'at-once') return [{ afterMs: 0, take: (programs) => programs.flatMap(descendantsOf) }];
  const warn: ChildStep['take'] = (programs, signaled) => {
    const children = programs.flatMap(descendantsOf).filter(({ pid }) => !signaled.has(pid));
    if (children.length > 0) log(noticeOf(children));
    return [];
  };
  return [{ afterMs: lateMs, take: warn }];
}

function noticeOf(children: readonly TreeProcess[]): string {
  const names = [...new Set(children.map(nameOf))].slice(0, NAMED).map((name) => JSON.stringify(name));
  return `baton: the grace period is ending, and the program's child processes (${names.join(', ')}) will be killed; if it does not stop them itself, deploy with --set signalChildren=true`;
}
