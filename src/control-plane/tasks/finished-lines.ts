/**
 * Commits that a background process from a Procfile's line has exited early with status 0, so that no later
 * leader starts it again. core/leader emits that as an effect, which publisher.ts passes here.
 */
import type { LeaderEffect } from '../../core/leader/types.ts';
import { explain } from '../../lib/errors.ts';
import type { ControlPlanePorts } from '../config.ts';
import type { RaftDriver } from '../raft/raft-driver.ts';

/** Proposes the command. The leader repeats the effect until it is stored, so a failure is only logged. */
export function proposeFinished(
  raft: RaftDriver,
  { logger }: Pick<ControlPlanePorts, 'logger'>,
  { name, key }: Extract<LeaderEffect, { kind: 'line-finished' }>,
): void {
  const record = raft.state.get(name);
  if (record === undefined) return;
  const requestId = { base: raft.state.appliedIndex, nonce: `finished-${record.uid}-${key}` };
  const change = { name, ifGeneration: undefined, routes: 'keep', tags: [], finished: key } as const;
  raft
    .propose({ kind: 'route-function', requestId, ...change }, '')
    .catch((error: unknown) =>
      logger.warn({ function: name, error: explain(error) }, 'cannot commit that a process has finished'),
    );
}
