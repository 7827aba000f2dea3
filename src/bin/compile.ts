/**
 * `node compile.js NAME`: writes all compiled code of a process's bundle to descriptor 3, for
 * {@link ./prebuilt.ts}.
 */
import { Socket } from 'node:net';
import { compiled, compileWhatIsLoaded, sourceOf } from './prebuilt.ts';

const name = process.argv[2] ?? '';
compileWhatIsLoaded();
const code = compiled(name, sourceOf(name), undefined).createCachedData();
// A preloaded module may print to stdout, and keep the process alive.
new Socket({ fd: 3, readable: false }).end(code, () => process.exit(0));
