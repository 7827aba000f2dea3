/**
 * Runs Raft's tick, which checks its timeouts, only after the messages that wait in the socket have been
 * read. Otherwise a replica would take its own pause for the silence of others. The Raft driver uses it for
 * every tick.
 */
import { limits } from '../../lib/limits.ts';
import type { Clock } from '../../ports/system.ts';
import type { ControlPlaneConfig } from '../config.ts';
import type { TurnLoop } from '../loop/turn-loop.ts';

/**
 * Schedules the tick with `soon`, before which the event loop reads the sockets. If over half an election
 * timeout passes until the tick would run, more messages may be waiting, so it is scheduled again. After
 * `limits.stallTimeouts` election timeouts it runs in any case.
 */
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
