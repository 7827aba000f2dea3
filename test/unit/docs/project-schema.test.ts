/** baton.schema.json is generated, and agrees with the manual and with the parser. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Ajv } from 'ajv';
import { format } from 'prettier';
import { expect, it } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { packageRoot } from '../../../src/hosting/package-root.ts';
import { parseFunctionDocument } from '../../../src/api/resources/documents/spec.ts';
import { canonicalDocument } from '../../../src/api/resources/documents/written.ts';
import { yamlDocuments } from '../../../src/cli/files/yaml.ts';
import { projectSchema } from './project-schema.ts';

const json = JSON.stringify(projectSchema());
const isValid = new Ajv({ allowUnionTypes: true }).compile(JSON.parse(json) as object);

const filesIn = (folder: string): string[] =>
  readdirSync(join(packageRoot(), folder), { recursive: true, encoding: 'utf8' }).map((file) =>
    join(folder, file),
  );
const textOf = (file: string): string => readFileSync(join(packageRoot(), file), 'utf8');

/** A GitHub workflow, and the files of processes. The pages for operators have only such other files. */
const OTHER_FILE = /^(?:jobs|sources|data-plane):/m;

function examples(): (readonly [file: string, text: string])[] {
  const pages = [...filesIn('docs/start'), ...filesIn('docs/functions'), ...filesIn('docs/reference')];
  const blocks = pages
    .filter((page) => !page.endsWith('/configuration.md'))
    .flatMap((page) =>
      [...textOf(page).matchAll(/```yaml\n(.*?)```/gs)].map(([, text = '']) => [page, text] as const),
    );
  const projects = filesIn('examples').filter((file) => file.endsWith('/baton.yaml'));
  return [
    ...blocks.filter(([, text]) => !OTHER_FILE.test(text)),
    ...projects.map((file) => [file, textOf(file)] as const),
  ];
}

function isDeployable(keys: string): boolean {
  const [document] = yamlDocuments(
    `name: a\nentry: a.js\nartifact: ${'a'.repeat(64)}\n${keys}`,
    'baton.yaml',
  );
  try {
    parseFunctionDocument(canonicalDocument(document?.content));
    return true;
  } catch {
    return false;
  }
}

it('is up to date; npm run docs rewrites it', async () => {
  const text = await format(json, { parser: 'json', printWidth: 110 });
  await expect(text).toMatchFileSnapshot(join(packageRoot(), 'baton.schema.json'));
});

it('accepts every example', () => {
  const all = examples();
  expect(all.length).toBeGreaterThan(15);
  const isAccepted = (text: string): boolean =>
    parseAllDocuments(text, { merge: true }).every((document) => isValid(document.toJS()));
  expect(all.filter(([, text]) => !isAccepted(text))).toEqual([]);
});

it.each([
  'timeout: 1m30s',
  'timeoutMs: 30s',
  'keepPaused: 0',
  'min: "1"',
  'traffic: 10%',
  'cpu: 0.5',
  'resources: { cpu: 500m, memory: 1Gi }',
  'env: { A: 1.10, B: true }',
  'env: { A: }',
  'env: [A=1, { name: B, value: 2 }]',
  'env:',
  'secrets: A, B',
  'hostPorts: 5432',
  'release: [sleep, 1]',
  'processes: { a: work, b: { command: [work], count: 2, grace: 1m } }',
  'routes: { route: a.example/b, stripPrefix: true }',
  'async: false',
  'async: { backoff: 1s, external: true }',
  'cors: "*"',
  'rateLimit: { rate: 5/s, per: client }',
  'maxBody: 1Mi',
  'hsts: { maxAge: 180d, preload: true }',
  'triggers: { every: 30s }',
  'access: jwt\njwt: { issuer: "https://a.example", claims: { realm: { roles: [a] }, verified: true } }',
])('accepts %j, as a deployment does', (keys) => {
  expect([isValid(parse(keys)), isDeployable(keys)]).toEqual([true, true]);
});

it.each([
  'timeot: 30s',
  'timeout: 30',
  'min: many',
  'max: 10001',
  'access: private',
  'clone: maybe',
  'async: { retries: 3 }',
  'hsts: { age: 1d }',
  'triggers: [{ crontab: "@daily" }]',
  'processes: { a: { command: work, replicas: 2 } }',
])('refuses %j, as a deployment does', (keys) => {
  const document: unknown = parse(keys);
  expect([isValid(document), isValid({ functions: [document] }), isDeployable(keys)]).toEqual([
    false,
    false,
    false,
  ]);
});
