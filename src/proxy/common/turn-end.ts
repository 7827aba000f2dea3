/**
 * Defers writes until all reads of this turn of the event loop are done, for outbox.ts, upstream.ts and
 * tls-session.ts. A write to a socket wakes the process that reads it, which may take over this process's CPU
 * core at once. So the requests and responses of a turn cost far fewer context switches if they are written
 * together.
 */
let tasks: (() => void)[] = [];

export function atTurnEnd(task: () => void): void {
  if (tasks.push(task) === 1) setImmediate(runTasks);
}

/** Runs the queued tasks, and also those that they add. */
function runTasks(): void {
  try {
    for (const task of tasks) task();
  } finally {
    tasks = [];
  }
}
