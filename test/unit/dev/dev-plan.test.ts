/** The variables and the commands that `baton dev` takes from a project. */
import { Command } from 'commander';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { functionsIn } from '../../../src/cli/deploy/project/functions-file.ts';
import { DevPlan, type Planned } from '../../../src/dev/dev-plan.ts';
import { Folder } from '../cli/folder.ts';

let folder: Folder;
beforeEach(() => void (folder = new Folder()));
afterEach(() => folder.remove());

function planOf(files: Record<string, string>, flags = {}): Promise<Planned> {
  folder.write(files);
  return new DevPlan(new Command().argument('<path>').parse([folder.path], { from: 'user' }), flags).read();
}

describe('variables', () => {
  const PRODUCTION = {
    'baton.yaml': 'name: job\nenvFile: [.env.production, .env.absent]\nsecrets: [URL]',
    '.env.production': 'URL=live\nQUEUE=live\nMODE=live',
    '.env.local': 'MODE=local',
  };

  it('come from no file of production, whose names are printed', async () => {
    const { functions, notes } = await planOf(PRODUCTION);
    expect(JSON.stringify(functions)).not.toContain('live');
    expect(notes).toEqual([
      expect.stringMatching(/^variables from .*\.env\.local: MODE$/),
      expect.stringMatching(/^NODE_ENV is production/),
      expect.stringMatching(/^job: takes nothing from .*\.env\.production, so these stay unset: URL, QUEUE;/),
    ]);
  });

  it.each([
    ['envFile: .env', false],
    ['envFile: .env\nsecrets: [URL]', false],
    ['', true],
  ])('are refused with a reference, unless they are overridden: %j', async (keys, hasFlag) => {
    const files = { 'baton.yaml': `name: job\n${keys}`, '.env': 'DB=local\nURL=pg://$DB/job' };
    const flags = hasFlag ? { envFile: [folder.at('.env')] } : {};
    await expect(planOf(files, flags)).rejects.toThrow('.env: URL refers to another variable');
    await planOf(files, { ...flags, env: ['URL=own'] });
    await planOf({ '.env': "DB=local\nURL='pg://$DB/job'" }, flags);
  });

  it('get a warning for a reference in a .env that nothing names, which a framework may expand', async () => {
    const { notes } = await planOf({ 'baton.yaml': 'name: job', '.env': 'DB=local\nURL=pg://${DB}/job' });
    expect(notes).toContainEqual(expect.stringContaining('env.URL: ${DB} is not expanded'));
  });

  it('come from that file if a flag names it', async () => {
    const { functions, notes } = await planOf(PRODUCTION, { envFile: [folder.at('.env.production')] });
    expect(functions).toMatchObject([{ secrets: { URL: 'live' }, document: { env: { MODE: 'live' } } }]);
    expect(notes).toContainEqual(expect.stringMatching(/^variables from .*\.env\.production: URL, QUEUE/));
    expect(notes.join()).not.toContain('unset');
  });

  it('do not depend on a file of production that is encrypted', async () => {
    await expect(planOf({ ...PRODUCTION, '.env.production': '\0GITCRYPT\0' })).resolves.toBeDefined();
  });

  it.each([
    ['', { A: 'local', B: 'dotenv', C: 'local' }],
    ['envFile: .env', { A: 'local', B: 'file', C: 'local' }],
    ['envFile: [.env.local, .env]', { A: 'file', B: 'file', C: 'local' }],
  ])('have their precedence with %j', async (key, env) => {
    const { functions } = await planOf({
      'baton.yaml': `env: { A: file, B: file }\n${key}`,
      '.env': 'A=dotenv\nB=dotenv\nC=dotenv',
      '.env.local': 'A=local\nC=local',
    });
    expect(functions[0]?.document['env']).toEqual(env);
  });

  it('do not fall back to .env after a mistake in .env.local', async () => {
    const files = { 'baton.yaml': 'name: job', '.env': 'URL=shared', '.env.local': 'URL: mine' };
    await expect(planOf(files)).rejects.toThrow('.env.local, line 1');
  });
});

describe('the key dev', () => {
  const scripts = (all: Record<string, string>): Record<string, string> => ({
    'package.json': JSON.stringify({ scripts: { build: 'make', ...all } }),
  });

  it('gives a program for development, and is no part of a deployment', async () => {
    const files = { 'baton.yaml': 'name: web\ndev: vite\nenv: { NODE_ENV: production }' };
    const [{ document } = { document: {} }] = (await planOf(files)).functions;
    expect(document).toMatchObject({
      command: ['sh', '-c', expect.stringMatching(/exec vite$/)],
      env: { NODE_ENV: 'development' },
    });
    const [deployed] = await functionsIn(folder.at('baton.yaml'));
    expect(deployed?.document).toEqual({ name: 'web', env: { NODE_ENV: 'production' } });
  });

  it.each([
    ['.env', 'development'],
    ['.env.local', 'production'],
  ])('with NODE_ENV=production in %s runs as %s', async (file, NODE_ENV) => {
    const { functions } = await planOf({ 'baton.yaml': 'dev: vite', [file]: 'NODE_ENV=production' });
    expect(functions).toMatchObject([{ document: { env: { NODE_ENV } } }]);
  });

  it.each([
    [scripts({ dev: 'next dev' }), 'npm run dev'],
    [scripts({ dev: 'next dev -p 3000' }), 'npm run dev -- --port $PORT'],
    [scripts({ dev: 'vite dev' }), 'npm run dev -- --port $PORT --host $HOST'],
    [{ ...scripts({ dev: 'vite' }), 'pnpm-lock.yaml': '' }, 'pnpm run dev --port $PORT --host $HOST'],
  ])('is suggested for %j', async (files, line) => {
    expect((await planOf(files)).notes.at(-1)?.split('\n').at(-1)).toBe(`  dev: ${line}`);
  });

  it.each([
    scripts({ dev: 'baton dev' }),
    scripts({ dev: 'npx baton@latest dev --port 3000' }),
    scripts({ dev: 'vite', predev: 'baton dev &' }),
    scripts({ dev: 'run-p dev:*', 'dev:api': 'npm run local', local: 'baton dev' }),
    scripts({ dev: 'concurrently "npm:api" vite', api: 'baton dev api.ts' }),
    { ...scripts({ dev: 'sh start.sh' }), 'start.sh': 'baton dev' },
  ])('is neither suggested nor run for %j', async (files) => {
    expect((await planOf(files)).notes.join()).not.toContain('dev:');
    await expect(planOf({ 'baton.yaml': 'dev: npm run dev' })).rejects.toThrow('starts baton dev');
  });
});
