/** The problem of `baton status` for a function whose next sandbox waits for the work in a stopping one. */
import type { HeldRow } from '../../core/leader/sandboxes/awaited.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';

export function heldProblem({ function: name, wait }: HeldRow): api.Problem {
  return {
    kind: 'held',
    subject: name,
    severity: 'warning',
    message: `${name} has no sandbox in service, and its next one is ${wait}`,
    hint: 'queued calls and requests run until their timeout at most; streams are cut before a waiting request would fail',
  };
}
