/**
 * The promises of the table of revision keys, checked for every optional key. A new key needs no line here.
 */
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { documentFromWire, documentToWire } from '../../../src/api/resources/documents/document.ts';
import { toFunctionDocument } from '../../../src/api/resources/documents/spec.ts';
import { commandVersionOf } from '../../../src/core/metadata/command-version.ts';
import { CURRENT_VERSION, OLDEST_PEER_VERSION } from '../../../src/core/model/capabilities.ts';
import type { FunctionSpec } from '../../../src/core/model/function.ts';
import { OPTIONAL_KEYS, type RevisionKey } from '../../../src/core/model/functions/revision-keys.ts';
import { functionName } from '../../../src/lib/ids.ts';
import { FunctionDocument } from '../../../src/wire/gen/baton/api/v1/api.ts';
import { decodeMetadataCommand, encodeMetadataCommand } from '../../../src/wire/metadata-codec.ts';
import { oldFunctionSpec } from '../../fixtures/functions.ts';
import { Stage, SUSPICION_MS } from '../leader/stage.ts';
import { put } from '../metadata/commands.ts';

const read = (path: string): string => readFileSync(new URL(path, import.meta.url), 'utf8');
const FIELD_VERSIONS = read('../../golden/wire/command-versions.txt');
const PROTO = read('../../../proto/baton/v1/common.proto');

const messageOf = ({ part }: RevisionKey): string => `${part.charAt(0).toUpperCase()}${part.slice(1)}Spec`;

/** The version whose schema first had the field. It does not come from the table that is tested. */
function firstVersionOf(key: RevisionKey): number {
  return Number(new RegExp(`^(\\d+) ${messageOf(key)}\\.${key.field} =`, 'm').exec(FIELD_VERSIONS)?.[1]);
}

function sampleOf(key: RevisionKey): unknown {
  if (key.isMap === true) return { jobs: { command: 'work', count: 2 } };
  if (key.name === 'volumes') return ['uploads:media:temporary'];
  if (key.name === 'parts') return ['a'.repeat(64), 'b'.repeat(64)];
  const field = key.field.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
  const type = new RegExp(`message ${messageOf(key)} \\{[^}]*? (\\w+) ${field} =`).exec(PROTO)?.[1];
  const value = key.oneOf?.[0] ?? (type === 'string' ? 'A' : type === 'bool' || 100);
  return key.isList === true ? [value] : value;
}

const specWith = (key: RevisionKey): FunctionSpec =>
  oldFunctionSpec({ [key.part]: { [key.name]: sampleOf(key) } });

describe.each(OPTIONAL_KEYS.map((key) => [key.name, key] as const))('the key %s', (name, key) => {
  const command = { ...put('a'), spec: specWith(key) };

  it('is stored by the log, and absent unless it is set', () => {
    for (const sent of [command, put('a')])
      expect(decodeMetadataCommand(encodeMetadataCommand(sent))).toStrictEqual(sent);
  });

  it('is proposed only to replicas that know its field', () => {
    expect(commandVersionOf(command)).toBe(Math.max(OLDEST_PEER_VERSION, firstVersionOf(key)));
  });

  // Only the leader sets these.
  it.skipIf(['secretsStamp', 'volumeIds', 'setKeys'].includes(name))('is carried by the API', () => {
    const document = toFunctionDocument({ name: functionName('a'), spec: command.spec });
    const bytes = FunctionDocument.encode(documentToWire(document)).finish();
    expect(documentFromWire(FunctionDocument.decode(bytes))).toStrictEqual(document);
  });
});

describe.each([OLDEST_PEER_VERSION, CURRENT_VERSION])('a worker that announces version %i', (version) => {
  const keys = OPTIONAL_KEYS.filter(({ part }) => part === 'sandbox');

  it.each(keys.map((key) => [key.name, key] as const))(
    'gets a sandbox with %s only if it knows the key',
    (name, key) => {
      const stage = new Stage(name === 'secretsStamp' ? { secretsStampOf: () => 100 } : {});
      stage.worker('w1', { version, isolates: true });
      stage.run(2 * SUSPICION_MS);
      stage.put('a', 1, { sandbox: specWith(key).sandbox });
      stage.run(SUSPICION_MS);
      const creates = stage.commands.filter((command) => command.startsWith('w1 create'));
      expect(creates).toHaveLength(firstVersionOf(key) <= version ? 1 : 0);
    },
  );
});
