/**
 * Words the problem of `baton status` for a function that has a minimum of two or more sandboxes, but runs on
 * one host, so that losing the host would interrupt it. The leader lists each such function with the `cause`,
 * and `getStatus` calls this for each row.
 */
import type { UnspreadRow } from '../../../core/leader/types.ts';
import type * as api from '../../../wire/gen/baton/api/v1/api.ts';

export function spreadProblem({ function: name, min, workers, cause, detail }: UnspreadRow): api.Problem {
  const noOther = `no other host can take a sandbox (${detail})`;
  const { why, hint } = {
    unavailable: { why: noOther, hint: 'start or uncordon a worker on another host' },
    unsuited: {
      why: noOther,
      hint: 'add a second host that suits its selector and size, or turn spreading off with --set placement=least-allocated',
    },
    room: { why: noOther, hint: 'make room on another host, or add one' },
    starts: { why: 'it has failed on another host', hint: `baton describe ${name} shows the reason` },
    affinity: {
      why: 'sandboxes with session affinity are not moved',
      hint: `baton restart ${name} spreads them, and ends their sessions`,
    },
    waiting: {
      why: 'a sandbox will move',
      hint: 'wait: another host must be up for a minute, and longer if it keeps failing',
    },
  }[cause];
  const message = `${name} has min ${min}, but runs on one host (${workers.join(', ')}): ${why}`;
  return { kind: 'spread', subject: name, severity: 'warning', message, hint };
}
