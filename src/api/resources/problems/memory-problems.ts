/**
 * Words the problems of `baton status` for functions that lack memory now, or would after the loss of a host.
 * `getStatus` passes it the leader's view of the memory.
 */
import type { MemoryView } from '../../../core/leader/types.ts';
import type * as api from '../../../wire/gen/baton/api/v1/api.ts';

const NAMED_FUNCTIONS = 5;
const HINT = 'add memory or a host, or lower the min of a function; baton top shows the memory of each';

/**
 * Returns a problem for each function that is `waiting` for memory. If the functions' minimum sandboxes would
 * not fit after the loss of some host (`hostLoss`), one more problem names that host's worker.
 */
export function memoryProblems({ waiting, hostLoss }: MemoryView): api.Problem[] {
  const problems = waiting.map(({ function: name, sizeMiB, hint }): api.Problem => {
    const size = sizeMiB === undefined ? 'a sandbox' : `a sandbox of ${sizeMiB} MiB`;
    const message = `${name} waits for memory: no host has room for ${size}`;
    const remedy = hint === undefined ? HINT : `add memory or a host, or deploy again and ${hint}`;
    return { kind: 'memory', subject: name, severity: 'warning', message, hint: remedy };
  });
  if (hostLoss === undefined) return problems;
  const { worker, functions, missingMiB } = hostLoss;
  const more = functions.length > NAMED_FUNCTIONS ? ` and ${functions.length - NAMED_FUNCTIONS} more` : '';
  const names = functions.length === 0 ? '' : ` (${functions.slice(0, NAMED_FUNCTIONS).join(', ')}${more})`;
  const message = `if the host of ${worker} is lost, ${missingMiB} MiB of the sandboxes that min keeps will not fit on the other hosts${names}`;
  return [...problems, { kind: 'headroom', subject: '', severity: 'warning', message, hint: HINT }];
}
