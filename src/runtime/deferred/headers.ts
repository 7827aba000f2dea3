/** The global `Headers` of a function. */
import { types } from 'node:util';
import { nodeClasses } from '../node-classes.ts';
import { HeaderList } from './header-list.ts';
import { defineMembers } from './members.ts';

type HeadersInit = ConstructorParameters<typeof globalThis.Headers>[0];

class Deferred {
  readonly #list: HeaderList;

  constructor(init?: unknown) {
    this.#list =
      init instanceof HeaderList
        ? init
        : (listFrom(init) ?? new HeaderList(new (nodeClasses().Headers)(forNode(init) as HeadersInit)));
  }

  static listOf(this: void, value: unknown): HeaderList | undefined {
    return typeof value === 'object' && value !== null && #list in value ? value.#list : undefined;
  }
}

const { listOf } = Deferred;
Reflect.deleteProperty(Deferred, 'listOf');

defineMembers(Deferred, {
  name: 'Headers',
  states: HeaderList,
  stateOf: listOf,
  getters: [],
  methods: ['append', 'delete', 'get', 'has', 'set', 'getSetCookie', 'keys', 'values', 'entries', 'forEach'],
});

export const DeferredHeaders = Deferred as unknown as typeof globalThis.Headers;

// oxlint-disable-next-line typescript/unbound-method
const { entries } = DeferredHeaders.prototype;
Object.defineProperty(Deferred.prototype, Symbol.iterator, {
  value: entries,
  writable: true,
  configurable: true,
});

/** Node's would pass its own object to the callback. */
function forEach(this: Headers, ...given: Parameters<Headers['forEach']>): void {
  const [callback, self] = given;
  if (typeof callback !== 'function') return new (nodeClasses().Headers)().forEach(...given);
  for (const [name, value] of entries.call(this)) callback.call(self, value, name, this);
}
Object.assign(Deferred.prototype, { forEach });

export function headersOf(list: HeaderList): Headers {
  return new Deferred(list) as unknown as Headers;
}

/** Node copies a subclass with an iterator of its own through that iterator. */
function copiedList(init: unknown): HeaderList | undefined {
  const list = listOf(init);
  return list !== undefined && (init as Headers)[Symbol.iterator] === entries ? list : undefined;
}

/** @returns undefined: only Node's class can convert or reject this argument */
export function listFrom(init: unknown): HeaderList | undefined {
  if (init === undefined) return new HeaderList();
  if (typeof init !== 'object' || init === null || types.isProxy(init)) return undefined;
  const prototype: unknown = Object.getPrototypeOf(init);
  if (prototype === Object.prototype) return fromRecord(init as Readonly<Record<string, unknown>>);
  return prototype === Array.prototype ? fromPairs(init as readonly unknown[]) : copiedList(init)?.copy();
}

function fromRecord(record: Readonly<Record<string, unknown>>): HeaderList | undefined {
  const names = Object.keys(record);
  // Versions of Node differ in their handling of symbols, hidden properties and this name.
  if (Reflect.ownKeys(record).length !== names.length || names.includes('__proto__')) return undefined;
  const list = new HeaderList();
  return names.every((name) => list.tryAdd(name, record[name])) ? list : undefined;
}

function fromPairs(pairs: readonly unknown[]): HeaderList | undefined {
  const list = new HeaderList();
  for (const pair of pairs)
    if (!Array.isArray(pair) || pair.length !== 2 || !list.tryAdd(pair[0], pair[1])) return undefined;
  return list;
}

/** Node keeps the case and the order of names only if it copies its own class. */
function forNode(headers: unknown): unknown {
  return copiedList(headers)?.real() ?? headers;
}

/**
 * The options of a request or response, for Node. They may be an object with getters, such as another
 * request.
 */
export function initForNode(init: unknown): unknown {
  if (typeof init !== 'object' || init === null) return init;
  const get = (_: object, key: string | symbol): unknown =>
    key === 'headers' ? forNode(Reflect.get(init, key)) : Reflect.get(init, key);
  // A proxy of frozen options could not replace their headers.
  return new Proxy({}, { get, has: (_, key) => key in init });
}
