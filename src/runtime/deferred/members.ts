/**
 * Gives a deferred class the members of Node's class. Each instance has a state, which implements the common
 * members. Any other member builds Node's object, and is forwarded to it.
 */
import { inspect } from 'node:util';
import { nodeClasses, onNodeClasses } from '../node-classes.ts';
import { process } from '../node-globals.ts';
import type { WebClasses } from '../web-classes.ts';

/** A property, not a private field: the requests and responses of Node 20 and 22 also work behind a proxy. */
export const STATE: unique symbol = Symbol('state');

/** Not enumerable, so that `Object.assign` and a spread do not copy it. */
export function setState(instance: object, value: State<object>): void {
  Object.defineProperty(instance, STATE, { value, configurable: true });
}

export interface State<Real> {
  /** Node's object. The first call builds it. */
  real(): Real;
}

const [UNDICI_MAJOR = 0, UNDICI_MINOR = 0] = (process.versions['undici'] ?? '').split('.').map(Number);
/** undici 8.5 added it, in the course of Node 26. */
const HAS_TEXT_STREAM = UNDICI_MAJOR > 8 || (UNDICI_MAJOR === 8 && UNDICI_MINOR >= 5);

export const BODY_METHODS: readonly string[] = [
  ...['blob', 'arrayBuffer', 'text', 'json', 'formData', 'bytes'],
  ...(HAS_TEXT_STREAM ? ['textStream'] : []),
];

interface Members {
  readonly name: keyof WebClasses;
  /** The class of the states. */
  readonly states: { readonly prototype: object };
  /** @returns undefined for an object of another class */
  readonly stateOf: (instance: unknown) => State<object> | undefined;
  /** Those of Node 20 to 26, in Node's order. Later ones are added when Node's class loads. */
  readonly getters: readonly string[];
  readonly methods: readonly string[];
}

type Method = (...given: unknown[]) => unknown;

export function defineMembers(deferred: { readonly prototype: object }, members: Members): void {
  const { prototype } = deferred;
  const { name } = members;
  Object.defineProperty(deferred, 'name', { value: name });
  Object.defineProperty(prototype, Symbol.toStringTag, { value: name, configurable: true });
  for (const key of members.getters) defineGetter(prototype, key, members);
  for (const key of members.methods) defineMethod(prototype, key, members);
  defineMethod(prototype, inspect.custom, members);
  const known = new Set(['constructor', ...members.getters, ...members.methods]);
  onNodeClasses((classes) => {
    const properties = Object.getOwnPropertyDescriptors<object>(classes[name].prototype);
    for (const [key, property] of Object.entries<PropertyDescriptor>(properties)) {
      if (known.has(key) || Object.hasOwn(prototype, key)) continue;
      if (property.get !== undefined) defineGetter(prototype, key, members);
      else if (typeof property.value === 'function') defineMethod(prototype, key, members);
    }
  });
}

function defineGetter(prototype: object, key: string, { name, states, stateOf }: Members): void {
  const isDeferred = key in states.prototype;
  Object.defineProperty(prototype, key, {
    enumerable: true,
    configurable: true,
    get(this: unknown): unknown {
      const state = stateOf(this);
      // Node throws its usual error.
      if (state === undefined) return Reflect.get(nodeClasses()[name].prototype, key, this);
      return ((isDeferred ? state : state.real()) as Readonly<Record<string, unknown>>)[key];
    },
  });
}

function defineMethod(prototype: object, key: string | symbol, { name, states, stateOf }: Members): void {
  const isDeferred = key in states.prototype;
  // It gets the key as its name.
  const named = {
    [key](this: unknown, ...given: unknown[]): unknown {
      const state = stateOf(this);
      const receiver = state === undefined ? this : isDeferred ? state : state.real();
      const owner = (state === undefined ? nodeClasses()[name].prototype : receiver) as object;
      return Reflect.apply(Reflect.get(owner, key) as Method, receiver, given);
    },
  };
  const value: unknown = Reflect.get(named, key);
  const enumerable = typeof key === 'string';
  Object.defineProperty(prototype, key, { value, enumerable, writable: true, configurable: true });
}
