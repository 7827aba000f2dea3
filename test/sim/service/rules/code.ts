/** Which code a function's callers may expect: the chosen code, or the code that served before. */
import { span, type AppHistory, type Choice, type Command } from '../history.ts';

const isSame = (a: readonly string[], b: readonly string[]): boolean =>
  a.length === b.length && a.every((version) => b.includes(version));

const choosesCode = ({ kind }: Command): boolean => kind !== 'secret' && kind !== 'restart';

export const isDeployment = ({ kind }: Command): boolean => kind === 'deploy' || kind === 'untried';

/** Undefined: the function was created with it. */
export const commandOf = (app: AppHistory, { versions, fromMs }: Choice): Command | undefined =>
  app.commands.findLast((one) => choosesCode(one) && one.fromMs <= fromMs && isSame(one.versions, versions));

/**
 * Returns when each revision of the choice had responded to a request that was sent after it. Infinity:
 * never.
 */
export function respondedMs(app: AppHistory, { versions, fromMs, toMs }: Choice): number {
  const firstOf = (version: string): number =>
    app.requests.find((one) => one.by?.version === version && one.fromMs >= fromMs && one.toMs <= toMs)
      ?.toMs ?? Infinity;
  return Math.max(...versions.map(firstOf));
}

/** Whether each revision of the choice has had a sandbox since its command began. */
function hasRun(app: AppHistory, choice: Choice, atMs: number): boolean {
  const command = commandOf(app, choice);
  const sinceMs = command?.fromMs ?? 0;
  const untilMs = Math.min(atMs, choice.toMs);
  return choice.versions.every((version) =>
    app.runs.some((run) => run.version === version && run.fromMs <= untilMs && run.toMs >= sinceMs),
  );
}

/**
 * Returns the code that must serve, or undefined if none can. Code that has run may have become the one to
 * fall back on, so the search for a fallback ends at such code if it cannot start.
 * Exemptions `final` and `secret`.
 */
export function servingAt(app: AppHistory, atMs: number): readonly string[] | undefined {
  const choices = app.choices.filter(({ fromMs }) => fromMs <= atMs).reverse();
  let serving: readonly string[] | undefined;
  for (const choice of choices) {
    const canStart = app.canStart(choice.versions, span(atMs));
    if (choice === choices[0] && canStart) return choice.versions;
    const command = commandOf(app, choice);
    const isFinal = command === undefined || (!isDeployment(command) && hasSucceeded(command, atMs));
    if (!isFinal && !hasRun(app, choice, atMs)) continue;
    if (!canStart) return undefined;
    if (choice.versions.length > (serving?.length ?? 0)) serving = choice.versions;
    if (isFinal || respondedMs(app, choice) <= atMs) break;
  }
  return serving;
}

export const hasSucceeded = ({ outcome, toMs }: Command, atMs: number = Infinity): boolean =>
  outcome !== 'failed' && toMs <= atMs;
