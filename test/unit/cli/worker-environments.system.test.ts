/**
 * Deployments remember a Worker's environment, and ask once before private code is public: over gRPC, with
 * the state machine behind it.
 */
import { Command } from 'commander';
import { describe, expect, it } from 'vitest';
import { mainRevision } from '../../../src/core/model/function.ts';
import { DevPlan } from '../../../src/dev/dev-plan.ts';
import { functionName } from '../../../src/lib/ids.ts';
import { CommandLine, runLine } from './command-line.ts';

const cli = new CommandLine({
  'gate/main.js': 'export default { fetch: () => new Response(""), scheduled() {} };',
});
const { baton, refused } = cli;
const wrangler = (lines: string): void =>
  cli.folder.write({ 'gate/wrangler.toml': `main = "main.js"\n${lines}` });
const TWO = 'vars.MODE = "debug"\nenv.live.vars.MODE = "strict"\nenv.test.vars.MODE = "test"';
const recordOf = (name: string) => cli.replica.state.get(functionName(name));
const accessOf = (name: string): string => recordOf(name)?.settings?.access ?? 'public';

function artifactOf(name: string): unknown {
  const record = recordOf(name);
  return record && mainRevision(record).spec.sandbox.artifact;
}

describe.each([
  ['without a project file', {}],
  ['with a project file', { 'gate/baton.yaml': 'name: gate' }],
])('%s, a Worker’s environment', (_, files) => {
  it('is chosen once, and then also applies to previews', async () => {
    wrangler(TWO);
    cli.folder.write(files);
    for (const more of ['', ' --plan', ' --preview pr'])
      expect(await refused(`deploy gate${more}`)).toMatch(/environments: live, test.*--wrangler-env NAME/s);
    await baton('deploy gate --wrangler-env live');
    const live = artifactOf('gate');
    expect((await baton('deploy gate --plan')).out).toContain('the chosen environment is live');
    await baton('deploy gate --preview other --wrangler-env test');
    await baton('deploy gate --preview pr');
    expect((await baton('deploy gate')).err).toContain('as in the last deployment: --wrangler-env live');
    expect([artifactOf('gate'), artifactOf('gate--pr')]).toEqual([live, live]);
    await baton('deploy gate --wrangler-env none');
    expect(new Set([live, artifactOf('gate'), artifactOf('gate--other')]).size).toBe(3);
  });
});

it('each function of a file gets the environment of its own key', async () => {
  wrangler(`${TWO}\nenv.test.workers_dev = false`);
  cli.folder.write({
    'all.yaml': 'functions: { a: { path: gate, wranglerEnv: live }, b: { path: gate, wranglerEnv: test } }',
  });
  await baton('apply -f all.yaml');
  expect(artifactOf('a')).not.toEqual(artifactOf('b'));
  expect([accessOf('a'), accessOf('b')]).toEqual(['public', 'internal']);
});

it.each([
  [{}, 'none', undefined],
  [{ wranglerEnv: 'test' }, 'test', 'test'],
])('baton dev takes only the flag: %o', async (flags, chosen, ofServer) => {
  wrangler(TWO);
  cli.folder.write({
    'baton.yaml': 'functions: { a: { path: gate, wranglerEnv: live }, b: { path: gate, dev: vite } }',
  });
  const plan = new DevPlan(new Command().argument('<path>').parse(['.'], { from: 'user' }), flags);
  const [worker, server] = (await plan.read()).functions;
  expect(worker?.buildKeys?.wranglerEnv).toBe(chosen);
  expect((server?.document['env'] as Record<string, string> | undefined)?.['CLOUDFLARE_ENV']).toBe(ofServer);
});

describe.each([
  ['a directory', 'gate', undefined],
  ['one of several functions', 'baton.yaml', 'functions: { other: { path: o.js }, gate: { path: gate } }'],
  ['the entry that a project file names', 'baton.yaml', 'name: gate\npath: gate/main.js'],
])('a public function whose Worker becomes private, as %s,', (_, path, yaml) => {
  const deploy = `deploy ${path}`;

  /** Returns the flags of the refusal's hint. */
  async function hinted(access: string, more = ''): Promise<string> {
    const error = await refused(deploy + more);
    expect(error).toMatch(/it is public, although .*workers_dev = false.*access: public in baton\.yaml/s);
    return `--access ${access} ${/--name [\w-]+/.exec(error)?.[0] ?? ''}`.trim();
  }

  it('is refused until one deployment states its access', async () => {
    cli.folder.write({ 'o.js': 'export default () => "";', ...(yaml && { 'baton.yaml': yaml }) });
    wrangler('');
    await baton(deploy);
    wrangler('workers_dev = false');
    await hinted('public', ' --plan');
    await baton(`${deploy} --preview closed ${await hinted('internal', ' --preview closed')}`);
    await baton(`${deploy} ${await hinted('public')}`);
    for (const more of ['', '', ' --plan', ' --preview pr']) await baton(deploy + more);
    expect(['gate', 'gate--pr', 'gate--closed'].map(accessOf)).toEqual(['public', 'public', 'internal']);
  });
});

it.each([
  ['is refused if a file protects it', 'events: [{ http: { method: get, path: a, private: true } }]', 1],
  ['only gets a warning if a file may protect it', 'events: "${file(./events.js):all}"', 0],
])('a public Lambda handler %s', async (_, events, code) => {
  cli.folder.write({ 'job/index.mjs': 'export const handler = async (event) => event;' });
  await baton('deploy job/index.mjs --name job');
  cli.folder.write({
    'job/serverless.yml': `service: s\nprovider: { name: aws }\nfunctions: { a: { handler: index.handler, ${events} } }`,
  });
  expect(await runLine(cli.replica, 'deploy job/index.mjs --name job')).toMatchObject({
    code,
    err: expect.stringContaining('public, although'),
  });
});
