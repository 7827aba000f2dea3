/** Lets a small thread run before the other threads of its process. */
import { access } from 'node:fs';
import { constants, getPriority, setPriority } from 'node:os';

/** In steps of nice(1). Each is a quarter more weight. */
const PRIORITY_GAIN = 10;

/**
 * Only Linux has a priority for each thread (setpriority(2), BUGS); elsewhere the process and its children
 * would get it.
 */
export function raiseThreadPriority(): void {
  if (process.platform !== 'linux') return;
  // The first asynchronous call starts libuv's threads, which must not inherit the priority.
  access('/', () => {
    try {
      setPriority(Math.max(constants.priority.PRIORITY_HIGHEST, getPriority() - PRIORITY_GAIN));
    } catch {
      // Without CAP_SYS_NICE, the thread keeps the priority of its process.
    }
  });
}
