/**
 * Words two problems of `baton status`, for `getStatus`. A function avoids a host on which it fails while it
 * works on others. One problem is a host that several functions avoid, and the other is a stranded function,
 * which cannot leave its host by itself.
 */
import type { AvoidedRow } from '../../../core/leader/types.ts';
import type { StrandedRow } from '../../../core/leader/views/stranded.ts';
import type * as api from '../../../wire/gen/baton/api/v1/api.ts';

const MAX_NAMES = 5;

/**
 * Returns the problem of one host.
 * @param rows has one row for each function that avoids the host
 * @param mayShow whether the caller's token may see a function's name
 */
export function avoidedProblem(rows: readonly AvoidedRow[], mayShow: (name: string) => boolean): api.Problem {
  const workers = [...new Set(rows.map(({ worker }) => worker))].sort().join(', ');
  const shown = rows.map((row) => row.function).filter(mayShow);
  const names = shown.sort().slice(0, MAX_NAMES);
  const evidence = names.length === 0 ? '' : `; baton describe shows the evidence for ${names.join(', ')}`;
  return {
    kind: 'avoided',
    subject: rows[0]?.host,
    severity: 'warning',
    message: `several functions avoid ${rows[0]?.host} (${workers}): they fail there, and work on other hosts`,
    hint: `check that this host reaches their databases and its name server, and run baton doctor on it${evidence}`,
  };
}

export function strandedProblem({
  function: name,
  host,
  worker,
  evidence,
  servedOn,
}: StrandedRow): api.Problem {
  return {
    kind: 'avoided',
    subject: name,
    severity: 'warning',
    message: `${name} last worked on ${servedOn}, and does not leave ${host} (${worker}) by itself: ${evidence}`,
    hint: `check that this host reaches its database and its name server, or move it with baton restart ${name}`,
  };
}
