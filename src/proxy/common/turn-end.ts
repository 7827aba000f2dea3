/**
 * Runs writes after all reads of this turn of the event loop. A write wakes its reader, which may take the core at once: written together,
 * the requests and responses of a turn cost far fewer context switches.
 */
let tasks: (() => void)[] = [];

export function atTurnEnd(task: () => void): void {
  if (tasks.push(task) === 1) setImmediate(runTasks);
}

/** Also runs the tasks that these add. */
function runTasks(): void {
  try {
    for (const task of tasks) task();
  } finally {
    tasks = [];
  }
}
