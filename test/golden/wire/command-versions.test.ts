/**
 * Everything that a command can say, with the first command version that knows it, counted from the first
 * release whose replicas speak to each other. Whatever is added takes the next version here and in the table
 * of capabilities, and nothing is taken away (docs/internals/adr/0015-two-versions-side-by-side.md).
 */
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { loadSync, type EnumTypeDefinition, type MessageTypeDefinition } from '@grpc/proto-loader';
import { expect, it } from 'vitest';
import { CURRENT_VERSION } from '../../../src/core/model/capabilities.ts';

type Message = MessageTypeDefinition<object, object>;
interface Field {
  readonly name: string;
  readonly number: number;
  readonly typeName: string;
}

interface Descriptor {
  readonly name: string;
  readonly field?: readonly Field[];
  readonly value?: readonly Field[];
  /** The entries of its maps. */
  readonly nestedType?: readonly Descriptor[];
}

const here = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
const schema = loadSync('baton/v1/metadata.proto', { includeDirs: [here('../../../proto')] });

function typeOf(name: string): Message | EnumTypeDefinition {
  const found = schema[`baton.v1.${name}`];
  if (found === undefined || !('type' in found)) throw new Error(`no type ${name}`);
  return found as Message | EnumTypeDefinition;
}

/** As `Type.name = number`: fields, and values of enumerations, however deep. */
function vocabulary(name: string, seen = new Set<string>()): string[] {
  if (seen.has(name)) return [];
  seen.add(name);
  const { type } = typeOf(name) as { type: Descriptor };
  const own = [...(type.field ?? []), ...(type.value ?? [])];
  return [
    ...own.map((field) => `${name}.${field.name} = ${field.number}`),
    ...(type.field ?? [])
      .flatMap(
        (field) => type.nestedType?.find(({ name: entry }) => entry === field.typeName)?.field ?? field,
      )
      .filter(({ typeName }) => typeName !== '')
      .flatMap(({ typeName }) => vocabulary(typeName.split('.').at(-1) ?? '', seen)),
  ];
}

it('each word of a command has its version', () => {
  const lines = readFileSync(here('command-versions.txt'), 'utf8').trimEnd().split('\n');
  const known = new Map(lines.map((line) => [line.slice(line.indexOf(' ') + 1), Number(line.split(' ')[0])]));
  expect([...known.keys()].toSorted()).toEqual(vocabulary('MetadataCommand').toSorted());
  expect(Math.max(...known.values())).toBeLessThanOrEqual(CURRENT_VERSION);
});
