/** Puts this process under systemd's watchdog, if its unit has `WatchdogSec` (sd_watchdog_enabled(3)). */
import { spawn } from 'node:child_process';
import { startThread } from './thread.ts';

/**
 * Reports that process $1 has been suspended for ten seconds, which its own threads cannot. A short `WatchdogSec` would also expire in a
 * freeze of the host. The script ends with the process.
 */
const WATCH_SUSPENSION = `seconds=0
while sleep 1 && read -r stat <"/proc/$1/stat"; do
  case $stat in *') '[Tt]' '*) seconds=$((seconds+1)) ;; *) seconds=0 ;; esac
  [ $seconds -lt 10 ] || systemd-notify WATCHDOG=trigger
done`;

/** A thread sends the notifications, so that they go on while the main thread waits for its disk. */
export function feedSystemdWatchdog(onError: (error: Error) => void): void {
  const { NOTIFY_SOCKET: socket, WATCHDOG_USEC: usec } = process.env;
  if (socket === undefined || !(Number(usec) > 0)) return;
  spawn('/bin/sh', ['-c', WATCH_SUSPENSION, 'baton-watchdog', `${process.pid}`], { stdio: 'ignore' })
    .on('error', onError)
    .unref();
  // Children such as systemctl would send notifications of their own.
  delete process.env['NOTIFY_SOCKET'];
  const thread = startThread(new URL('./watchdog-thread', import.meta.url), {
    socket,
    timeoutMs: Number(usec) / 1_000,
  });
  thread.on('error', onError).unref();
}
