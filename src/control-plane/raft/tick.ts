/** Orders Raft's timeouts after the messages that wait in the socket. Otherwise a replica would take its own pause for the silence of others. */
import { limits } from '../../lib/limits.ts';
import type { Clock } from '../../ports/system.ts';
import type { ControlPlaneConfig } from '../config.ts';
import type { TurnLoop } from '../loop/turn-loop.ts';

/** Sockets are read before `soon`. If long work follows that, they are read again, unless the replica is slow for too long. */
export function tickAfterReading(
  { electionTimeoutMs }: Pick<ControlPlaneConfig, 'electionTimeoutMs'>,
  clock: Clock,
  loop: TurnLoop,
  tick: (nowMs: number) => void,
): void {
  const lastMs = clock.now() + limits.stallTimeouts * electionTimeoutMs;
  const attempt = (): void => {
    const freshUntilMs = clock.now() + electionTimeoutMs / 2;
    clock.soon(() =>
      loop.raft(() => {
        const nowMs = clock.now();
        if (nowMs <= freshUntilMs || nowMs >= lastMs) tick(nowMs);
        else attempt();
      }),
    );
  };
  attempt();
}
