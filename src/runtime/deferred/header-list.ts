/**
 * The state of a deferred `Headers` (https://fetch.spec.whatwg.org/#concept-header-list). It accepts only
 * names and values that need no conversion and cannot fail. Any other argument builds Node's object, which
 * then holds the headers.
 */
import { nodeClasses } from '../node-classes.ts';
import type { State } from './members.ts';

const NAME = /^[\w!#$%&'*+.^`|~-]+$/;
/** The characters that node:http can send, without white space at the ends. */
const VALUE = /^(?:[!-~\x80-\xff](?:[\t -~\x80-\xff]*[!-~\x80-\xff])?)?$/;
const SET_COOKIE = 'set-cookie';

const isName = (name: unknown): name is string => typeof name === 'string' && NAME.test(name);
const isValue = (value: unknown): value is string | number =>
  typeof value === 'string' ? VALUE.test(value) : typeof value === 'number';

export type Pair = readonly [name: string, value: string];

interface Field {
  /** As it was first written: `fetch` sends it so. */
  readonly name: string;
  readonly values: string[];
}

export class HeaderList implements State<Headers> {
  /** The request or response with these headers. It calls {@link moveTo} when it is built. */
  owner: State<object> | undefined;
  /** By the name in lower case. */
  readonly #fields = new Map<string, Field>();
  #sorted: readonly Pair[] | undefined;
  #real: Headers | undefined;

  constructor(real?: Headers) {
    this.#real = real;
  }

  real(): Headers {
    this.owner?.real();
    return this.#real ?? this.moveTo(new (nodeClasses().Headers)());
  }

  /** From now on, Node's object holds the headers. */
  moveTo(real: Headers): Headers {
    for (const { name, values } of this.#fields.values())
      for (const value of values) real.append(name, value);
    this.#fields.clear();
    this.#real = real;
    return real;
  }

  /** For a name and a value that are known to be valid, before Node's object is built. */
  add(name: string, value: string): void {
    const key = name.toLowerCase();
    const field = this.#fields.get(key);
    if (field === undefined) this.#fields.set(key, { name, values: [value] });
    else field.values.push(value);
    this.#sorted = undefined;
  }

  /** For a name in lower case, before Node's object is built. */
  hasKey(key: string): boolean {
    return this.#fields.has(key);
  }

  /** Like {@link add}. @returns false: only Node's class can convert or reject them */
  tryAdd(name: unknown, value: unknown): boolean {
    if (this.#real !== undefined || !isName(name) || !isValue(value)) return false;
    this.add(name, String(value));
    return true;
  }

  /** @returns undefined: only Node's class can copy them */
  copy(): HeaderList | undefined {
    if (this.#real !== undefined) return undefined;
    const copy = new HeaderList();
    for (const [key, { name, values }] of this.#fields)
      for (const value of key === SET_COOKIE ? values : [joined(key, values)])
        if (!copy.tryAdd(name, value)) return undefined;
    return copy;
  }

  append(...given: Parameters<Headers['append']>): void {
    if (!this.tryAdd(given[0], given[1])) this.real().append(...given);
  }

  set(...given: Parameters<Headers['set']>): void {
    const [name, value]: readonly [string, unknown] = given;
    if (!this.#accepts(name) || !isValue(value)) return this.real().set(...given);
    this.#fields.set(name.toLowerCase(), { name, values: [String(value)] });
    this.#sorted = undefined;
  }

  delete(...given: Parameters<Headers['delete']>): void {
    if (!this.#accepts(given[0])) return this.real().delete(...given);
    this.#fields.delete(given[0].toLowerCase());
    this.#sorted = undefined;
  }

  get(...given: Parameters<Headers['get']>): string | null {
    if (!this.#accepts(given[0])) return this.real().get(...given);
    const key = given[0].toLowerCase();
    const field = this.#fields.get(key);
    return field === undefined ? null : joined(key, field.values);
  }

  has(...given: Parameters<Headers['has']>): boolean {
    return this.#accepts(given[0]) ? this.#fields.has(given[0].toLowerCase()) : this.real().has(...given);
  }

  getSetCookie(): string[] {
    return this.#real?.getSetCookie() ?? this.#fields.get(SET_COOKIE)?.values.slice() ?? [];
  }

  keys(): Iterator<unknown> {
    return this.#real?.keys() ?? new HeadersIterator(this, ([name]) => name);
  }

  values(): Iterator<unknown> {
    return this.#real?.values() ?? new HeadersIterator(this, ([, value]) => value);
  }

  entries(): Iterator<unknown> {
    return this.#real?.entries() ?? new HeadersIterator(this, ([name, value]) => [name, value]);
  }

  /** https://fetch.spec.whatwg.org/#concept-header-list-sort-and-combine */
  sorted(): readonly Pair[] {
    if (this.#real !== undefined) return [...this.#real];
    if (this.#sorted !== undefined) return this.#sorted;
    const pairs: Pair[] = [];
    for (const [key, { values }] of this.#fields)
      if (key === SET_COOKIE) for (const value of values) pairs.push([key, value]);
      else pairs.push([key, joined(key, values)]);
    this.#sorted = pairs.length > 1 ? pairs.toSorted(byName) : pairs;
    return this.#sorted;
  }

  #accepts(name: unknown): boolean {
    return this.#real === undefined && isName(name);
  }
}

const byName = ([a]: Pair, [b]: Pair): number => (a < b ? -1 : a > b ? 1 : 0);

function joined(key: string, values: readonly string[]): string {
  return values.length === 1 ? (values[0] ?? '') : values.join(key === 'cookie' ? '; ' : ', ');
}

/** It sees changes between its steps (https://webidl.spec.whatwg.org/#es-iterator-prototype-object). */
class HeadersIterator {
  readonly #list: HeaderList;
  readonly #pick: (pair: Pair) => unknown;
  #index = 0;

  constructor(list: HeaderList, pick: (pair: Pair) => unknown) {
    this.#list = list;
    this.#pick = pick;
  }

  next(): IteratorResult<unknown, undefined> {
    const pair = this.#list.sorted()[this.#index];
    if (pair === undefined) return { value: undefined, done: true };
    this.#index++;
    return { value: this.#pick(pair), done: false };
  }
}

/** Node 20 has no global `Iterator`. */
const ITERATOR_PROTOTYPE = Object.getPrototypeOf(Object.getPrototypeOf([].values())) as object;
Object.setPrototypeOf(HeadersIterator.prototype, ITERATOR_PROTOTYPE);
Object.defineProperty(HeadersIterator.prototype, Symbol.toStringTag, { value: 'Headers Iterator' });
