/** The thread of systemd-watchdog.ts. It judges the main thread, and reports to systemd (sd_notify(3)). */
import { spawnSync } from 'node:child_process';
import { workerData } from 'node:worker_threads';
import { HangJudge, OBSERVE_EVERY_MS } from '../lib/hang-judge.ts';
import { sendDatagram } from './descriptor-channel.ts';
import { watchActivity } from './process-activity.ts';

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

const feeding = setInterval(() => notify('WATCHDOG=1'), Math.min(OBSERVE_EVERY_MS, timeoutMs / 2));
setInterval(() => {
  if (!judge.observe(activity())) return;
  clearInterval(feeding);
  notify('WATCHDOG=trigger');
}, OBSERVE_EVERY_MS);
