import type { ByteSink, ByteSource } from '../../ports/byte-stream.ts';

/** A body that is in memory. */
export function sourceOf(bytes: Uint8Array): ByteSource {
  let paused: ByteSink | undefined;
  let isCancelled = false;
  return {
    start: (sink) => {
      if (isCancelled) return;
      if (!sink.write(bytes)) paused = sink;
      else if (!isCancelled) sink.end();
    },
    resume: () => {
      const sink = paused;
      paused = undefined;
      if (!isCancelled) sink?.end();
    },
    cancel: () => {
      isCancelled = true;
    },
  };
}
