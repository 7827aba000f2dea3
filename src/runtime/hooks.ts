/**
 * The hooks by which a function prepares for being paused or cloned, and continues afterwards. Their type is
 * `Hook` in function.d.ts.
 */
import { setImmediate } from './node-globals.ts';
import type { HookName } from './protocol.ts';
import { defaultOf } from './web-handler.ts';

/** A hook is a named export, or a method of the default export. A module without it has nothing to do. */
export async function runHook(module: Readonly<Record<string, unknown>>, name: HookName): Promise<void> {
  for (const owner of [module, defaultOf(module), module['default']]) {
    const hook = (owner as Readonly<Record<string, unknown>> | null | undefined)?.[name];
    if (typeof hook !== 'function') continue;
    await hook.call(owner);
    // Sockets that it has closed finish in the next turns of the event loop.
    return new Promise((resolve) => setImmediate(() => setImmediate(resolve)));
  }
}
