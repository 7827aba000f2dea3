/** docs/reference/configuration.md against the schemas of the files: every key, with its default and range. */
import { describe, expect, it } from 'vitest';
import * as z from 'zod';
import { controlPlaneSchema } from '../../../src/config/control-plane.ts';
import { dataPlaneSchema } from '../../../src/config/data-plane.ts';
import { workerSchema } from '../../../src/config/worker.ts';
import { tableRows } from './tables.ts';

/** What a JSON Schema says of one key. */
interface Node {
  readonly type?: string;
  readonly properties?: Readonly<Record<string, Node>>;
  readonly default?: unknown;
  readonly enum?: readonly string[];
  readonly items?: Node;
  readonly minimum?: number;
  readonly maximum?: number;
}

const context = { baseDir: '/' };
const files = [
  {
    title: 'Control plane',
    shared: ['Every process', 'Replicas and data planes'],
    schema: controlPlaneSchema(context),
  },
  {
    title: 'Data plane',
    shared: ['Every process', 'Replicas and data planes'],
    schema: dataPlaneSchema(context),
  },
  { title: 'Worker', shared: ['Every process'], schema: workerSchema(context) },
] as const;

/** Defaults that are this machine's, told in words. */
const OF_THE_MACHINE: ReadonlySet<string> = new Set(['capacity.cpuMillis', 'capacity.memoryMiB']);

/** By path, as deep as the table goes: what it tells as one (`grpc`) is not taken apart. */
function keysOf(node: Node, told: ReadonlySet<string>, path = ''): ReadonlyMap<string, Node> {
  if (told.has(path) || node.properties === undefined) return new Map([[path, node]]);
  return new Map(
    Object.entries(node.properties).flatMap(([key, inner]) => [
      ...keysOf(inner, told, path === '' ? key : `${path}.${key}`),
    ]),
  );
}

describe.each(files)('docs/reference/configuration.md: $title', ({ title, shared, schema }) => {
  const rows = new Map(
    [title, ...shared].flatMap((table) =>
      tableRows('docs/reference/configuration.md', table).map((row) => [row[table] ?? '', row] as const),
    ),
  );
  const keys = keysOf(
    z.toJSONSchema(schema, { unrepresentable: 'any', io: 'input' }) as Node,
    new Set(rows.keys()),
  );

  it('lists every key, and no other', () => {
    expect([...rows.keys()].sort()).toEqual([...keys.keys()].sort());
  });

  /** A column of the table, and what the schema says of the same keys. */
  const column = (name: string, said: (node: Node, key: string) => string | undefined): [object, object] => {
    const expected = new Map<string, string>();
    for (const [key, node] of keys) {
      const text = said(node, key);
      if (text !== undefined) expected.set(key, text);
    }
    return [new Map([...expected.keys()].map((key) => [key, rows.get(key)?.[name]])), expected];
  };

  it('gives the defaults', () => {
    const [written, said] = column('Default', (node, key) =>
      node.default === undefined || OF_THE_MACHINE.has(key) ? undefined : inWords(node.default),
    );
    expect(written).toEqual(said);
  });

  it('gives the ranges of numbers and the words to choose from', () => {
    const [written, said] = column('Range', ({ minimum, maximum = Number.MAX_SAFE_INTEGER, ...node }) => {
      const words = node.enum ?? node.items?.enum;
      if (words !== undefined) return words.join(', ');
      if (minimum === undefined) return undefined;
      return maximum === Number.MAX_SAFE_INTEGER ? `from ${minimum}` : `${minimum}–${maximum}`;
    });
    expect(written).toEqual(said);
  });
});

/** `a, b` of a list, `{ from: 1, to: 2 }` of an object. */
function inWords(value: unknown): string {
  if (Array.isArray(value)) return value.join(', ');
  if (typeof value !== 'object' || value === null) return String(value);
  const entries = Object.entries(value).map(([key, inner]) => `${key}: ${String(inner)}`);
  return entries.length === 0 ? '{}' : `{ ${entries.join(', ')} }`;
}
