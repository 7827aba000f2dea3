/** Every way to deploy merges the same layers: over gRPC, with the state machine behind it. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { CURRENT_VERSION } from '../../../src/core/model/capabilities.ts';
import { mainRevision, type FunctionRecord } from '../../../src/core/model/function.ts';
import { unmeasuredMiB } from '../../../src/core/model/functions/memory.ts';
import { isSet } from '../../../src/core/model/functions/set-keys.ts';
import { assert } from '../../../src/lib/assert.ts';
import { functionName } from '../../../src/lib/ids.ts';
import { startCompletingReplica, type TestReplica } from '../api/replica.ts';
import { put, remove } from '../metadata/commands.ts';
import { runLine } from './command-line.ts';
import { Folder } from './folder.ts';

const SERVICE = `service: shop
provider: { name: aws, timeout: 9 }
functions: { a: { handler: index.handler, events: [{ http: { method: get, path: a, private: true } }] } }`;

const before = process.cwd();
let replica: TestReplica;
let folder: Folder;

beforeEach(async () => {
  replica = await startCompletingReplica();
  folder = new Folder();
  folder.write({ 'shop/index.mjs': 'export const handler = async (event) => event;' });
  process.chdir(folder.at('shop'));
});
afterEach(() => {
  process.chdir(before);
  folder.remove();
  return replica.close();
});

const attempt = (line: string): ReturnType<typeof runLine> => runLine(replica, line);

async function baton(line: string): Promise<{ out: string; err: string }> {
  const { code, ...printed } = await attempt(line);
  expect(code, printed.err).toBe(0);
  return printed;
}

function recordOf(name = 'shop'): FunctionRecord {
  const record = replica.state.get(functionName(name));
  assert(record !== undefined, 'it was deployed');
  return record;
}

const accessOf = (name?: string): string => recordOf(name).settings?.access ?? 'public';

async function deleteClosed(flags: string): Promise<void> {
  await baton(`deploy index.mjs --name shop ${flags}`);
  replica.state.apply(replica.state.appliedIndex + 1, { ...remove('shop'), clusterVersion: CURRENT_VERSION });
}

it.each([
  ['key', CURRENT_VERSION - 1, true],
  ['key', CURRENT_VERSION, false],
  ['public', CURRENT_VERSION - 1, false],
])(
  'deleting a function with access %s at version %i warns of lost access: %s',
  async (access, clusterVersion, warns) => {
    await baton(`deploy index.mjs --name shop --access ${access}`);
    Object.assign(replica.backend, {
      delete: async () => {
        replica.state.apply(replica.state.appliedIndex + 1, { ...remove('shop'), clusterVersion });
        return { uid: 1, laggards: [] };
      },
    });
    Object.assign(replica.backend.calls, { cancelledOf: async () => 0 });
    expect((await baton('delete shop')).err.includes('its name does not keep access')).toBe(warns);
  },
);

it('a deleted name keeps its callers too, and the printed flag opens it', async () => {
  await deleteClosed('--access internal --set callers=billing');
  expect((await baton('deploy . --access internal --plan')).err).toMatch(/^shop: callers was omitted.*\n$/m);
  const { err } = await baton('deploy .');
  expect(recordOf().settings).toEqual({ access: 'internal', callers: ['billing'] });
  await baton(`deploy . ${/to open the function, add (.*?),/.exec(err)?.[1]}`);
  expect(recordOf().settings).toBeUndefined();
});

it.each(['index.mjs --name shop', 'baton.yaml', 'serverless.yml', 'baton.yaml --preview pr'])(
  'the plan of %s shows the access of a deleted function, and not that of another platform’s file',
  async (words) => {
    folder.write({ 'shop/serverless.yml': SERVICE, 'shop/baton.yaml': 'name: shop' });
    await deleteClosed('--access key');
    const plan = await baton(`deploy ${words} --plan`);
    expect(plan.err).toContain('shop: access was omitted, and stays in force, as before the deletion');
    expect(plan.out).toContain('access=key (stored)');
  },
);

describe.each([
  ['deploy index.mjs --name shop', 'shop'],
  ['deploy baton.yaml', 'shop'],
  ['apply -f baton.yaml', 'shop'],
  ['deploy serverless.yml', 'shop'],
  ['deploy baton.yaml --preview pr', 'shop--pr'],
])('baton %s, for code that another platform’s file protects,', (line, name) => {
  beforeEach(() => folder.write({ 'shop/serverless.yml': SERVICE, 'shop/baton.yaml': 'name: shop' }));

  it('makes a new function internal', async () => {
    expect((await baton(line)).err).toContain(
      'its access is internal, because serverless.yml protects GET /a',
    );
    expect(accessOf(name)).toBe('internal');
  });

  it('keeps the access of a deleted function instead', async () => {
    await deleteClosed('--access key');
    const { err } = await baton(line);
    expect(err).toContain(`${name}: access was omitted, and stays in force, as before the deletion`);
    expect(err).toContain(`baton key create ${name} CALLER`);
    expect(err).not.toContain('its access is internal');
    expect(accessOf(name)).toBe('key');
  });

  it('keeps an existing function public, and prints a command that closes it', async () => {
    await baton('deploy . --access public');
    const { err } = await baton(`${line} --yes`);
    expect(accessOf(name)).toBe('public');
    await baton(`${/warning: its access stays public.*to close it: baton (.*)/.exec(err)?.[1]} --yes`);
    expect(accessOf(name)).toBe('internal');
  });
});

it('a project file can declare protected code open', async () => {
  folder.write({ 'shop/serverless.yml': SERVICE, 'shop/baton.yaml': 'access: public' });
  expect((await baton('deploy')).err).not.toContain('its access');
  expect(accessOf()).toBe('public');
});

describe('a value that equals the default', () => {
  it('stays until it is unset', async () => {
    await baton('deploy . --set scaleToZeroGrace=15m --set memory=64Mi --concurrency 0');
    await baton('deploy . --set stableWindow=10s');
    const { spec } = mainRevision(recordOf());
    expect(spec).toMatchObject({ scaling: { scaleToZeroGraceMs: 900_000 }, routing: { concurrency: 0 } });
    expect(unmeasuredMiB(spec.sandbox)).toBe(64);
    await baton('deploy . --set scaleToZeroGrace- --set concurrency-');
    expect(mainRevision(recordOf()).spec).toMatchObject({
      scaling: { scaleToZeroGraceMs: 30_000 },
      routing: { concurrency: 1 },
    });
  });

  it('replaces a revision without set keys only if a flag sets it', async () => {
    await baton('deploy .');
    const { spec } = mainRevision(recordOf());
    const older = { ...spec, sandbox: { ...spec.sandbox, setKeys: undefined } };
    replica.state.apply(replica.state.appliedIndex + 1, { ...put('shop'), spec: older });
    await baton('deploy .');
    folder.write({ 'shop.yaml': 'path: shop\nmemory: 64Mi' });
    const { err } = await baton('apply -f ../shop.yaml');
    expect(mainRevision(recordOf()).number).toBe(2);
    await baton(`deploy . ${/to make one now, deploy with (.*)/.exec(err)?.[1]}`);
    expect(isSet(mainRevision(recordOf()).spec, 'resources.memoryMiB')).toBe(true);
  });
});

describe.each(['deploy index.mjs --name shop', 'deploy baton.yaml'])('baton %s', (line) => {
  beforeEach(() => folder.write({ 'shop/baton.yaml': 'name: shop\npath: index.mjs' }));

  it.each([
    ['false', '--env A=1', false],
    ['false', '--max 3', false],
    ['false', '--volume models:models:ro', false],
    ['false', '--volume media:media', undefined],
    ['false', '--volume db:data', undefined],
    ['false', '--volume media:media --set stopFirst=false', false],
    ['false', '--set stopFirst-', undefined],
    ['true', '--volume media:media', true],
  ])('after stopFirst=%s, with %s has stopFirst %s', async (stated, flags, expected) => {
    await baton(`${line} --volume db:shop.db:file --set stopFirst=${stated}`);
    await baton(`${line} ${flags}`);
    expect(mainRevision(recordOf()).spec.routing.stopFirst).toBe(expected);
  });
});

describe('--plan', () => {
  const sourcesOf = async (line: string): Promise<unknown> =>
    (JSON.parse((await baton(`${line} --plan --json`)).out) as { rows: { sources: object }[] }).rows[0]
      ?.sources;

  it('shows the source of each key, and no value of a variable', async () => {
    folder.write({ 'shop/serverless.yml': SERVICE });
    await baton('deploy . --max 3 --env PASSWORD=swordfish');
    expect(await sourcesOf('deploy . --min 0')).toMatchObject({
      target: 'default',
      concurrency: 'detected',
      max: 'stored',
      timeoutMs: 'serverless.yml',
      min: 'flag',
    });
    const { out } = await baton('deploy . --plan');
    expect(out).toContain('max=3 (stored)');
    expect(out).toContain('env.PASSWORD (stored)');
    expect(out).not.toContain('swordfish');
  });

  it('shows the values that a file would remove, and changes nothing', async () => {
    await baton('deploy . --max 3 --env FIX=swordfish --access internal --set cors=*');
    const { generation } = recordOf();
    folder.write({ 'shop/baton.yaml': 'min: 0' });
    const { rows } = JSON.parse((await baton('deploy --plan --json')).out) as {
      rows: { removed: { key: string }[] }[];
    };
    expect(rows[0]?.removed.map(({ key }) => key)).toEqual(['env.FIX', 'max', 'cors']);
    expect((await baton('deploy --plan')).out).not.toContain('swordfish');
    expect(recordOf().generation).toBe(generation);
  });

  it.each([
    ['min: 5\nmax: 4', 'below min 5'],
    ['access: jwt', 'jwt'],
    ['secrets: [PASSWORD]', 'PASSWORD'],
  ])('refuses %j as the deployment does', async (file, message) => {
    folder.write({ 'shop/baton.yaml': file });
    for (const line of ['deploy --plan', 'deploy'])
      expect(await attempt(line)).toMatchObject({ code: 1, err: expect.stringContaining(message) });
  });

  it('shows the keys of a project file and of a preview', async () => {
    await baton('deploy . --access internal --min 1');
    folder.write({ 'shop/baton.yaml': 'max: 2\nroutes: [shop.example]' });
    expect(await sourcesOf('deploy')).toMatchObject({
      access: 'stored',
      min: 'default',
      routes: 'baton.yaml',
      concurrency: 'detected',
    });
    expect(await sourcesOf('deploy --preview pr')).toMatchObject({ max: 'baton.yaml', routes: 'preview' });
  });
});

describe('a new function to whose name a volume is offered', () => {
  const deploy = 'deploy index.mjs --name shop';
  function offer(allowed: string): void {
    const leading = replica.backend.leading();
    const place = { id: '1', host: 'h', path: '/srv', fault: '', freeBytes: 1, workers: [], functions: [] };
    const rows = ['db', 'media'].map((name) => ({ ...place, name, allowed: [allowed] }));
    Object.assign(replica.backend, { leading: () => ({ ...leading, volumes: () => ({ rows, lacks: [] }) }) });
  }
  beforeEach(() => offer('shop'));

  it.each([
    [/add (--volume media:PATH);/, ['db:db', 'media:files']],
    [/on purpose, add (.*)/, ['db:db']],
  ])('is refused, also by a plan, until it follows the hint %s', async (hint, volumes) => {
    const line = `${deploy} --volume db:db`;
    const { code, err } = await attempt(line);
    expect([code, replica.state.size]).toEqual([1, 0]);
    expect(err).toContain('shop does not mount volume media,');
    expect(await attempt(`${line} --plan`)).toMatchObject({ code: 1 });
    await baton(`${line} ${hint.exec(err)?.[1]?.replace('PATH', 'files')}`);
    expect(mainRevision(recordOf()).spec.sandbox.volumes).toEqual(volumes);
    await baton(deploy);
  });

  it.each(['deploy', 'apply -f baton.yaml'])('stops baton %s before the first function', async (line) => {
    const file = 'name: front\npath: index.mjs\n---\nname: shop\npath: index.mjs\n';
    folder.write({ 'shop/baton.yaml': file });
    const { code, err } = await attempt(line);
    expect([code, replica.state.size]).toEqual([1, 0]);
    folder.write({ 'shop/baton.yaml': `${file}${/on purpose, write (.*)/.exec(err)?.[1]}` });
    await baton(line);
  });

  it('does not include a preview', async () => {
    expect(await attempt(`${deploy} --preview pr`)).toMatchObject({ code: 0 });
  });

  it('does not include one that only has the offered prefix', async () => {
    offer('shop*');
    expect(await attempt(deploy)).toMatchObject({ code: 0 });
  });
});
