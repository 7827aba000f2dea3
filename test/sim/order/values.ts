/** The values that commands choose, as the manual defines them, and the rules LATEST and FAIR of play.ts. */
import type { Command } from './commands.ts';

export const VALUES = ['code', 'access', 'maxBody'] as const;

type Value = (typeof VALUES)[number];

/** Stands for the code of a rollback whose target is unknown. */
const ANY = Symbol('any code');
export const ABSENT = 'no function';

/** `code` is a version, the number of a revision, or `ABSENT`. */
export interface State {
  readonly code: readonly (string | number)[];
  readonly access: string;
  readonly maxBody: number;
}

/**
 * The values that the command sets if it takes effect. A deletion leaves the defaults to the next deployment.
 */
function valuesOf({ intent, revision, access }: Command): Partial<Record<Value, unknown>> {
  switch (intent.kind) {
    case 'deploy':
      return { code: intent.code.env.VERSION, access: intent.code.access, maxBody: intent.code.maxBody ?? 0 };
    case 'rollback':
      return { code: revision ?? ANY };
    case 'delete':
      return { code: ABSENT, access: 'public', maxBody: 0 };
    case 'access':
      return { access };
    case 'write':
      return { maxBody: intent.maxBody };
    default:
      return intent satisfies never;
  }
}

const isBroken = ({ intent }: Command): boolean =>
  intent.kind === 'deploy' && intent.code.env.VERSION === 'exits';

const mayHaveSucceeded = ({ outcome }: Command): boolean => outcome === 'succeeded' || outcome === 'open';

const mayBeStored = (command: Command): boolean =>
  mayHaveSucceeded(command) || command.outcome === 'unstarted';

/**
 * Whether the command has chosen the value beyond doubt. A deployment of the serving code may have been an
 * edit of access rules.
 */
function hasChosen(command: Command, value: Value): boolean {
  if (command.outcome !== 'succeeded' || valuesOf(command)[value] === undefined || isBroken(command))
    return false;
  if (command.intent.kind === 'deploy') return value === 'access' || command.hasChosenCode;
  return command.intent.kind !== 'delete' || value === 'code';
}

/** The commands that certainly began after this one, and have chosen the value. */
export function winnersOver(commands: readonly Command[], command: Command, value: Value): Command[] {
  // A write through the API begins on arrival.
  const begunMs = command.intent.kind === 'write' ? command.endedMs : command.begunMs;
  return commands.filter((other) => other.sentMs > begunMs && hasChosen(other, value));
}

/**
 * LATEST.
 * @returns the commands that may have the last word on a value, if the state has none of their values
 */
export function missedCommands(
  commands: readonly Command[],
  state: State,
  value: Value,
): Command[] | undefined {
  if (value !== 'code' && state.code.includes(ABSENT)) return undefined;
  const candidates = commands.filter(
    (one) =>
      mayBeStored(one) &&
      valuesOf(one)[value] !== undefined &&
      winnersOver(commands, one, value).length === 0,
  );
  const isInEffect = (chosen: unknown): boolean =>
    chosen === ANY ? !state.code.includes(ABSENT) : [state[value]].flat().includes(chosen as string);
  if (candidates.some((one) => isInEffect(valuesOf(one)[value]))) return undefined;
  const isUnchosen = !commands.some((one) => hasChosen(one, value));
  return isUnchosen && [ABSENT, 'public', 0].some(isInEffect) ? undefined : candidates;
}

/** FAIR. Whether a later command has chosen a value that this one would change. */
export function isJustified(commands: readonly Command[], refused: Command): boolean {
  const own = valuesOf(refused);
  const later = commands.filter(
    (one) => one !== refused && mayBeStored(one) && Math.min(one.begunMs, one.endedMs) >= refused.sentMs,
  );
  // A later choice that did not start has moved the traffic away from the code that both have chosen.
  const hasMoved = later.some((one) => one.outcome === 'unstarted' || isBroken(one));
  return later.some((other) =>
    VALUES.some((value) => {
      const chosen = valuesOf(other)[value];
      // The settings of a deployment are in effect even if its revision does not start.
      if (chosen === undefined || (value === 'code' && !mayHaveSucceeded(other))) return false;
      if (own.code === ABSENT || chosen === ABSENT) return true;
      if (own[value] === undefined) return false;
      return own[value] !== chosen || chosen === ANY || (value === 'code' && hasMoved);
    }),
  );
}
