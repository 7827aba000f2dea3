/** The kinds of objects that `get` and `describe` show, with their aliases. */
import { documentFromWire } from '../../../api/client/client.ts';
import type * as api from '../../../api/client/client.ts';
import { BatonError } from '../../../lib/errors.ts';
import { usage } from '../../arguments/flags.ts';

export const KIND_WORDS = [
  'functions',
  'routes',
  'workers',
  'sandboxes',
  'runs',
  'data-planes',
  'replicas',
] as const;
export type Kind = (typeof KIND_WORDS)[number];

export const KIND_ALIASES: Readonly<Record<string, Kind>> = {
  function: 'functions',
  functions: 'functions',
  fn: 'functions',
  route: 'routes',
  routes: 'routes',
  worker: 'workers',
  workers: 'workers',
  sandbox: 'sandboxes',
  sandboxes: 'sandboxes',
  run: 'runs',
  runs: 'runs',
  'data-plane': 'data-planes',
  'data-planes': 'data-planes',
  replica: 'replicas',
  replicas: 'replicas',
};

/** Objects that `get` does not list, and the commands that do. */
const LISTED_ELSEWHERE: ReadonlyMap<string, string> = new Map([
  ['secret', 'secret list'],
  ['token', 'token list'],
  ['key', 'key list NAME'],
  ['quota', 'quota list'],
  ['volume', 'volume list'],
  ['cert', 'cert list'],
  ['host', 'host list'],
  ['context', 'context list'],
  ['preview', 'preview list'],
  ['call', 'calls list'],
  ['revision', 'revisions NAME'],
  ['event', 'events'],
]);

export function kindOf(text: string): Kind {
  const kind = Object.hasOwn(KIND_ALIASES, text) ? KIND_ALIASES[text] : undefined;
  if (kind !== undefined) return kind;
  const command = LISTED_ELSEWHERE.get(text.replace(/s$/, ''));
  const hint = command === undefined ? `use ${KIND_WORDS.join(', ')}` : `run baton ${command}`;
  throw usage('KIND', `${JSON.stringify(text)} is not a kind`, hint);
}

export function only<Row extends { readonly id: string }>(
  rows: readonly Row[],
  name: string | undefined,
  kind: string,
): readonly Row[] {
  if (name === undefined) return rows;
  const found = rows.filter(({ id }) => id === name);
  if (found.length === 0)
    throw new BatonError('not-found', `no ${name} among the ${kind}`, {
      hint: `run baton get ${kind} to list the ${kind}`,
    });
  return found;
}

export interface FunctionRow extends Omit<
  api.FunctionMessage,
  '_unknownFields' | 'scale' | 'revisions' | 'times' | 'spec'
> {
  readonly spec: Record<string, unknown>;
}

export function functionRow(fn: api.FunctionMessage): FunctionRow {
  const { _unknownFields: _newer, scale: _scale, revisions: _revisions, times: _times, spec, ...row } = fn;
  return { ...row, spec: spec === undefined ? {} : documentFromWire(spec) };
}
