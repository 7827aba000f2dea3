/** The functions that YAML files describe, and what is said of files that have a mistake. */
import { closeSync, mkdirSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { functionsIn } from '../../../src/cli/deploy/project/functions-file.ts';

let folder: string;
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'baton-described-'));
  mkdirSync(join(folder, 'web'));
  for (const name of ['hello.js', 'web/index.js']) writeFileSync(join(folder, name), '');
});
afterAll(() => rmSync(folder, { recursive: true }));

/** Name, path in the folder and the rest of each document. */
async function described(text: string, name = 'all.yaml'): Promise<unknown> {
  writeFileSync(join(folder, name), text);
  return (await functionsIn(join(folder, name))).map(({ document: { name: of, ...rest }, path }) => [
    of,
    path?.slice(folder.length),
    rest,
  ]);
}

async function refusal(text: string): Promise<string> {
  const error = await described(text).then(
    () => ({ message: 'taken', hint: '' }),
    (reason: unknown) => reason as { message: string; hint: string },
  );
  return `${error.message.replace(`${folder}/`, '')} — ${error.hint}`;
}

describe('a file of functions', () => {
  it('has a document for each; a name is that of the path where none is given', async () => {
    expect(await described('name: a\npath: hello.js\n---\n# nothing\n---\npath: ./web\nmin: 1\n')).toEqual([
      ['a', '/hello.js', {}],
      ['web', '/web', { min: 1 }],
    ]);
  });

  it('does not turn a secret of one function into a variable of another that shares its envFile', async () => {
    writeFileSync(join(folder, 'shared.env'), 'A=a\nB=b\nPLAIN=p\n');
    const text = `functions:
      - { path: hello.js, envFile: shared.env, secrets: [A] }
      - { path: web, envFile: shared.env, secrets: [B] }`;
    expect(await described(text)).toEqual([
      ['hello', '/hello.js', { secrets: ['A'], env: { PLAIN: 'p' } }],
      ['web', '/web', { secrets: ['B'], env: { PLAIN: 'p' } }],
    ]);
  });

  it.each([
    'functions:\n  - path: hello.js\n  - { name: b, path: web }\n',
    'functions:\n  hello: { path: hello.js }\n  b: { path: web }\n',
  ])('or has them under `functions`: %j', async (text) => {
    expect(await described(text)).toEqual([
      ['hello', '/hello.js', {}],
      ['b', '/web', {}],
    ]);
  });

  it('takes variables as the text that was written, whatever YAML makes of it', async () => {
    const written = {
      ...{
        OCTAL: '010',
        EXPONENT: '1e3',
        HEX: '0x1F',
        VERSION: '1.10',
        DATE: '2024-01-31',
        TIME: '12:30:45',
      },
      ...{ YES: 'yes', TRUE: 'True', EMPTY: '', LONG: '12345678901234567890', TEXT: 'null and void' },
    };
    const lines = Object.entries(written).map(([key, value]) => `  ${key}: ${value}\n`);
    expect(await described(`name: a\npath: hello.js\nenv:\n${lines.join('')}  QUOTED: "null"\n`)).toEqual([
      ['a', '/hello.js', { env: { ...written, QUOTED: 'null' } }],
    ]);
  });

  it('may have anchors, merge keys, and keys of its own that begin with x-', async () => {
    const text = `x-common: &common { A: 1 }
functions:
  - { name: a, path: hello.js, env: { <<: *common, B: 2 } }
  - { name: b, path: hello.js, env: *common }
`;
    expect(await described(text)).toEqual([
      ['a', '/hello.js', { env: { A: '1', B: '2' } }],
      ['b', '/hello.js', { env: { A: '1' } }],
    ]);
  });

  it('may be JSON, indented with tabs', async () => {
    expect(await described('{\n\t"name": "a",\n\t"path": "hello.js"\n}')).toEqual([['a', '/hello.js', {}]]);
  });

  it('describes the code beside it if it is the project file and names none', async () => {
    expect(await described('name: a\nmin: 1\n', 'baton.yaml')).toEqual([['a', '', { min: 1 }]]);
    rmSync(join(folder, 'baton.yaml'));
  });

  it.each([
    ['name: a\n', 'document 1: path: missing — set the location of the code, such as path: ./hello.ts'],
    ['name: a\npth: hello.js\n', 'document 1: pth: no such key — write path'],
    ['name: a\nsource: hello.js\n', 'document 1: source: no such key — write path'],
    [
      'just text',
      'document 1: not a function document — write KEY: value, as in docs/reference/function-keys.md',
    ],
    [
      '- name: a',
      'document 1: not a function document — write KEY: value, as in docs/reference/function-keys.md',
    ],
    ['min: 1\nfunctions: []', 'document 1: min: not allowed next to functions — move it into each function'],
    ['', 'no documents — see docs/reference/function-keys.md'],
    ['```yaml\nname: a\n```\n', 'line 1: ``` is a Markdown code fence — remove the fence lines'],
    [
      'name: a\n<<<<<<< HEAD\nmin: 1\n=======\nmin: 2\n>>>>>>> b\n',
      'line 2: a merge conflict — keep one side, and remove the conflict markers',
    ],
    ['name: a\nenv: { A: !secret b }\n', 'line 2: !secret is an unknown tag — put the text in quotes'],
    [
      'name: a\npath: @home\n',
      'line 2: not valid YAML: Plain value cannot start with reserved character @ — put the text in quotes',
    ],
    ['name: a\nenv: { A: 1,\n  "A": 2 }\n', 'line 3: A is defined twice — remove one of them'],
    ['name: a\nname: b\n', 'line 2: name is defined twice — remove one of them'],
    [
      'name: a\npath: x: y\n',
      'line 2: not valid YAML: Nested mappings are not allowed in compact mappings — check the indentation, and put a value with ": " in quotes',
    ],
    [
      'env: &e { A: 1 }\nname: a\npath: hello.js\n---\nenv: *e',
      'document 2: unresolved alias e — define its anchor earlier in the same document, or put the text in quotes',
    ],
    [
      'name: a\npath: hello.js\nenv: { A: null }',
      'document 1: env.A: null is not text — write "" for an empty string, or "null" for the word',
    ],
    ['// exported\n{"name":"a"}', 'line 1: a JavaScript comment — start it with #, or remove it'],
  ])('with a mistake is refused in one line: %j', async (text, message) => {
    const place = /^(line|document)/.test(message) ? 'all.yaml, ' : 'all.yaml: ';
    expect(await refusal(text)).toBe(`${place}${message}`);
  });
});

it('paths in a pipe are below the working directory', async () => {
  writeFileSync(join(folder, 'piped'), 'path: examples/hello.ts');
  const descriptor = openSync(join(folder, 'piped'), 'r');
  const [hello] = await functionsIn(`/dev/fd/${descriptor}`);
  expect(hello?.path).toBe(resolve('examples/hello.ts'));
  closeSync(descriptor);
});

it('a directory stands for its YAML files, in the order of their names', async () => {
  const inner = join(folder, 'many');
  mkdirSync(inner);
  expect(await functionsIn(inner).catch((error: Error) => error.message)).toContain('no YAML file');
  for (const name of ['b.yml', 'a.yaml', 'c.json'])
    writeFileSync(join(inner, name), `name: ${name[0]}\npath: ../web\n`);
  expect((await functionsIn(inner)).map(({ document }) => document.name)).toEqual(['a', 'b']);
});
