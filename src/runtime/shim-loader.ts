/**
 * The entry of a built JavaScript sandbox, `shim.cjs`. It runs the bundle of shim.ts, with the compiled code
 * that the worker has prepared (../sandbox/process/javascript/shim-code.ts).
 */
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { Script } from 'node:vm';
import { READ_CODE, WRITE_CODE } from './protocol.ts';

/** The build defines it. A file of its own would be unreadable under Node's `--permission`. */
declare const RUNTIME_SOURCE: string;

const { [READ_CODE]: readFrom, [WRITE_CODE]: writeTo } = process.env;
delete process.env[READ_CODE];

function storedCode(path: string): Buffer | undefined {
  try {
    // The package may be replaced under a running worker, and V8 compares only the length of the source.
    return statSync(path).ctimeMs >= statSync(__filename).ctimeMs ? readFileSync(path) : undefined;
  } catch {
    return undefined;
  }
}

const script = new Script(`(function (require, loaderImport) {${RUNTIME_SOURCE}\n})`, {
  filename: 'baton/runtime',
  cachedData: readFrom === undefined ? undefined : storedCode(readFrom),
});
if (writeTo !== undefined) process.once('exit', () => writeFileSync(writeTo, script.createCachedData()));
const run = script.runInThisContext() as (load: NodeJS.Require, loaderImport: unknown) => void;
run(require, (url: string) => import(url));
