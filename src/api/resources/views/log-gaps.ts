/**
 * Converts a gap, which is a place where log lines are or may be missing, to its API message with an
 * explanation. The API's calls for logs use it.
 */
import type * as api from '../../../wire/gen/baton/api/v1/api.ts';
import type { LogGap } from '../../server/logs-backend.ts';

const iso = (wallMs: number): string => new Date(wallMs).toISOString();

export function gapView(gap: LogGap): api.LogGap {
  const { worker, reason, function: name = '', lines = 0, fromMs = 0, toMs = 0 } = gap;
  const view = { worker, reason, function: name, lines, fromMs, toMs };
  return { ...view, message: messageOf(view) };
}

function messageOf({ worker, reason, function: name, lines, fromMs, toMs }: Required<LogGap>): string {
  const period = fromMs > 0 ? ` from ${iso(fromMs)} to ${iso(toMs)}` : '';
  const what = `${lines} ${lines === 1 ? 'line' : 'lines'}${name && ` of ${name}`}${period}`;
  const theirs = toMs > 0 ? `its lines up to ${iso(toMs)} are missing` : 'its lines are missing';
  switch (reason) {
    case 'size':
      return `worker ${worker} discarded ${what}: its logs reached their size limit`;
    case 'age':
      return `worker ${worker} discarded ${what}: they reached their age limit`;
    case 'disk':
      return `worker ${worker} discarded ${what}: its disk was full or too slow, or a file was damaged`;
    case 'purged':
      return `worker ${worker} discarded ${what}: they were purged`;
    case 'crash':
      return `worker ${worker} did not stop cleanly: lines${period} may be missing`;
    case 'worker-down':
      return `worker ${worker} does not answer: ${theirs}`;
    case 'worker-removed':
      return `worker ${worker} was removed: ${theirs}`;
    case 'recovering':
      return 'workers have not reported to the leader yet: their lines may be missing';
    default:
      return reason satisfies never;
  }
}
