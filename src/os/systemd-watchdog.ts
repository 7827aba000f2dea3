/**
 * Puts this process under systemd's watchdog, if its unit has `WatchdogSec` (sd_watchdog_enabled(3)).
 * systemd's timer would also expire in a freeze of the host, so it covers only the start. After that, a
 * thread and a shell count the seconds of a hang, and report it.
 */
import { spawn } from 'node:child_process';
import { startThread } from './thread.ts';

/**
 * Reports that process $1 has been suspended for ten seconds, which its own threads cannot. The script ends
 * with the process.
 */
const WATCH_SUSPENSION = `seconds=0
while sleep 1 && read -r stat <"/proc/$1/stat"; do
  case $stat in *') '[Tt]' '*) seconds=$((seconds+1)) ;; *) seconds=0 ;; esac
  [ $seconds -lt 10 ] || systemd-notify --pid="$1" WATCHDOG=trigger
done
`;

export function reportHangsToSystemd(onError: (error: Error) => void): void {
  const { NOTIFY_SOCKET: socket, WATCHDOG_USEC: usec } = process.env;
  if (socket === undefined || !(Number(usec) > 0)) return;
  // In a scope of its own, the shell also sees a suspension of the whole unit. systemd-run would expand the
  // variables of an argument.
  const scope = ['--scope', '--quiet', '--collect', '--description=baton watchdog'];
  const shell = spawn('systemd-run', [...scope, '/bin/sh', '-s', `${process.pid}`], {
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  shell.on('error', onError).unref();
  shell.on('exit', (code, signal) => onError(new Error(`systemd-run ended with ${code ?? signal}`)));
  shell.stdin.on('error', onError).end(WATCH_SUSPENSION);
  // Children such as systemctl would send notifications of their own.
  delete process.env['NOTIFY_SOCKET'];
  startThread(new URL('./watchdog-thread', import.meta.url), { socket })
    .on('error', onError)
    .unref();
}
