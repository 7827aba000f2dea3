/**
 * Lets another thread see whether the main thread works, from `/proc/PID/task/TID/status`
 * (proc_pid_status(5)).
 */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';

/** Also while it waits for a processor, or its cgroup is throttled. */
const RUNNING = /^State:\s+R/m;
/** It rises whenever the thread goes to sleep, however briefly it has run. */
const SLEEPS = /^voluntary_ctxt_switches:\s+(\d+)/m;

const statusOf = (thread: string): string => readFileSync(`/proc/self/task/${thread}/status`, 'latin1');

/**
 * @returns a function that is true if the main thread has not run since the last call, and no thread but the
 *   caller wants to: the main thread waits for the helpers of a garbage collection. It is false where the
 *   system does not show this
 */
export function watchMainThread(): () => boolean {
  let lastSleeps = 0;
  return () => {
    try {
      const [main = '', , caller] = readlinkSync('/proc/thread-self').split('/');
      const status = statusOf(main);
      const sleeps = Number(SLEEPS.exec(status)?.[1] ?? 0);
      const hasSlept = sleeps > 0 && sleeps === lastSleeps && !RUNNING.test(status);
      lastSleeps = sleeps;
      return (
        hasSlept && !readdirSync('/proc/self/task').some((id) => id !== caller && RUNNING.test(statusOf(id)))
      );
    } catch {
      return false;
    }
  };
}
