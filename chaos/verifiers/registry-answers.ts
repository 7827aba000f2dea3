/** What a response of the registry implies for the operation; used by the simulator and on real processes. */
import { isBatonError, type ErrorCode } from '../../src/lib/errors.ts';
import type { RegistryOutput } from './registry-model.ts';

/** The outcome of one call. */
export type Attempt =
  | { readonly kind: 'done'; readonly output: RegistryOutput }
  /** It may have happened, or may yet. */
  | { readonly kind: 'unclear'; readonly code: ErrorCode }
  /** It did not happen, and never will under its request id, whatever became of earlier calls. */
  | { readonly kind: 'refused'; readonly code: ErrorCode };

/** Of calls whose outcome is open: they may have taken effect, or may yet. */
const OPEN: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  // The request or its answer was lost on the way.
  'timeout',
  'disconnected',
  'canceled',
  'unavailable',
  // An earlier leader may have accepted it before it lost its leadership.
  'not-leader',
  'no-leader',
  'no-quorum',
  'outcome-unknown',
  // The request id is too old: its outcome is unknown.
  'request-expired',
]);

/** @returns undefined for a response that no client should ever get */
export function attemptOf(error: unknown): Attempt | undefined {
  if (!isBatonError(error)) return undefined;
  const { code, fields } = error;
  // A registration whose artifact is missing is refused with the same code, and names the field.
  if (code === 'not-found' && fields['path'] === undefined)
    return { kind: 'done', output: { kind: 'absent' } };
  if (code === 'conflict' && fields['overtakenBy'] !== undefined) return { kind: 'refused', code };
  if (code === 'conflict' && typeof fields['generation'] === 'number')
    return { kind: 'done', output: { kind: 'conflict', generation: fields['generation'] } };
  if ((code === 'not-found' && fields['path'] === 'artifact') || code === 'no-capacity')
    return { kind: 'refused', code };
  return OPEN.has(code) ? { kind: 'unclear', code } : undefined;
}
