/** A project's own command outranks the guess from its first module. */
import { describe, expect, it } from 'vitest';
import { OWN_PLATFORM } from '../../../src/os/machine.ts';
import type { WorkCopy } from '../../../src/packaging/common/commands/work-copy.ts';
import { resultOf } from '../../../src/packaging/start/outputs.ts';
import { Project } from '../../../src/packaging/recognize/project.ts';
import type { Deployed, ProjectRequest } from '../../../src/packaging/request.ts';
import { projectPlan } from '../../../src/packaging/plan/kinds/table.ts';
import { unusedBy, unusedLines } from '../../../src/packaging/report/unused.ts';
import { project as directoryWith } from './served.ts';

type Files = Readonly<Record<string, string>>;
type Request = Partial<ProjectRequest>;

const LISTENS = "import { createServer } from 'node:http'; createServer().listen(process.env.PORT);";
const EXPORTS = 'export default (request) => new Response(request.url);';
const SERVER = { 'main.ts': LISTENS };
const HANDLER = { 'index.js': EXPORTS, 'local.js': LISTENS };
const LONG = 'node reset.js && node main.ts';
const BUNDLE = 'the handler or server in it';

const started = (start: string, more: object = {}): Files => ({
  'package.json': JSON.stringify({ scripts: { start }, ...more }),
});

function projectOf(files: Files, request: Request = {}): Project {
  const workers = { platform: OWN_PLATFORM, node: '26.0.0', pythons: ['3.11'] };
  const surroundings = () => Promise.resolve({ workers, variables: {}, secrets: [] });
  return new Project('app', directoryWith(files), { command: [], surroundings, ...request });
}

const startOf = async (files: Files, request?: Request): Promise<string> =>
  (await projectPlan(projectOf(files, request))).start;

describe('a new function', () => {
  it.each<[string, Files]>([
    ['node --env-file=defaults.env main.ts --verbose', SERVER],
    ['node local.js', HANDLER],
    ['node index.js', { 'index.js': `import './local.js'; ${EXPORTS}`, 'local.js': LISTENS }],
    ['node local.js', { ...HANDLER, 'index.js': 'exports.handler = async (event) => event;' }],
    ['node main.ts', { ...SERVER, 'go.mod': 'module tools', 'main.go': 'package main\nfunc main() {}' }],
  ])('runs %s from a start script', async (line, files) => {
    expect(await startOf({ ...files, ...started(line) })).toBe(line);
  });

  it('runs the start script instead of a program that main names', async () => {
    const files = { 'bin/www': '#!/usr/bin/env node', ...started('node bin/www -v', { main: 'bin/www' }) };
    expect(await startOf(files)).toBe('node bin/www -v');
  });

  it('prefers a given command to a Procfile, and that to the start script', async () => {
    const files = { ...SERVER, ...started('node main.ts script'), Procfile: 'web: node main.ts web' };
    expect(await startOf(files, { command: ['node', 'main.ts'] })).toBe('node main.ts');
    expect(await startOf(files)).toBe('node main.ts web');
    expect(await startOf(files, { kind: 'node' })).toBe('node main.ts script');
  });

  it.each<[string, Files, Request]>([
    ['kind: module', HANDLER, { kind: 'module' }],
    ['the key lambda', HANDLER, { formatKeys: { lambda: { event: '2.0' } } }],
    ['the key assets', HANDLER, { formatKeys: { assets: { directory: '.', from: '.' } } }],
    [
      'the key assets, in app.js',
      { 'app.js': EXPORTS },
      { formatKeys: { assets: { directory: '.', from: '.' } } },
    ],
    ['an emulator', { ...HANDLER, ...started('baton dev') }, {}],
    ['a script that would load it and exit', { 'index.js': EXPORTS, ...started('node index.js') }, {}],
    [
      'a script that would load its Lambda handler and exit',
      { 'index.js': 'exports.handler = async (event) => event;', ...started('node index.js') },
      {},
    ],
  ])('is a handler with %s', async (_, files, request) => {
    expect(await startOf({ ...started('node local.js'), ...files }, request)).toBe(BUNDLE);
  });

  it('names the steps that a framework’s server leaves out', async () => {
    const project = projectOf(
      started('prisma migrate deploy && next start', { dependencies: { next: '16' } }),
    );
    expect(unusedLines(unusedBy(project, await projectPlan(project)))).toEqual([
      expect.stringContaining('"-- npm start"'),
    ]);
  });
});

describe('a deployed bundle', () => {
  const server: Deployed = { kind: 'node', wasAsked: false, runtime: 'program', isBundle: true };
  const handler: Deployed = { ...server, kind: 'module', runtime: 'javascript' };

  it.each<[Deployed, Files]>([
    [server, { ...SERVER, ...started('node main.ts') }],
    [handler, { ...HANDLER, Procfile: 'web: node local.js' }],
    [
      { ...handler, kind: 'lambda' },
      { ...HANDLER, 'index.js': 'exports.handler = () => 1;', ...started('node local.js') },
    ],
  ])('stays one if its command only runs a module: %j', async (deployed, files) => {
    expect(await startOf(files, { deployed })).toBe(BUNDLE);
  });

  it.each<[string, Request, Files]>([
    ['node', { deployed: server }, { ...SERVER, ...started(LONG) }],
    ['procfile', { deployed: server }, { ...SERVER, Procfile: `web: ${LONG}` }],
    ['node', { deployed: { ...handler, kind: undefined } }, { ...HANDLER, ...started(LONG) }],
    ['auto', { deployed: { ...server, wasAsked: true }, kind: 'node' }, { ...SERVER, ...started(LONG) }],
  ])('needs --kind %s for a command that has never run', async (kind, request, files) => {
    await expect(startOf(files, request)).rejects.toMatchObject({
      code: 'conflict',
      message: expect.stringContaining(LONG) as unknown,
      hint: expect.stringMatching(`--kind ${kind}, .* --kind module`) as unknown,
    });
  });

  it('follows either flag of that hint', async () => {
    const files = { ...SERVER, ...started(LONG) };
    expect(await startOf(files, { deployed: server, kind: 'node' })).toBe(LONG);
    expect(await startOf(files, { deployed: server, kind: 'module' })).toBe(BUNDLE);
  });

  it('needs no confirmation once its module is gone', async () => {
    expect(await startOf({ Procfile: 'web: ./serve' }, { deployed: handler })).toBe('./serve');
  });
});

it.each<[Files, boolean]>([
  [{ 'node_modules/.bin/serve-it': '' }, true],
  [{ 'package.json': '{}' }, false],
])('a given command has the same PATH with and without a build: %j', async (files, hasPrograms) => {
  const project = projectOf(files, { command: ['serve-it'], build: false });
  const plan = await projectPlan(project);
  const built = await resultOf(plan, project, { directory: project.directory } as WorkCopy);
  expect(await resultOf(plan, project, undefined)).toEqual(built);
  expect(JSON.stringify(built).includes('node_modules/.bin')).toBe(hasPrograms);
});
