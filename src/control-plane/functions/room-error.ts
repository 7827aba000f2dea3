/**
 * Creates the errors that settler.ts throws when a command's change is stored, but its revision gets no
 * sandbox. The leader's diagnosis comes from core/leader/rollouts/room-waits.ts, and each error names the
 * cause and the remedy.
 */
import type { NextTry, RoomWait } from '../../core/leader/rollouts/room-waits.ts';
import { BatonError } from '../../lib/errors.ts';
import type { FunctionName } from '../../lib/ids.ts';

/**
 * Returns the error for a revision that has no room or does not start. Its code is `timeout`, because the
 * change may still take effect.
 */
export function roomError(name: FunctionName, wait: Exclude<RoomWait, { kind: 'coming' }>): BatonError {
  const error = (state: string, hint: string): BatonError =>
    new BatonError('timeout', `${name}: the change is stored, but revision ${wait.number} ${state}`, {
      hint,
    });
  const undo =
    wait.replaced === undefined
      ? ''
      : `; to undo the change, run baton rollback ${name} --to ${wait.replaced}`;
  switch (wait.kind) {
    case 'no-room': {
      const remedy =
        wait.cordoned === undefined
          ? 'add capacity, or lower the min of another function'
          : `run baton uncordon ${wait.cordoned}`;
      return error(`has no room (${wait.why})`, `it takes over as soon as it has room: ${remedy}${undo}`);
    }
    case 'not-twice':
      return error(
        `does not fit beside the running sandbox (${wait.why})`,
        `add capacity, or ${wait.hint}${undo}`,
      );
    case 'down':
      return error(
        `does not start, and ${servingText(wait.serving)}: ${wait.why}`,
        `${nextTryText(name, wait.nextTry)}; baton logs ${name} shows its output${undo}`,
      );
    default:
      return wait satisfies never;
  }
}

/**
 * Returns the error for a command whose choice of revisions a later command has replaced, while neither
 * choice has come to serve.
 */
export function replacedError(name: FunctionName): BatonError {
  return new BatonError(
    'timeout',
    `${name}: the change was stored, but a later command replaced it before it served`,
    {
      hint: `baton revisions ${name} shows which revision runs`,
    },
  );
}

function servingText(numbers: readonly number[]): string {
  if (numbers.length === 0) return 'no other serves';
  return numbers.length === 1
    ? `revision ${numbers[0]} still serves`
    : `revisions ${numbers.join(' and ')} still serve`;
}

function nextTryText(name: FunctionName, nextTry: NextTry): string {
  if (nextTry === 'backoff') return 'baton keeps trying to start it';
  if (nextTry === 'request') return 'baton tries it again at the next request';
  return `baton does not try it again while the other code runs, unless you run baton restart ${name}`;
}
