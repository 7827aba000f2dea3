/**
 * Turns bytes in memory into a body that can be streamed (ports/byte-stream.ts). It serves for the stored
 * request of an asynchronous call (stored-request.ts), and for the copy of a body that is sent again
 * (once-body.ts).
 */
import type { ByteSink, ByteSource } from '../../ports/byte-stream.ts';

/**
 * Returns a body that writes the bytes as one chunk. If its reader asks for a pause, the end follows at
 * `resume`.
 */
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
