/** The rule about functions without callers. */
import { during, span, type AppHistory, type History } from '../history.ts';
import { commandOf, isDeployment, servingAt } from './code.ts';
import { slotsAt } from './room.ts';
import { BOUND_MS, type Rule } from './rule.ts';

export const restsByMs = ({ apps, leftMs }: History): number =>
  BOUND_MS +
  Math.max(...apps.map(({ calmMs }) => calmMs)) +
  Math.max(leftMs, ...apps.flatMap(({ jobs }) => jobs.map(({ toMs }) => (toMs < Infinity ? toMs : 0))));

/**
 * Returns the number of revisions that may have traffic: the chosen ones, and those that may serve in their
 * place.
 */
const revisionsOf = (app: AppHistory, atMs: number): number =>
  Math.max(app.chosenAt(atMs).length, ...app.choices.slice(0, -1).map(({ versions }) => versions.length));

/** Whether the chosen code must have taken over. Exemption `givenUp`. */
function mustServe(history: History, app: AppHistory, atMs: number): boolean {
  const choice = app.choices.at(-1);
  const command = choice && commandOf(app, choice);
  if (choice === undefined || command === undefined) return app.canStart(app.chosenAt(atMs), span(0, atMs));
  const since = span(command.fromMs, atMs);
  const failures = app.flawsOf(choice.versions, since).filter((flaw) => flaw === 'failsOnce').length;
  if (failures > 1 || !app.canStart(choice.versions, since)) return false;
  const others = history.apps.reduce(
    (sum, one) => sum + (one === app ? 0 : one.min * revisionsOf(one, atMs)),
    0,
  );
  // Exemptions `twice` and `split`.
  const mayYield = app.has('stopFirst') || (!isDeployment(command) && choice.versions.length === 1);
  const beside = mayYield && command.outcome !== 'failed' ? 0 : revisionsOf(app, atMs);
  return slotsAt(history, atMs) >= others + beside + choice.versions.length;
}

/** Returns how the function differs from one at rest. */
function unrestOf(history: History, app: AppHistory, atMs: number): string | undefined {
  const versions = during(app.runs, atMs).map(({ version }) => version);
  const chosen = app.chosenAt(atMs);
  const runs = `it runs ${versions.join(', ') || 'nothing'}`;
  if (during(app.jobs, atMs).length > 0) return `${runs}, and a job`;
  if (mustServe(history, app, atMs)) {
    if (versions.some((version) => !chosen.includes(version))) return `${runs}, and not only the chosen code`;
    if (versions.length < app.min * chosen.length) return `${runs}, which is below its min`;
    const most = app.has('kept') ? chosen.length : app.min * chosen.length;
    return versions.length > most ? `${runs}, which is above its min` : undefined;
  }
  // Exemption `stays`.
  if (new Set(versions).size < versions.length) return `${runs}, which is more than one of a revision`;
  const serving = servingAt(app, atMs);
  if (serving === undefined) return undefined;
  const mins = history.apps.reduce((sum, one) => sum + one.min * revisionsOf(one, atMs), 0);
  if (app.min > 0 && versions.length === 0 && mins <= slotsAt(history, atMs))
    return `${runs}, which is below its min`;
  const mayStay = app.min > 0 || app.has('kept') || !app.canStart(versions, span(0, atMs));
  return versions.length > 0 && !mayStay ? `${runs}, which is above its min` : undefined;
}

export const isResting = (history: History, app: AppHistory, atMs: number): boolean =>
  unrestOf(history, app, atMs) === undefined;

export const rest: Rule = function* (history, app) {
  const text = unrestOf(history, app, history.endMs);
  if (text !== undefined) yield { atMs: history.endMs, text };
};
