/** The thread of systemd-watchdog.ts. It judges the main thread, and reports to systemd (sd_notify(3)). */
import { spawnSync } from 'node:child_process';
import { workerData } from 'node:worker_threads';
import { HangJudge, OBSERVE_EVERY_MS } from '../lib/hang-judge.ts';
import { watchActivity } from './process-activity.ts';

const { socket } = workerData as { readonly socket: string };
const judge = new HangJudge();
const activity = watchActivity(process.pid, 'serving');

function notify(message: string): void {
  spawnSync('systemd-notify', [message], { env: { ...process.env, NOTIFY_SOCKET: socket } });
}

// This stops systemd's timer. A trigger works without it.
notify('WATCHDOG_USEC=0');
setInterval(() => {
  if (judge.observe(activity())) notify('WATCHDOG=trigger');
}, OBSERVE_EVERY_MS);
