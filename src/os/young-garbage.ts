/** A stream's buffers lie outside the heap and hardly fill it, so V8 lets tens of MiB of used ones pile up between two collections. */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

type Collect = (options: { readonly type: 'minor' }) => void;

let collect: Collect | undefined;

/** It does not visit the old generation, so its time does not grow with the process' tables. */
export function collectYoungGarbage(): void {
  collect ??= (globalThis.gc as Collect | undefined) ?? exposeCollector();
  collect({ type: 'minor' });
}

function exposeCollector(): Collect {
  setFlagsFromString('--expose-gc');
  try {
    return runInNewContext('gc') as Collect;
  } finally {
    // V8 rejects cached code that was compiled with other flags.
    setFlagsFromString('--no-expose-gc');
  }
}
