/** The program of the entry's thread ({@link ./threaded-entry.ts}). */
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads';
import { explain } from '../../lib/errors.ts';
import { raiseThreadPriority } from '../../os/thread-priority.ts';
import type { Logger } from '../../ports/system.ts';
import { Identity } from '../../tls/identity.ts';
import { Entry } from './entry.ts';
import type { EntryCommand, EntryReport, ThreadedEntryOptions } from './threaded-entry.ts';

const report = (message: EntryReport): void => parentPort?.postMessage(message);

function loggerWith(given: Readonly<Record<string, unknown>>): Logger {
  const at =
    (level: Exclude<keyof Logger, 'child'>): Logger['info'] =>
    (fields, message) =>
      report({ kind: 'log', level, fields: { ...given, ...fields }, message });
  return {
    debug: at('debug'),
    info: at('info'),
    warn: at('warn'),
    error: at('error'),
    child: (fields) => loggerWith({ ...given, ...fields }),
  };
}

// A request passes this thread twice, and would wait for a core behind the worker's starts each time.
raiseThreadPriority();

const { tls, ...options } = workerData as ThreadedEntryOptions;
const identity = new Identity(tls, loggerWith({ thread: 'entry' }));
const entry = new Entry({ ...options, identity, update });

function apply(command: EntryCommand): void {
  if (command.kind === 'add') entry.add(command.sandbox, command.address);
  else if (command.kind === 'remove') entry.remove(command.sandbox);
  else void entry.close().then(() => report({ kind: 'closed' }));
}

/** A data plane's frame may be read before a message that the main thread has posted earlier. */
function update(): void {
  for (;;) {
    const received = parentPort && receiveMessageOnPort(parentPort);
    if (!received) return;
    apply(received.message as EntryCommand);
  }
}

parentPort?.on('message', apply);
entry.listen().then(
  () => report({ kind: 'listening', port: entry.port }),
  (error: Error) => report({ kind: 'failed', reason: explain(error.cause) }),
);
