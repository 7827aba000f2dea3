/**
 * Starts a module of this package as a small thread: from its bundle, the compiler's output or its source.
 */
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';

/** Its garbage is small and short-lived. */
const OPTIONS = { execArgv: [], trackUnmanagedFds: false, resourceLimits: { maxYoungGenerationSizeMb: 3 } };

/** @param module without its extension. bin/build-bundles.ts lists it */
export function startThread(module: URL, workerData?: unknown): Worker {
  const path = fileURLToPath(module);
  const bundle = fileURLToPath(new URL(`../../processes/${basename(path)}.cjs`, import.meta.url));
  const built = [bundle, `${path}.js`].find(existsSync);
  if (built !== undefined) return new Worker(built, { workerData, ...OPTIONS });
  const source = `${path}.ts`;
  const files = [createRequire(source).resolve('tsx/cjs'), source];
  const code = files.map((file) => `require(${JSON.stringify(file)});`).join('');
  return new Worker(code, { eval: true, workerData, ...OPTIONS });
}
