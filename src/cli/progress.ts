/** Progress lines for long work. Work that ends soon prints none. */
import type { ApiClient } from '../api/client/client.ts';
import type { Packaged } from '../packaging/packaged.ts';
import type { Context } from './context.ts';

const EVERY_MS = 2_000;
const MIB = 1_048_576;

export function nowAndThen(context: Context): (line: string) => void {
  let shownMs = performance.now();
  return (line) => {
    if (performance.now() - shownMs < EVERY_MS) return;
    shownMs = performance.now();
    context.progress(line);
  };
}

/** @returns a listener for the bytes done and the total */
export function byteProgress(context: Context, work: string): (done: number, total: number) => void {
  const progress = nowAndThen(context);
  return (done, total) => progress(`${work}: ${Math.round(done / MIB)} of ${Math.round(total / MIB)} MiB`);
}

/** Does nothing for an image in a registry. */
export async function upload(
  context: Context,
  client: ApiClient,
  name: string,
  { content, keys }: Packaged,
): Promise<void> {
  if (content === undefined) return;
  const progress = byteProgress(context, `${name}: uploading`);
  let waiting: NodeJS.Timeout | undefined;
  const onSent = (bytes: number): void => {
    clearInterval(waiting);
    progress(bytes, content.length);
    if (bytes === content.length)
      waiting = setInterval(
        () => context.progress(`${name}: waiting for replicas to store the artifact`),
        3 * EVERY_MS,
      );
  };
  await client.upload(content, keys.artifact, onSent).finally(() => clearInterval(waiting));
}
