/**
 * Node's own globals, for the runtime and the adapter. A function may replace any global with a polyfill, so
 * they read none by its name: the linter's rule `no-undef` allows only those of the language. The build also
 * binds the packages in the shim, such as `ws`, to these exports.
 *
 * Only globals that cost a boot nothing belong here. web-classes.ts and undici.ts have the others.
 */
import { builtin } from './builtin.ts';

export { Blob, Buffer } from 'node:buffer';
export { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } from 'node:timers';
export { URL, URLSearchParams } from 'node:url';

/** A bundle would copy each property for a default import, which is a hundredth of a start. */
export const process = builtin('node:process') as NodeJS.Process;

// No module exports these. This file is loaded before the function.
export const AbortController: typeof globalThis.AbortController = globalThis.AbortController;
export const AbortSignal: typeof globalThis.AbortSignal = globalThis.AbortSignal;
export const DOMException: typeof globalThis.DOMException = globalThis.DOMException;
export const Event: typeof globalThis.Event = globalThis.Event;
export const EventTarget: typeof globalThis.EventTarget = globalThis.EventTarget;
