/** The entry of a thread that runs the jobs of part-threads.ts. Each job has a port of its own. */
import { once } from 'node:events';
import { parentPort, type MessagePort } from 'node:worker_threads';
import type { BatonError } from '../../lib/errors.ts';
import type { UnpackedLimits } from './extract.ts';
import { maskPart } from './mask-files.ts';
import { reusePart, unpackPart, type Listing, type Tree } from './part-files.ts';

export type Job =
  | { readonly kind: 'unpack'; readonly tree: Tree; readonly limits: UnpackedLimits }
  | { readonly kind: 'mask'; readonly tree: Tree; readonly listing: Listing; readonly mask: string }
  | { readonly kind: 'reuse'; readonly tree: Tree; readonly from: string; readonly listing: Listing };

/** The reply to `more` is the next piece of the archive, or null at its end. */
export type JobMessage =
  | { readonly kind: 'more' }
  | { readonly kind: 'done'; readonly listing: Listing }
  | { readonly kind: 'failed'; readonly message: string; readonly code: string | undefined };

/** Asks one piece ahead, so that the download goes on while a piece is unpacked. */
async function* contentFrom(port: MessagePort): AsyncGenerator<Uint8Array> {
  const ask = (): Promise<unknown[]> => {
    port.postMessage({ kind: 'more' } satisfies JobMessage);
    return once(port, 'message');
  };
  let next = ask();
  for (;;) {
    const [piece] = await next;
    if (!(piece instanceof Uint8Array)) return;
    next = ask();
    yield piece;
  }
}

async function run(job: Job, port: MessagePort): Promise<JobMessage> {
  try {
    if (job.kind === 'mask') {
      maskPart(job.tree.root, job.listing, job.mask);
      return { kind: 'done', listing: job.listing };
    }
    const listing = await (job.kind === 'unpack'
      ? unpackPart(contentFrom(port), job.tree, job.limits)
      : reusePart(job.from, job.listing, job.tree));
    return { kind: 'done', listing };
  } catch (error) {
    const { message, code } = error as NodeJS.ErrnoException | BatonError;
    return { kind: 'failed', message: message.replaceAll(`${job.tree.root}/`, ''), code };
  }
}

parentPort?.on('message', ({ job, port }: { readonly job: Job; readonly port: MessagePort }) => {
  void run(job, port).then((result) => port.postMessage(result));
});
