/**
 * `vi.waitFor` gives up after one second, which a busy machine exceeds, and Vitest has no setting for that.
 */
import { vi } from 'vitest';

const TIMEOUT_MS = 30_000;
/** Vite's module runner may load this module again. */
const PATIENT = Symbol.for('baton.test.patient');

if (!(PATIENT in vi)) {
  const { waitFor } = vi;
  vi.waitFor = (check, options) =>
    waitFor(check, typeof options === 'number' ? options : { timeout: TIMEOUT_MS, ...options });
  Object.assign(vi, { [PATIENT]: true });
}
