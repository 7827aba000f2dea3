/**
 * Commits the leader's verdict on a canary, a deployment whose traffic rises in steps while it is compared
 * with the earlier revision. core/leader decides the verdict and emits it as an effect, which publisher.ts
 * passes here.
 */
import type { LeaderEffect } from '../../core/leader/types.ts';
import { explain } from '../../lib/errors.ts';
import type { ControlPlanePorts } from '../config.ts';
import type { RaftDriver } from '../raft/raft-driver.ts';

/** Proposes the verdict. The leader repeats one that does not take effect, so a failure is only logged. */
export function proposeVerdict(
  raft: RaftDriver,
  { clock, logger }: Pick<ControlPlanePorts, 'clock' | 'logger'>,
  { name, generation, verdict }: Extract<LeaderEffect, { kind: 'canary-verdict' }>,
): void {
  const requestId = { base: raft.state.appliedIndex, nonce: `canary-${name}-${Math.round(clock.now())}` };
  const change = { name, ifGeneration: generation, routes: 'keep', tags: [], verdict } as const;
  raft.propose({ kind: 'route-function', requestId, ...change }, '').then(
    () => logger.info({ function: name, ...verdict }, 'canary judged'),
    (error: unknown) =>
      logger.warn({ function: name, error: explain(error) }, 'cannot commit a canary verdict'),
  );
}
