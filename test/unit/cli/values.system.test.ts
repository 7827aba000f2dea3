/**
 * Production's values stay out of previews, and values that are known to be wrong are refused: over gRPC,
 * with the state machine behind it.
 */
import { existsSync } from 'node:fs';
import { Command } from 'commander';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { run } from '../../../src/cli/program.ts';
import { isOnlyPlaceholder } from '../../../src/cli/warnings/placeholders.ts';
import { mainRevision } from '../../../src/core/model/function.ts';
import { DevPlan } from '../../../src/dev/dev-plan.ts';
import { functionName } from '../../../src/lib/ids.ts';
import { startCompletingReplica, type TestReplica } from '../api/replica.ts';
import { Folder } from './folder.ts';

const SHOP = 'name: shop\npath: shop.mjs\n';
const before = process.cwd();
let replica: TestReplica;
let folder: Folder;

beforeEach(async () => {
  replica = await startCompletingReplica();
  folder = new Folder();
  folder.write({ 'shop.mjs': 'export default () => "hi";' });
  process.chdir(folder.path);
});
afterEach(() => {
  process.chdir(before);
  folder.remove();
  return replica.close();
});

async function attempt(line: string): Promise<{ code: number; out: string; err: string }> {
  const printed = { out: '', err: '' };
  const terminal = {
    out: (text: string | Uint8Array) => void (printed.out += String(text)),
    err: (text: string) => void (printed.err += text),
    ask: undefined,
  };
  const options = { terminal, version: '0', self: [], addProcessCommands: () => undefined };
  const code = await run(options, ['--server', replica.grpc, ...line.split(' ')]);
  return { code, ...printed };
}

async function baton(line: string): Promise<{ out: string; err: string }> {
  const { code, ...printed } = await attempt(line);
  expect(code, printed.err).toBe(0);
  return printed;
}

/** @returns the error, after checking that the cluster is unchanged */
async function refused(line: string): Promise<string> {
  const index = replica.state.appliedIndex;
  const { code, err } = await attempt(line);
  expect([code, replica.state.appliedIndex], err).toEqual([1, index]);
  return err;
}

function variablesOf(name: string): Record<string, string> {
  const record = replica.state.get(functionName(name));
  const variables = record === undefined ? [] : mainRevision(record).spec.sandbox.env;
  return Object.fromEntries(variables.map((one) => [one.name, one.value]));
}

function giveSecret(name: string, key: string): void {
  const secret = { key, version: 1, updatedMs: 0, asFile: false, bytes: 1, dataKey: 'k', ciphertext: '' };
  replica.state.apply(replica.state.appliedIndex + 1, {
    kind: 'restore-secrets',
    requestId: { base: replica.state.appliedIndex, nonce: name },
    name: functionName(name),
    stage: false,
    secrets: [secret],
  });
}

describe('a preview of a project with envFile', () => {
  const PREVIEW = 'deploy --preview pr';
  beforeEach(() =>
    folder.write({
      'baton.yaml': `${SHOP}envFile: .env\nenv: { MODE: fast }`,
      '.env': 'DB=production\nMAIL=production\nMODE=production',
      'own.env': 'DB=own',
    }),
  );

  it.each([PREVIEW, `${PREVIEW} --plan`])('is refused with the missing names: %s', async (line) => {
    const err = await refused(line);
    expect(err).toContain('shop--pr lacks DB, MAIL');
    expect(err).not.toMatch(/\.env\b|production/);
  });

  it('is deployed once flags set or unset each name', async () => {
    expect(await refused(`${PREVIEW} --env DB=own`)).toContain('shop--pr lacks MAIL');
    const { err } = await baton(`${PREVIEW} --env DB=own --env MAIL-`);
    expect(variablesOf('shop--pr')).toEqual({ DB: 'own', MODE: 'fast', BATON_PREVIEW: 'pr' });
    expect(err).not.toContain('--env-file .env');
  });

  it('lists the names that --env-file leaves unset', async () => {
    expect((await baton(`${PREVIEW} --env-file own.env`)).err).toContain('so it lacks MAIL\n');
    expect(variablesOf('shop--pr')).toEqual({ DB: 'own', MODE: 'fast', BATON_PREVIEW: 'pr' });
  });

  it('counts its own secrets as values, but not those of production', async () => {
    giveSecret('shop', 'DB');
    giveSecret('shop--pr', 'MAIL');
    expect(await refused(PREVIEW)).toMatch(/shop--pr lacks DB\b(?!, MAIL)/);
    await baton(`${PREVIEW} --plan --inherit-secret DB`);
  });

  it('does not need production’s file in the checkout', async () => {
    folder.write({ 'baton.yaml': `${SHOP}envFile: .env.production` });
    expect(await refused(PREVIEW)).toContain('give it values of its own with --env-file FILE');
    await baton(`${PREVIEW} --env-file own.env`);
  });

  it('is refused for any function before the first is built', async () => {
    const first = `{ name: a, path: a, build: touch ${folder.at('built')}, command: ./serve }`;
    folder.write({
      'a/serve': '#!/bin/sh',
      'baton.yaml': `functions: [${first}, { path: shop.mjs, envFile: .env }]`,
    });
    expect(await refused(PREVIEW)).toContain('shop--pr lacks DB, MAIL, MODE');
    expect(existsSync('built')).toBe(false);
  });

  it('gives a flag’s value to a function that has it in clear, while another lists it as a secret', async () => {
    folder.write({
      'baton.yaml': `functions:
        - { path: shop.mjs, envFile: own.env }
        - { name: api, path: shop.mjs, secrets: [DB] }`,
    });
    await baton(`${PREVIEW} --name shop --env DB=test`);
    expect(variablesOf('shop--pr')).toMatchObject({ DB: 'test' });
  });
});

describe('a variable that a secret hides', () => {
  const HIDDEN = 'env.DB would have no effect, because a secret of this name replaces it';

  it.each([
    ['deploy shop.mjs --env DB=test', SHOP],
    ['deploy shop.mjs --env-file vars --plan', SHOP],
    ['deploy', `${SHOP}env: { DB: test }`],
    ['deploy', `${SHOP}envFile: vars`],
    [
      'apply -f baton.yaml',
      `functions: [{ name: a, path: shop.mjs }, { path: shop.mjs, env: { DB: test } }]`,
    ],
  ])('is refused if it is new: baton %s, with %j', async (line, project) => {
    folder.write({ 'baton.yaml': project, vars: 'DB=test' });
    giveSecret('shop', 'DB');
    const err = await refused(line);
    expect(err).toContain(HIDDEN);
    expect(err).not.toContain('test');
  });

  it('stays with a warning until it changes, and does not stop a rollback', async () => {
    await baton('deploy shop.mjs --env DB=first');
    await baton('deploy shop.mjs --env DB=second');
    giveSecret('shop', 'DB');
    await baton('rollback shop');
    expect((await baton('deploy shop.mjs --max 3')).err).toContain('warning: env.DB is stored in clear');
    expect(await refused('deploy shop.mjs --env DB=third')).toContain(HIDDEN);
    await baton('deploy shop.mjs --env DB-');
  });

  it('sends a test revision to a preview, and proposes no change of production’s secret', async () => {
    await baton('deploy shop.mjs');
    giveSecret('shop', 'DB');
    const err = await refused('deploy shop.mjs --traffic 0 --tag next --env DB=test');
    expect(err).toContain('--preview next instead of --tag and --traffic');
    expect(err).not.toContain('baton secret');
    await baton('deploy shop.mjs --preview next --env DB=test');
  });

  it('is skipped in envFile once the key secrets lists it', async () => {
    folder.write({ 'baton.yaml': `${SHOP}envFile: vars`, vars: 'DB=test' });
    giveSecret('shop', 'DB');
    const key = /secrets: \[.*?\]/.exec(await refused('deploy'))?.[0];
    folder.write({ 'baton.yaml': `${SHOP}envFile: vars\n${key}` });
    expect((await baton('deploy')).err).not.toContain('env.DB');
  });

  it('is refused in a preview whose own secret hides it, or that inherits one', async () => {
    giveSecret('shop', 'DB');
    giveSecret('shop--own', 'DB');
    expect(await refused('deploy shop.mjs --preview own --env DB=test')).toContain(HIDDEN);
    expect(await refused('deploy shop.mjs --preview pr --env DB=test --inherit-secret DB')).toContain(HIDDEN);
  });
});

describe('a project file’s value that is only a placeholder', () => {
  const WRITTEN = `${SHOP}env:\n  KEY: \${KEY}`;

  it.each(['${KEY}', '$KEY', '${KEY:-a b}', '${A:-${B}}', '${env:KEY}', '${{ secrets.KEY }}', '${KEY}\n'])(
    'may be %j',
    (value) => expect(isOnlyPlaceholder(value)).toBe(true),
  );

  it.each(['$5', '$2b$10$abc', '$key', '${A}:${B}', '${A:-x}${B}', 'Hi ${name}', '${a} ${b}', '${}', '$'])(
    'is not %j',
    (value) => expect(isOnlyPlaceholder(value)).toBe(false),
  );

  it.each(['deploy', 'deploy --plan', 'deploy --preview pr', 'apply -f baton.yaml'])(
    'is refused by baton %s',
    async (line) => {
      folder.write({ 'baton.yaml': WRITTEN });
      expect(await refused(line)).toContain('env.KEY is only a placeholder');
    },
  );

  it('is refused by baton dev, unless .env sets the variable', async () => {
    folder.write({ 'baton.yaml': WRITTEN });
    const plan = new DevPlan(new Command().argument('<path>').parse(['.'], { from: 'user' }), {});
    await expect(plan.read()).rejects.toThrow('env.KEY is only a placeholder');
    folder.write({ '.env': 'KEY=local' });
    expect((await plan.read()).functions).toMatchObject([{ document: { env: { KEY: 'local' } } }]);
  });

  it('is the literal text if a flag gives it, also in the function’s export', async () => {
    folder.write({ 'baton.yaml': WRITTEN });
    await baton('deploy --env KEY=${KEY}');
    const [listed] = JSON.parse((await baton('get functions --json')).out) as { spec: object }[];
    folder.write({ 'export.yaml': JSON.stringify(listed?.spec) });
    await baton('apply -f export.yaml');
    expect(variablesOf('shop')).toEqual({ KEY: '${KEY}' });
    expect(await refused('deploy'), 'although it is deployed').toContain('only a placeholder');
  });

  it('is refused in envFile, unless it is in single quotes', async () => {
    folder.write({ 'baton.yaml': `${SHOP}envFile: vars`, vars: 'KEY="${KEY}"' });
    expect(await refused('apply -f baton.yaml')).toContain("as KEY='TEXT'");
    folder.write({ vars: "KEY='${KEY}'" });
    expect((await baton('apply -f baton.yaml')).err).not.toContain('warning');
    expect(variablesOf('shop')).toEqual({ KEY: '${KEY}' });
  });

  it('is refused in --env-file, unless it is in single quotes or a later flag overrides it', async () => {
    folder.write({ vars: 'KEY=${KEY}' });
    for (const more of ['', ' --plan', ' --preview pr'])
      expect(await refused(`deploy shop.mjs --env-file vars${more}`)).toContain(
        'vars: KEY is only a placeholder',
      );
    await baton('deploy shop.mjs --env-file vars --env KEY=own');
    folder.write({ vars: "KEY='${KEY}'" });
    await baton('deploy shop.mjs --env-file vars');
    expect(variablesOf('shop')).toEqual({ KEY: '${KEY}' });
  });

  it('is refused in a Worker’s vars, unless a variable or a secret overrides it', async () => {
    folder.write({
      'gate/wrangler.toml': 'name = "gate"\nmain = "main.js"\n[vars]\nKEY = "${KEY}"\nTEXT = "Hi ${name}"',
      'gate/main.js': 'export default { fetch: () => new Response("") };',
    });
    for (const more of ['', ' --plan', ' --preview pr'])
      expect(await refused(`deploy gate${more}`)).toMatch(/: KEY in wrangler’s file is only a.*--env KEY=/s);
    await baton('deploy gate --env KEY=${KEY}');
    await baton('deploy gate');
    giveSecret('gate', 'KEY');
    await baton('deploy gate --env KEY-');
  });
});

describe('a reference inside a value of a file of variables', () => {
  const REFUSAL = 'vars: URL refers to another variable, which baton does not expand';

  it.each([
    ['the same file', 'deploy shop.mjs --env-file vars', '', 'DB=a'],
    ['another file', 'deploy shop.mjs --env-file vars --env-file more', '', ''],
    ['a flag', 'deploy shop.mjs --env-file vars --env DB=a --plan', '', ''],
    ['a line that a flag removes', 'deploy shop.mjs --env-file vars --env DB-', '', 'DB=a'],
    ['the key env', 'apply -f baton.yaml', 'envFile: vars\nenv: { DB: a }', ''],
    ['the key secrets', 'deploy', 'envFile: vars\nsecrets: [DB]', ''],
    ['production’s envFile', 'deploy --preview pr --env-file vars', 'envFile: more', ''],
    ['the key env, in a secret', 'deploy --preview pr --env-file vars', 'secrets: [URL]\nenv: { DB: a }', ''],
    ['the same file, in a secret', 'deploy --preview pr --env-file vars', 'secrets: [URL, DB]', 'DB=a'],
  ])('is refused if the name is from %s', async (_source, line, keys, lines) => {
    folder.write({ 'baton.yaml': SHOP + keys, vars: `URL=pg://$DB/shop\n${lines}`, more: 'DB=a' });
    const err = await refused(line);
    expect(err).toContain(REFUSAL);
    expect(err).not.toContain('pg://');
  });

  it('is refused if the name is a secret or a variable of the deployed function', async () => {
    await baton('deploy shop.mjs --env DB=a');
    giveSecret('shop', 'PASSWORD');
    for (const name of ['DB', 'PASSWORD']) {
      folder.write({ vars: `URL=pg://\${${name}}/shop` });
      expect(await refused('deploy shop.mjs --env-file vars')).toContain(REFUSAL);
      expect(await refused('secret set shop --from-env-file vars')).toContain(REFUSAL);
    }
  });

  it('is refused if the name is in a Worker’s vars', async () => {
    folder.write({
      'gate/wrangler.toml': 'name = "gate"\nmain = "main.js"\n[vars]\nDB = "a"',
      'gate/main.js': 'export default { fetch: () => new Response("") };',
      vars: 'URL=pg://${DB}/shop',
    });
    expect(await refused('deploy gate --env-file vars')).toContain(REFUSAL);
  });

  it('is the literal text in single quotes, without a warning, and a rollback returns to it', async () => {
    folder.write({ 'baton.yaml': SHOP, vars: "DB=a\nURL='pg://${DB}'" });
    expect((await baton('deploy --env-file vars')).err).not.toContain('not expanded');
    await baton('deploy');
    await baton('rollback shop');
    expect(variablesOf('shop')).toEqual({ DB: 'a', URL: 'pg://${DB}' });
  });

  it('shows how single quotes hold a text that has one itself', async () => {
    folder.write({ 'baton.yaml': `${SHOP}envFile: vars`, vars: 'DB=a\nURL="it\'s:$DB"' });
    expect(await refused('deploy')).toContain(String.raw`URL='TEXT' (with '\'' for each ' in it)`);
    folder.write({ vars: "DB=a\nURL='it'\\''s:$DB'" });
    await baton('apply -f baton.yaml');
    expect(variablesOf('shop')).toEqual({ DB: 'a', URL: "it's:$DB" });
  });

  it('passes if the function does not get the value', async () => {
    folder.write({
      'baton.yaml': `functions:
        - { path: shop.mjs, envFile: vars, secrets: [] }
        - { name: api, path: shop.mjs, secrets: [URL] }`,
      vars: 'DB=a\nURL=pg://${DB}',
    });
    await baton('deploy --name shop');
    await baton('deploy --name shop --preview pr --env-file vars');
    expect([variablesOf('shop'), variablesOf('shop--pr')]).toEqual([
      { DB: 'a' },
      { DB: 'a', BATON_PREVIEW: 'pr' },
    ]);
  });
});
