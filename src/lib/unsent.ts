/**
 * Failures of the call store after which a write has certainly not taken effect, because it never left this
 * process.
 */
import { BatonError, isBatonError } from './errors.ts';

/** `busy`: the store works, and other operations took all the time. `failed`: any other reason. */
type Reason = 'busy' | 'failed';

export function unsent(reason: Reason, message: string, hint?: string): BatonError {
  return new BatonError('unavailable', message, {
    fields: { unsent: reason },
    ...(hint !== undefined && { hint }),
  });
}

export const isUnsent = (error: unknown): error is BatonError =>
  isBatonError(error) && error.fields['unsent'] !== undefined;

export const isBusy = (error: unknown): boolean => isUnsent(error) && error.fields['unsent'] === 'busy';
