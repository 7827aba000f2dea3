/**
 * Popular id libraries in clones. Each gives 200 clones no equal id, or the deployment names it as the reason
 * for a boot. They come from npm and PyPI.
 */
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { examineHost } from '../../src/sandbox/jail/checks/host.ts';
import { project } from '../unit/packaging/served.ts';
import { http, TestCluster, until } from './harness.ts';

const CLONES = 200;
const TIMEOUT_MS = 120_000;
/** The small reservations let one worker hold all clones. */
const KEYS = ['clone=true', 'concurrency=1', 'resources.cpuMillis=10', 'resources.memoryMiB=16'].flatMap(
  (key) => ['--set', key],
);

type Files = Readonly<Record<string, string>>;

interface Library {
  readonly name: string;
  readonly version: string;
  readonly imports: string;
  /** An expression. It omits an id's timestamp, which would hide equal random parts. */
  readonly id: string;
  /** The last stage of the load after which the function is still cloned. */
  readonly clonedAfter?: 'import' | 'use';
  /** The name in the reason, if it is not that of the distribution. */
  readonly module?: string;
}

const NANOID: Library = {
  name: 'nanoid',
  version: '5.1.6',
  imports: '{ nanoid }',
  id: 'nanoid()',
  clonedAfter: 'import',
};
const OBJECT_ID = { name: 'bson', imports: '{ ObjectId }', id: 'new ObjectId().toHexString().slice(8)' };

const JAVASCRIPT: readonly Library[] = [
  NANOID,
  { name: 'uuid', version: '11.1.0', imports: '{ v7 }', id: 'v7().slice(14)', clonedAfter: 'import' },
  {
    name: 'ulid',
    version: '3.0.1',
    imports: '{ ulid }',
    id: 'ulid().slice(10)',
    clonedAfter: 'import',
  },
  { name: '@paralleldrive/cuid2', version: '2.2.2', imports: '{ createId }', id: 'createId()' },
  { ...OBJECT_ID, version: '6.10.4' },
  // This version registers a callback for startup snapshots.
  { ...OBJECT_ID, version: '7.3.1', clonedAfter: 'use' },
];

const PYTHON: readonly Library[] = [
  { name: 'shortuuid', version: '1.0.13', imports: 'uuid', id: 'uuid()', clonedAfter: 'import' },
  { name: 'nanoid', version: '2.0.0', imports: 'generate', id: 'generate()', clonedAfter: 'import' },
  {
    name: 'python-ulid',
    module: 'ulid',
    version: '3.1.0',
    imports: 'ULID',
    id: 'str(ULID())[10:]',
    clonedAfter: 'import',
  },
  { name: 'cuid2', version: '2.0.1', imports: 'Cuid', id: 'Cuid().generate()', clonedAfter: 'import' },
  { name: 'pymongo', module: 'bson', version: '4.15.3', imports: 'ObjectId', id: 'str(ObjectId())[8:]' },
];

/**
 * Both functions make an id during the load if `USE` is set. A request lasts a second, so that concurrent
 * ones reach different sandboxes.
 */
const javascript = ({ name, version, imports, id }: Library): Files => ({
  'package.json': JSON.stringify({ type: 'module', main: 'index.js', dependencies: { [name]: version } }),
  'index.js': `import { setTimeout } from 'node:timers/promises';
import ${imports} from '${name}';
if (process.env.USE) ${id};
export default (request, env, ctx) => setTimeout(1000, ctx.sandbox + ' ' + ${id});`,
});

const python = ({ name, module = name, version, imports, id }: Library): Files => ({
  'requirements.txt': `${name}==${version}\ntyping_extensions\n`,
  'lambda_function.py': `import os, time
from ${module} import ${imports}
if os.environ.get("USE"): ${id}
def lambda_handler(event, context):
    time.sleep(1)
    return {"statusCode": 200, "body": os.environ["BATON_SANDBOX"] + " " + ${id}}
`,
});

const FRAMEWORKS: Readonly<Record<string, Files>> = {
  Express: {
    'package.json': JSON.stringify({ type: 'module', main: 'index.js', dependencies: { express: '5' } }),
    'index.js': `import express from 'express';
export default express().use(express.json()).get('/', (request, response) => response.send('hello'));`,
  },
  Hono: {
    'package.json': JSON.stringify({ type: 'module', main: 'index.js', dependencies: { hono: '4' } }),
    'index.js': `import { Hono } from 'hono';
export default new Hono().get('/', (context) => context.text('hello'));`,
  },
  Flask: {
    'requirements.txt': 'flask\ngunicorn\n',
    'app.py': `from flask import Flask
app = Flask(__name__)
app.get("/")(lambda: "hello")`,
  },
  FastAPI: {
    'requirements.txt': 'fastapi\nuvicorn[standard]\n',
    'main.py': `from fastapi import FastAPI
app = FastAPI()
app.get("/")(lambda: "hello")`,
  },
};

vi.stubEnv('BATON_TEST_REGISTRIES', '1');

const { canIsolate } = await examineHost({ runtime: 'crun' });
const cluster = new TestCluster();
let deployments = 0;

interface Deployed {
  readonly urls: readonly string[];
  readonly notCloned?: string;
}

/** A new name, whose function is deleted after the test. */
function nextName(): string {
  const name = `ids-${++deployments}`;
  onTestFinished(async () => {
    await cluster.baton('delete', name);
  });
  return name;
}

const deploy = (directory: string, name: string, ...flags: readonly string[]): Promise<Deployed> =>
  cluster.json('deploy', directory, '--name', name, ...KEYS, ...flags);

/** @returns the ids of all requests, or the reason why the function is not cloned */
async function idsOf(directory: string, ...flags: readonly string[]): Promise<readonly string[] | string> {
  const name = nextName();
  const { notCloned } = await deploy(directory, name, ...flags);
  if (notCloned !== undefined) return notCloned;

  const { urls } = await deploy(directory, name, ...flags, '--min', `${CLONES}`, '--max', `${CLONES}`);
  const sandboxes = new Set<string>();
  const ids: string[] = [];
  const call = async (): Promise<void> => {
    const { status, body } = await http(urls[0] ?? '', { timeoutMs: TIMEOUT_MS });
    expect(status, body).toBe(200);
    const [sandbox = '', id = ''] = body.split(' ');
    sandboxes.add(sandbox);
    ids.push(id);
  };
  const callAll = async (): Promise<boolean> => {
    await Promise.all(Array.from({ length: CLONES }, call));
    return sandboxes.size >= CLONES;
  };
  await until(`responses of ${CLONES} clones`, callAll, TIMEOUT_MS);
  expect((await cluster.baton('describe', name)).stdout).not.toMatch(/not ?cloned/i);
  return ids;
}

describe.runIf(canIsolate)('clones', { timeout: TIMEOUT_MS }, () => {
  beforeAll(() => cluster.up('--replicas', '1', '--workers', '1', '--data-planes', '1'));
  afterAll(() => cluster.close());

  test.each(Object.entries(FRAMEWORKS))('serve a plain application of %s', async (_name, files) => {
    const { urls, notCloned } = await deploy(project(files), nextName());
    expect(notCloned).toBeUndefined();
    expect((await http(`${urls[0]}/`)).body).toContain('hello');
  });

  describe.each([
    ...JAVASCRIPT.map((library) => ({ language: 'JavaScript', files: javascript(library), ...library })),
    ...PYTHON.map((library) => ({ language: 'Python', files: python(library), ...library })),
  ])('in $language with $name $version', ({ files, name, module = name, clonedAfter }) => {
    for (const stage of ['import', 'use'] as const) {
      const outcome = (): ReturnType<typeof idsOf> =>
        idsOf(project(files), ...(stage === 'use' ? ['--env', 'USE=1'] : []));

      if (clonedAfter === 'use' || clonedAfter === stage)
        test(`make no equal id among ${CLONES} after its ${stage} during the load`, async () => {
          const ids = await outcome();
          expect(ids).toBeInstanceOf(Array);
          expect(new Set(ids).size).toBe(ids.length);
        });
      else
        test(`are replaced by boots after its ${stage} during the load`, async () => {
          expect(await outcome()).toMatch(new RegExp(`^${module} drew random values`));
        });
    }
  });

  test('repeat the ids of a pool if allowSharedRandomness accepts it', async () => {
    const flags = ['--env', 'USE=1', '--set', 'allowSharedRandomness=true'];
    const ids = await idsOf(project(javascript(NANOID)), ...flags);
    expect(ids).toBeInstanceOf(Array);
    expect(ids.length - new Set(ids).size).toBeGreaterThanOrEqual(CLONES - 1);
  });
});
