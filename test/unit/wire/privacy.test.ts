/**
 * What a function runs and what it knows is told to workers alone: data planes stand in front of everybody.
 */
import { fileURLToPath } from 'node:url';
import { loadSync, type MessageTypeDefinition } from '@grpc/proto-loader';
import { describe, expect, it } from 'vitest';
import { encodeSpecBatch, encodeSpecSnapshot } from '../../../src/wire/broadcast-codec.ts';
import { encodeLookupReply } from '../../../src/wire/data-plane-codec.ts';
import { encodeCommand } from '../../../src/wire/worker-codec.ts';
import { createSandbox, functionRecord } from '../../fixtures/functions.ts';
import { routedFunction } from '../../../src/core/model/functions/routed-function.ts';

interface Field {
  readonly name: string;
  readonly type: string;
  readonly typeName: string;
}

const schema = loadSync('baton/v1/bus.proto', {
  includeDirs: [fileURLToPath(new URL('../../../proto', import.meta.url))],
});

function fieldsOf(type: string): readonly Field[] {
  const { type: definition } = schema[`baton.v1.${type}`] as MessageTypeDefinition<object, object>;
  return (definition as { readonly field?: readonly Field[] }).field ?? [];
}

/** Types of messages that a message may hold, however deep. @param without fields, as `Type.name` */
function typesIn(
  type: string,
  without: readonly string[] = [],
  seen = new Set<string>(),
): ReadonlySet<string> {
  if (seen.has(type)) return seen;
  seen.add(type);
  for (const { name, type: kind, typeName } of fieldsOf(type))
    if (kind === 'TYPE_MESSAGE' && !without.includes(`${type}.${name}`))
      typesIn(typeName.split('.').at(-1) ?? '', without, seen);
  return seen;
}

/** Have the environment, the command line or the artifact among their fields. */
const PRIVATE: ReadonlySet<string> = new Set(['SandboxSpec', 'EnvVar', 'FunctionSpec', 'CreateSandbox']);

describe('no message for data planes has a place for environment, command or artifact', () => {
  // Written by format 1, into table files: read once after an upgrade, never sent.
  const TABLE_FILES = ['SpecSnapshot.functions'];

  it.each([
    'Beacon',
    'SpecBatch',
    'SpecSnapshot',
    'EndpointBatch',
    'EndpointSnapshot',
    'LookupReply',
    'PullReply',
    'DemandAck',
  ])('%s', (type) => {
    const types = [...typesIn(type, TABLE_FILES)];
    expect(types.filter((one) => PRIVATE.has(one))).toEqual([]);
    const names = types.flatMap((one) => fieldsOf(one).map(({ name }) => name));
    expect(names.filter((name) => /env|command|artifact|entry|secret/i.test(name))).toEqual([]);
  });

  it('and the worker’s command has', () => {
    expect([...typesIn('CommandEnvelope')]).toEqual(expect.arrayContaining(['SandboxSpec', 'EnvVar']));
  });
});

describe('the secrets of a function', () => {
  const SECRETS = ['hunter2', '--password=swordfish', 'vault.mjs'];
  const [value = '', argument = '', entry = ''] = SECRETS;
  const record = functionRecord(7, {
    sandbox: { env: [{ name: 'PASSWORD', value }], command: [argument], entry },
  });
  const found = (bytes: Uint8Array): string[] =>
    SECRETS.filter((secret) => Buffer.from(bytes).includes(secret));
  const fence = { epoch: 1, term: 1 };
  // Whoever forgets to leave them out cannot send them all the same.
  const whole = {
    ...record,
    version: 0,
    revisions: record.revisions.map((one) => ({ ...one, ...one.spec })),
  };
  const functions = [routedFunction(record), whole] as const;

  it.each([
    [
      'a batch',
      encodeSpecBatch({ fence, prevSpecIndex: 1, specIndex: 7, put: functions as never, deleted: [] }),
    ],
    ['a snapshot', encodeSpecSnapshot({ fence, specIndex: 7, functions: functions as never })],
    ['the answer to a lookup', encodeLookupReply({ fence, specIndex: 7, record: whole as never })],
  ])('are not in %s', (_, bytes) => {
    expect(Buffer.from(bytes).includes(record.name)).toBe(true);
    expect(found(bytes)).toEqual([]);
  });

  it('are in the command that starts its sandbox', () => {
    const incarnation = { ms: 1, nonce: 1 };
    const bytes = encodeCommand({ fence, incarnation, seq: 1, command: createSandbox('s-1', record) });
    expect(found(bytes)).toEqual(SECRETS);
  });
});
