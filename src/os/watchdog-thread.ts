/** The thread of systemd-watchdog.ts. It judges the main thread, and reports to systemd (sd_notify(3)). */
import { spawnSync } from 'node:child_process';
import { workerData } from 'node:worker_threads';
import { HangJudge, OBSERVE_EVERY_MS } from '../lib/hang-judge.ts';
import { sendDatagram } from './descriptor-channel.ts';
import { watchActivity } from './process-activity.ts';

/** Replaces `WatchdogSec`, which must also cover the start on a slow machine. It ends a process whose threads are all suspended. */
const TIMEOUT_MS = 15_000;

const { socket, timeoutMs } = workerData as { readonly socket: string; readonly timeoutMs: number };
const judge = new HangJudge();
const activity = watchActivity(process.pid, 'serving');

function notify(message: string): void {
  try {
    sendDatagram(socket, message);
  } catch {
    // koffi's addon is optional.
    spawnSync('systemd-notify', [message], { env: { ...process.env, NOTIFY_SOCKET: socket } });
  }
}

notify(`WATCHDOG_USEC=${Math.round(1_000 * Math.min(TIMEOUT_MS, timeoutMs))}`);
const feeding = setInterval(() => notify('WATCHDOG=1'), Math.min(OBSERVE_EVERY_MS, timeoutMs / 2));
setInterval(() => {
  if (!judge.observe(activity())) return;
  clearInterval(feeding);
  notify('WATCHDOG=trigger');
}, OBSERVE_EVERY_MS);
