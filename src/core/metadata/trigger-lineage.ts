/**
 * Relates the triggers of a deployment to the function's earlier triggers and code (ADR 38). changes.ts calls
 * it. A trigger that comes with new code gets `since`, the number of the first revision that handles its
 * calls, so that it does not call older code. A stream trigger keeps its position when its subject changes.
 *
 * A trigger calls a function on a schedule, or for each message of a NATS stream. Its position is how far it
 * has got, and is stored under a name. Its identity is a text made of its schedule and path, or of its
 * source, stream and subject.
 */
import { percentOf, type FunctionRecord, type Revision } from '../model/function.ts';
import { identityOf, isSchedule, positionOf, type Trigger } from '../model/functions/trigger.ts';
import { canonical } from '../model/canonical.ts';

/**
 * Returns a text for the purpose of a trigger. Code that handles the calls of one trigger also handles those
 * of another with the same text.
 */
function purposeOf(trigger: Trigger): string {
  const [path] = (trigger.path ?? '/').split('?');
  return `${isSchedule(trigger) ? 'schedule' : identityOf(trigger)} ${path}`;
}

/**
 * Returns a text that identifies a revision's code. It omits `setKeys`, the list of the settings that the
 * user has set, because that also changes with settings that no sandbox sees, such as `max`.
 */
function codeOf({ spec }: Revision): string {
  return canonical({ ...spec.sandbox, setKeys: undefined });
}

/**
 * Adds `since` and `position` to the triggers of a deployment.
 * @param revision the deployed revision
 */
export function withLineage(
  current: FunctionRecord,
  triggers: readonly Trigger[],
  revision: Revision,
): readonly Trigger[] {
  const earlier = current.settings?.triggers ?? [];
  const code = codeOf(revision);
  const isNewCode = current.revisions.some((one) => percentOf(current, one.id) > 0 && codeOf(one) !== code);
  const positions = positionsOf(earlier, triggers, current.generation);
  return triggers.map((trigger, at) => {
    const known = earlier.find((one) => purposeOf(one) === purposeOf(trigger));
    const first = known === undefined ? (isNewCode ? revision.number : undefined) : known.since;
    const position = positions[at];
    return {
      ...trigger,
      // A deployment of an earlier revision with this trigger shows that it handles the calls too.
      ...(first !== undefined && { since: Math.min(first, revision.number) }),
      ...(position !== identityOf(trigger) && { position }),
    };
  });
}

/**
 * Returns the name of each trigger's position. A stream trigger with a new subject takes over the position of
 * a removed one on the same stream.
 */
function positionsOf(
  earlier: readonly Trigger[],
  triggers: readonly Trigger[],
  generation: number,
): string[] {
  const identities = new Set(triggers.map(identityOf));
  const removed = new Set(earlier.filter((one) => !identities.has(identityOf(one))));
  return triggers.map((trigger) => {
    const identity = identityOf(trigger);
    const same = earlier.find((one) => identityOf(one) === identity);
    if (same !== undefined || isSchedule(trigger)) return positionOf(same ?? trigger);
    const replaced = [...removed].find(
      (one) => !isSchedule(one) && one.source === trigger.source && one.stream === trigger.stream,
    );
    if (replaced !== undefined && removed.delete(replaced)) return positionOf(replaced);
    // If another trigger has taken over the position with this name, the new one needs a name of its own.
    return earlier.some((one) => positionOf(one) === identity) ? `${identity} ${generation}` : identity;
  });
}
