/**
 * What every payload on the bus begins with, and that releases without a bus version refuse it whatever they
 * take it for.
 */
import { BinaryReader } from '@bufbuild/protobuf/wire';
import { expect, it } from 'vitest';
import { versionOf, withoutVersion, withVersion } from '../../../src/wire/bus-version.ts';
import * as bus from '../../../src/wire/gen/baton/v1/bus.ts';
import * as raft from '../../../src/wire/gen/baton/v1/raft.ts';
import { NumberReader } from '../../../src/wire/number-reader.ts';

const PAYLOAD = Uint8Array.of(10, 1, 97);
const bytes = withVersion(PAYLOAD);
const messages = Object.entries({ ...bus, ...raft }).flatMap(([name, type]) =>
  typeof type === 'object' && 'decode' in type ? [{ name, type }] : [],
);

it('is a mark and the version, and the message follows', () => {
  expect(Buffer.from(bytes).toString('hex')).toBe('07020a0161');
  expect([versionOf(bytes), ...withoutVersion(bytes)]).toEqual([2, ...PAYLOAD]);
});

it.each(messages)('is no $name', ({ type }) => {
  expect(() => type.decode(new BinaryReader(bytes))).toThrow('wire type 7');
  expect(() => type.decode(new NumberReader().open(bytes))).toThrow('wire type 7');
});

it('is missing in messages of those releases: they begin with the tag of a field', () => {
  expect(versionOf(PAYLOAD)).toBe(0);
});
