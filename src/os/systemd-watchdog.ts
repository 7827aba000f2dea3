/** Puts this process under systemd's watchdog, if its unit has `WatchdogSec` (sd_watchdog_enabled(3)). */
import { startThread } from './thread.ts';

/** A thread sends the notifications, so that they go on while the main thread waits for its disk. */
export function feedSystemdWatchdog(onError: (error: Error) => void): void {
  const { NOTIFY_SOCKET: socket, WATCHDOG_USEC: usec } = process.env;
  if (socket === undefined || !(Number(usec) > 0)) return;
  // Children such as systemctl would send notifications of their own.
  delete process.env['NOTIFY_SOCKET'];
  const thread = startThread(new URL('./watchdog-thread', import.meta.url), {
    socket,
    timeoutMs: Number(usec) / 1_000,
  });
  thread.on('error', onError).unref();
}
