/** The body of a simulated response that takes its time. */
import type { Clock } from '../../src/ports/system.ts';
import { BodyPipe } from '../../src/proxy/common/body-pipe.ts';

export const LAST_CHUNK = 'done';
const POLL_MS = 200;

interface Streaming {
  readonly clock: Clock;
  readonly lastsMs: number;
  readonly hasStopped: () => boolean;
  /** Called once, however it ends. */
  readonly onOver: () => void;
}

/**
 * If its sandbox stops, it ends normally without {@link LAST_CHUNK}, as with a program that closes its
 * responses at SIGTERM.
 */
export function streamedBody({ clock, lastsMs, hasStopped, onOver }: Streaming): BodyPipe {
  const endMs = clock.now() + lastsMs;
  let isCanceled = false;
  const body = new BodyPipe(
    () => undefined,
    () => (isCanceled = true),
  );
  const poll = (): void => {
    const leftMs = endMs - clock.now();
    if (leftMs > 0 && !isCanceled && !hasStopped()) return void clock.after(Math.min(POLL_MS, leftMs), poll);
    if (!hasStopped()) body.push(Buffer.from(LAST_CHUNK));
    body.end();
    onOver();
  };
  clock.soon(poll);
  return body;
}
