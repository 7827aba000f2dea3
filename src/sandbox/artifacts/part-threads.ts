/**
 * Threads that unpack parts, so that the worker's main thread and its thread pool stay free for other starts.
 * They end when idle.
 */
import { on } from 'node:events';
import { availableParallelism } from 'node:os';
import { MessageChannel, type Worker } from 'node:worker_threads';
import { startThread } from '../../os/thread.ts';
import type { Listing } from './part-files.ts';
import type { Job, JobMessage } from './part-thread.ts';

export const THREADS: number = Math.min(availableParallelism(), 4);
const IDLE_MS = 30_000;

interface Thread {
  readonly worker: Worker;
  /** Aborted if the thread fails. */
  readonly jobs: Set<AbortController>;
  readonly idle: NodeJS.Timeout;
}

const threads = new Set<Thread>();

function leastBusy(): Thread {
  const [best] = [...threads].sort((a, b) => a.jobs.size - b.jobs.size);
  if (best !== undefined && (best.jobs.size === 0 || threads.size >= THREADS)) return best;
  const worker = startThread(new URL('./part-thread', import.meta.url));
  const endIfIdle = (): void => {
    if (thread.jobs.size === 0 && threads.delete(thread)) void worker.terminate();
  };
  const thread: Thread = { worker, jobs: new Set(), idle: setTimeout(endIfIdle, IDLE_MS).unref() };
  worker.on('error', (error) => {
    threads.delete(thread);
    for (const job of thread.jobs) job.abort(error);
  });
  worker.unref();
  threads.add(thread);
  return thread;
}

/**
 * Also after an error, it ends only when the job writes no more.
 * @param nextPiece of the archive, with a buffer of its own; undefined: the end. It must not reject
 * @throws an error with the message and the code of the job's
 */
export async function runJob(
  job: Job,
  nextPiece?: () => Promise<Uint8Array<ArrayBuffer> | undefined>,
): Promise<Listing> {
  const { worker, jobs, idle } = leastBusy();
  const { port1: own, port2: port } = new MessageChannel();
  const failure = new AbortController();
  jobs.add(failure);
  try {
    const messages = on(own, 'message', { signal: failure.signal });
    worker.postMessage({ job, port }, [port]);
    for (;;) {
      const [message] = (await messages.next()).value as [JobMessage];
      if (message.kind === 'done') return message.listing;
      if (message.kind === 'failed') throw Object.assign(new Error(message.message), { code: message.code });
      const piece = await nextPiece?.();
      own.postMessage(piece ?? null, piece === undefined ? [] : [piece.buffer]);
    }
  } finally {
    own.close();
    jobs.delete(failure);
    idle.refresh();
  }
}
