/**
 * Node's own globals, for the runtime and the adapter. A function may replace any global with a polyfill, so
 * they read none by its name: the linter's rule `no-undef` allows only those of the language. The build also
 * binds the packages in the shim, such as `ws`, to these exports.
 *
 * Only globals that cost a boot nothing belong here. web-classes.ts and undici.ts have the others.
 */
export { Blob, Buffer } from 'node:buffer';
export { default as process } from 'node:process';
export { clearInterval, clearTimeout, setImmediate, setInterval, setTimeout } from 'node:timers';
export { URL, URLSearchParams } from 'node:url';

// No module exports these. This file is loaded before the function.
export const AbortController: typeof globalThis.AbortController = globalThis.AbortController;
export const AbortSignal: typeof globalThis.AbortSignal = globalThis.AbortSignal;
export const DOMException: typeof globalThis.DOMException = globalThis.DOMException;
export const Event: typeof globalThis.Event = globalThis.Event;
export const EventTarget: typeof globalThis.EventTarget = globalThis.EventTarget;
