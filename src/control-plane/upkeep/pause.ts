/**
 * Finds the problem that alerts or scheduled backups are still paused, for the services of both. A restore
 * pauses them, in case it is only a rehearsal. A pause that outlasts a rehearsal is a problem.
 */
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import type { Leadership } from '../leader/leadership.ts';

const REHEARSAL_MS = 86_400_000;

/**
 * Returns the problem once the restore is a day old. Its time comes from the audit list, the record of
 * changes made through the API. A restore that has left that list counts as old.
 */
export function pauseProblems({ raft, ports }: Leadership, paused: 'alerts' | 'backups'): api.Problem[] {
  const restore = raft.state.tables.audit.records.findLast(({ action }) => action === 'restore');
  if (Math.abs(ports.clock.wall() - (restore?.wallMs ?? 0)) < REHEARSAL_MS) return [];
  return [
    {
      kind: paused === 'alerts' ? 'receiver' : 'backup',
      severity: 'warning',
      message: `${paused} are still paused, over a day after the restore`,
      hint: `run baton ${paused} resume, or baton ${paused} ${paused === 'alerts' ? 'remove' : 'disable'}`,
    },
  ];
}
