/** Function documents as people type them: units, quotes, short keys, the words of other platforms. */
import { describe, expect, it } from 'vitest';
import { writtenToWire } from '../../../src/api/resources/documents/document.ts';
import { functionDocumentSchema } from '../../../src/api/resources/documents/spec.ts';
import { canonicalDocument } from '../../../src/api/resources/documents/written.ts';
import { mainRevision, type FunctionRecord } from '../../../src/core/model/function.ts';
import { functionName } from '../../../src/lib/ids.ts';
import { startReplica } from './replica.ts';

const explained = (document: object): string => {
  try {
    canonicalDocument(document);
  } catch (error) {
    const { message, hint } = error as { message: string; hint: string };
    return `${message} — ${hint}`;
  }
  return 'taken';
};

describe('a written document', () => {
  it.each([
    [{ timeoutMs: '30s' }, { timeoutMs: 30_000 }],
    [{ timeoutMs: '1m30s' }, { timeoutMs: 90_000 }],
    [{ timeoutMs: '0.07 s' }, { timeoutMs: 70 }],
    [{ timeout: '1 minute 30 seconds' }, { timeoutMs: 90_000 }],
    [{ burstCapacity: '−1' }, { burstCapacity: -1 }],
    [{ timeoutMs: '500' }, { timeoutMs: 500 }],
    [
      { timeout: '500ms', queueTimeout: '5 min' },
      { timeoutMs: 500, queueTimeoutMs: 300_000 },
    ],
    [{ scaleDownDelay: 0 }, { scaleDownDelayMs: 0 }],
    [{ scaleToZeroGrace: '1h' }, { scaleToZeroGraceMs: 3_600_000 }],
    [
      { min: '1', target: '4.5', max: '1e3' },
      { min: 1, target: 4.5, max: 1_000 },
    ],
    [
      { traffic: '10%', panicWindowPct: '20 %' },
      { traffic: 10, panicWindowPct: 20 },
    ],
    [{ memory: '128Mi', cpu: '500m' }, { resources: { memoryMiB: 128, cpuMillis: 500 } }],
    [{ cpu: 0.5, resources: { memory: '1.5Gi' } }, { resources: { memoryMiB: 1_536, cpuMillis: 500 } }],
    [
      { resources: { memoryMiB: '512M', cpuMillis: '250m' } },
      { resources: { memoryMiB: 512, cpuMillis: 250 } },
    ],
    [{ resources: { memoryMiB: '128MiB' } }, { resources: { memoryMiB: 128 } }],
    [{ env: { DEBUG: true, PORT: 8080 } }, { env: { DEBUG: 'true', PORT: '8080' } }],
    [{ env: ['A=1=2', { name: 'B', value: 2 }] }, { env: { A: '1=2', B: '2' } }],
    [
      { env: null, command: '' },
      { env: {}, command: [] },
    ],
    [{ selector: { gen: 4 } }, { selector: { gen: '4' } }],
    [{ command: ['serve', 8080] }, { command: ['serve', '8080'] }],
    [{ command: './serve' }, { command: ['./serve'] }],
  ])('%j means %j', (written, canonical) => {
    expect(canonicalDocument(written)).toEqual(canonical);
    expect(canonicalDocument(canonical), 'what is canonical stays as it is').toEqual(canonical);
  });

  it.each([
    [{ timeout: 30 }, 'timeout: 30 has no unit — write 30s or 30ms'],
    [
      { timeoutMs: 'soon' },
      'timeoutMs: "soon" is not a duration — write a number of milliseconds, 30s or 5m, or omit the key',
    ],
    [{ memory: 128 }, 'memory: 128 has no unit — write 128Mi or 128Gi'],
    [{ memory: 134_217_728 }, 'memory: 134217728 has no unit — write 128Mi'],
    [{ memory: '128m' }, 'memory: "128m" is not a size — write a size such as 128Mi or 1Gi'],
    [{ cpu: 500 }, 'cpu: "500" is ambiguous — write 500m or 0.5 for half a CPU'],
    [{ min: 'few' }, 'min: "few" is not a number — write a number, or omit the key'],
    [{ min: '' }, 'min: empty — write a number, or omit the key'],
    [{ min: null }, 'min: empty — write a number, or omit the key'],
    [{ timeout: null }, 'timeout: empty — write a duration such as 500ms, 30s or 5m'],
    [
      { timeout: '5 parsecs' },
      'timeout: "5 parsecs" is not a duration — write a duration such as 500ms, 30s or 5m',
    ],
    [{ timeout: '1s', timeoutMs: 1 }, 'timeoutMs: given twice, in two forms — remove one of them'],
    [{ env: { V: 1.1 } }, 'env.V: 1.1 may lose digits as a number — write it in quotes, such as "1.1"'],
    [{ env: { V: null } }, 'env.V: null is not text — write "" for an empty string, or "null" for the word'],
    [{ env: ['V=1', 'V=2'] }, 'env.V: given twice — remove one of them'],
    [{ env: { V: { x: 1 } } }, 'env.V: not text — write it in quotes'],
    [{ env: 'A' }, 'env: not a map — write KEY: value, one per line and indented'],
  ])('%j is refused: %s', (written, message) => {
    expect(explained(written)).toBe(message);
  });

  it.each(['python3 main.py', '["python3","main.py"]', 'python3, main.py', '– python3 – main.py'])(
    'has no command %j, but a list of its words',
    (command) => {
      expect(explained({ command })).toBe(
        'command: not a list — write a list of words, such as [python3, main.py]',
      );
    },
  );

  it.each([
    ['replicas', 'write min and max'],
    ['minScale', 'write min'],
    ['maxScale', 'write max'],
    ['max_instances', 'write max'],
    ['environment', 'write env'],
    ['cmd', 'write command'],
    ['mem', 'write memory: 128Mi'],
    ['timeoutSeconds', 'write timeout: 30s'],
    ['timeout_ms', 'write timeoutMs'],
    ['$schema', 'name the schema in a comment: # yaml-language-server: $schema=PATH'],
    ['concurency', 'write concurrency'],
    ['evn', 'write env'],
    ['containerPort', 'write port'],
    ['labels', 'write selector'],
    ['path', 'docs/reference/function-keys.md lists the keys, their ranges and defaults'],
    ['// a comment', 'begin a comment with #'],
    ['colour', 'docs/reference/function-keys.md lists the keys, their ranges and defaults'],
  ])('has no key %s: %s', (key, hint) => {
    expect(explained({ [key]: 1 })).toBe(`${key}: no such key — ${hint}`);
  });

  it('of a planned feature is refused by that name', () => {
    expect(explained({ namespace: 'a' })).toBe('namespace: namespaces are not supported yet — omit the key');
  });

  it('for a quota leads to the command', () => {
    expect(explained({ quota: '1' })).toContain('run baton quota set PREFIX');
  });

  it('is sent in its canonical form', () => {
    const written = {
      name: 'a',
      artifact: 'a'.repeat(64),
      entry: 'index.mjs',
      timeout: '30s',
      env: { A: 1 },
    };
    expect(writtenToWire(written)).toMatchObject({ timeoutMs: 30_000, env: { A: '1' } });
  });

  it('has each key in its place: no key of the schema is taken for another', () => {
    const { properties } = functionDocumentSchema() as { properties: object };
    for (const key of Object.keys(properties)) expect(explained({ [key]: undefined }), key).toBe('taken');
  });
});

it('the HTTP API takes written documents, in UTF-8 with and without a byte order mark', async () => {
  const replica = await startReplica();
  const put = async (body: string | Buffer): Promise<unknown> => {
    const headers = { 'content-type': 'application/json' };
    return (await fetch(`${replica.http}/v1/functions/a`, { method: 'PUT', headers, body })).json();
  };
  const document = {
    artifact: 'a'.repeat(64),
    entry: 'index.mjs',
    timeout: '30s',
    env: { A: 'ü', PORT: 8080 },
  };
  expect(await put(`\ufeff${JSON.stringify(document)}`)).toMatchObject({ generation: 1 });
  expect(mainRevision(replica.state.get(functionName('a')) as FunctionRecord).spec).toMatchObject({
    routing: { timeoutMs: 30_000 },
    sandbox: {
      env: [
        { name: 'A', value: 'ü' },
        { name: 'PORT', value: '8080' },
      ],
    },
  });
  const versions = '{ "A": 1.10, "B": 1e3, "C": 12345678901234567890, "D": "say \\"1.10\\"" }';
  expect(
    await put(JSON.stringify({ ...document, env: 0, max: 2 }).replace('"env":0', `"env":${versions}`)),
  ).toMatchObject({ revision: 2 });
  expect(mainRevision(replica.state.get(functionName('a')) as FunctionRecord).spec).toMatchObject({
    scaling: { max: 2 },
    sandbox: {
      env: [
        { name: 'A', value: '1.10' },
        { name: 'B', value: '1e3' },
        { name: 'C', value: '12345678901234567890' },
        { name: 'D', value: 'say "1.10"' },
      ],
    },
  });
  expect(await put('{ "min": 01 }'), 'no JSON').toMatchObject({ message: 'body: not JSON' });
  expect(await put(Buffer.from(JSON.stringify(document), 'latin1'))).toMatchObject({
    message: 'body: not JSON',
  });
  expect(await put(JSON.stringify({ ...document, timeout: 30 }))).toMatchObject({
    message: 'timeout: 30 has no unit',
    hint: 'write 30s or 30ms',
  });
  await replica.close();
});
