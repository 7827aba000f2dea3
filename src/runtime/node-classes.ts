/**
 * Node's own `Request`, `Response` and `Headers`, with the runtime's two corrections. They are loaded at the
 * first call.
 */
import { keepRequests } from './caller-signal.ts';
import { noteFetchedBodies } from './fetched-bodies.ts';
import { undici } from './undici.ts';
import type { WebClasses } from './web-classes.ts';

let classes: WebClasses | undefined;
const listeners: ((classes: WebClasses) => void)[] = [];

export function nodeClasses(): WebClasses {
  if (classes !== undefined) return classes;
  const { Headers, Request, Response } = undici();
  noteFetchedBodies(Response);
  classes = { Headers, Request: keepRequests(Request), Response };
  for (const listener of listeners) listener(classes);
  return classes;
}

/** For modules, while they load. */
export function onNodeClasses(listener: (classes: WebClasses) => void): void {
  listeners.push(listener);
}
