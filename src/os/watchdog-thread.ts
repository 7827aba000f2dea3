/** The thread of systemd-watchdog.ts. It judges the main thread, and reports to systemd (sd_notify(3)). */
import { spawnSync } from 'node:child_process';
import { workerData } from 'node:worker_threads';
import { HangJudge, OBSERVE_EVERY_MS } from '../lib/hang-judge.ts';
import { watchActivity } from './process-activity.ts';

const { socket } = workerData as { readonly socket: string };
const judge = new HangJudge();
const activity = watchActivity(process.pid, 'serving');

/** @returns whether it was sent */
function notify(message: string): boolean {
  const env = { ...process.env, NOTIFY_SOCKET: socket };
  return spawnSync('systemd-notify', [message], { env }).status === 0;
}

let isTimerStopped = false;
setInterval(() => {
  // A trigger works without systemd's timer.
  isTimerStopped ||= notify('WATCHDOG_USEC=0');
  if (judge.observe(activity())) notify('WATCHDOG=trigger');
}, OBSERVE_EVERY_MS);
