/** `baton deploy` with a project file, over gRPC with the state machine behind it. */
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { run } from '../../../src/cli/program.ts';
import { mainRevision, type FunctionSpec } from '../../../src/core/model/function.ts';
import { functionName } from '../../../src/lib/ids.ts';
import { startReplica, type TestReplica } from '../api/replica.ts';

const before = process.cwd();
let replica: TestReplica;
let folder: string;
/** Undefined: the input is not a terminal. */
let ask: ((question: string) => Promise<string>) | undefined;

beforeEach(async () => {
  replica = await startReplica();
  ask = undefined;
  folder = join(realpathSync(mkdtempSync(join(tmpdir(), 'baton-project-'))), 'shop');
  write('api.py', '');
  process.chdir(folder);
});
afterEach(async () => {
  process.chdir(before);
  rmSync(dirname(folder), { recursive: true });
  await replica.close();
});

function write(path: string, text: string): void {
  mkdirSync(dirname(join(folder, path)), { recursive: true });
  writeFileSync(join(folder, path), text);
}

async function baton(...argv: string[]): Promise<{ code: number; out: string; err: string }> {
  const said = { out: '', err: '' };
  const terminal = {
    out: (text: string | Uint8Array) => void (said.out += Buffer.from(text as string).toString()),
    err: (text: string) => void (said.err += text),
    ask,
  };
  const options = { terminal, version: '0', self: [], addProcessCommands: () => undefined };
  const code = await run(options, ['--server', replica.grpc, ...argv]);
  // contexts.test.ts specifies the line that names the cluster, and e2e/builds.shared.test.ts the last line.
  return { code, out: said.out, err: said.err.replace(/^(?:cluster test \(.*\)|deployed in .*)\n/gm, '') };
}

function specOf(name: string): FunctionSpec {
  const record = replica.state.get(functionName(name));
  if (record === undefined) throw new Error(`there is no ${name}`);
  return mainRevision(record).spec;
}

const ONE = 'path: api.py\nmin: 1\nenv: { GREETING: hi }\n';
const TWO = 'name: api\npath: api.py\n---\nname: web\npath: web\ncommand: ./serve\n';

const IDLE =
  'api: it stops when idle, and so do its timers; --min 1 keeps it running, and --set ready=/PATH holds requests until it has loaded\n';

describe('the variables of a project', () => {
  const variablesOf = (name: string): string[] =>
    specOf(name).sandbox.env.map((variable) => `${variable.name}=${variable.value}`);

  it('are reported as added, changed or removed, compared with the revision that served', async () => {
    write('baton.yaml', ONE);
    await baton('deploy', '--env', 'PASSWORD=x');
    await baton('deploy', '--traffic', '0', '--env', 'OTHER=1');
    expect((await baton('deploy', '--env', 'GREETING=ho', '--env', 'NEW=1')).out).toContain(
      'revision 3 (added env.NEW; changed env.GREETING; removed env.PASSWORD), all traffic',
    );
  });

  it('are removed only after a question at a terminal, unless a flag unsets them', async () => {
    write('baton.yaml', ONE);
    await baton('deploy', '--env', 'A=1', '--env', 'B=2', '--env', 'C=3');
    const questions: string[] = [];
    const answers = ['', 'y'];
    ask = async (question) => answers[questions.push(question) - 1] ?? '';
    expect((await baton('deploy', '--env', 'C-')).err).toContain('api was not changed');
    expect(questions).toEqual(['api has variables that the file does not set: A, B; remove them? [y/N] ']);
    expect(variablesOf('api')).toContain('A=1');
    await baton('deploy', '--env', 'B=2');
    expect(variablesOf('api')).toEqual(['B=2', 'GREETING=hi']);
    await baton('deploy', '--yes');
    expect([variablesOf('api'), questions.length]).toEqual([['GREETING=hi'], 2]);
  });

  it('come from envFile, then env, then flags', async () => {
    write('baton.yaml', `${ONE}envFile: [one.env, deep/two.env]\n`);
    expect((await baton('deploy')).err).toContain('envFile: there is no file one.env');
    write('one.env', 'A=1\nB=1\nGREETING=1\n');
    write('deep/two.env', 'B=2\nC=2\n');
    process.chdir('deep');
    await baton('deploy', '--env', 'C=3');
    expect(variablesOf('api')).toEqual(['A=1', 'B=2', 'C=3', 'GREETING=hi']);
  });

  it('in --env-file go to all its functions', async () => {
    write('baton.yaml', TWO);
    write('web/serve', '#!/bin/sh\n');
    write('live.env', 'A=1\n');
    await baton('deploy', '--env-file', 'live.env');
    expect([variablesOf('api'), variablesOf('web')]).toEqual([['A=1'], ['A=1']]);
  });

  it('keep a placeholder as written, with a warning that hides the rest of the value', async () => {
    write('baton.yaml', 'path: api.py\nenv:\n  URL: db://secret@${DB_HOST:-x}/a\n  PRICE: $5\n');
    expect((await baton('deploy')).err).toBe(
      'api: warning: env.URL: ${DB_HOST} is not expanded; unless you mean this text, write the value itself\n',
    );
    expect(variablesOf('api')).toContain('URL=db://secret@${DB_HOST:-x}/a');
    expect((await baton('deploy', '--env', 'URL=db://a')).err).toBe(IDLE);
  });
});

describe('a project file', () => {
  it('is read without a path, and again changes nothing', async () => {
    write('baton.yaml', ONE);
    expect(await baton('deploy')).toEqual({
      code: 0,
      out: 'api, generation 1\n  revision 1, all traffic\n  http://dp/function/api/\n',
      err: '',
    });
    expect(specOf('api')).toMatchObject({ scaling: { min: 1 }, sandbox: { command: ['python3', 'api.py'] } });
    expect((await baton('deploy')).out).toContain('api, unchanged');
    expect((await baton('deploy', '.')).out, 'the directory that holds it').toContain('api, unchanged');
    expect((await baton('apply', '-f', 'baton.yaml')).out).toContain('api, unchanged');
  });

  it('is found from a directory below', async () => {
    write('baton.yml', ONE);
    write('deep/down/x.py', '');
    process.chdir('deep/down');
    expect(await baton('deploy')).toMatchObject({
      out: expect.stringContaining('api, generation 1'),
      err: 'using ../../baton.yml\n',
    });
  });

  it('deletes no function that it does not describe any more, and names it', async () => {
    write('baton.yaml', `name: old\n---\n${ONE}`);
    write('main.py', '');
    await baton('deploy');
    await baton('deploy', 'main.py', '--name', 'main', '--env', 'A=1');
    write('inner/baton.yaml', 'name: inner\n');
    write('inner/main.py', '');
    await baton('deploy', 'inner');
    write('baton.yaml', ONE);
    expect((await baton('deploy')).err.split('\n')).toEqual([
      'main was deployed from here, but is not in baton.yaml: baton delete main removes it',
      'old was deployed from here, but is not in baton.yaml: baton delete old removes it',
      '',
    ]);
    expect(specOf('old')).toBeDefined();
  });

  it('describes its own directory if it names no path', async () => {
    write('baton.yaml', 'max: 3\n');
    write('main.py', '');
    expect((await baton('deploy')).out).toContain('shop, generation 1');
    expect(specOf('shop')).toMatchObject({
      scaling: { max: 3 },
      sandbox: { command: ['python3', 'main.py'] },
    });
  });

  it('is overridden by flags, for this deployment: the next one has the settings of the file', async () => {
    write('baton.yaml', ONE);
    const flags = ['--name', 'other', '--env', 'GREETING=yo', '--min', '2', '--set', 'memory=1Gi'];
    const { out } = await baton('deploy', ...flags, '--', 'python3', '-u', 'api.py');
    expect(out).toContain('other, generation 1');
    expect(specOf('other')).toMatchObject({
      scaling: { min: 2 },
      sandbox: {
        env: [{ name: 'GREETING', value: 'yo' }],
        command: ['python3', '-u', 'api.py'],
        resources: { memoryMiB: 1_024 },
      },
    });
    await baton('deploy', '--name', 'other');
    expect(specOf('other')).toMatchObject({ scaling: { min: 1 }, sandbox: { resources: { memoryMiB: 64 } } });
  });

  it('may describe several functions; a name chooses one, and flags are for one only', async () => {
    write('baton.yaml', TWO);
    write('web/serve', '#!/bin/sh\n');
    expect((await baton('deploy', '--name', 'web', '--env', 'A=1')).out).toMatch(/^web, generation 1\n/);
    expect(replica.state.get(functionName('api'))).toBeUndefined();
    expect((await baton('deploy')).out).toMatch(/^api, generation 1\n[^]*^web, generation 2\n/m);
    expect(await baton('deploy', '--env', 'A=1')).toMatchObject({
      code: 2,
      err: 'baton: --name: missing: baton.yaml has several functions — choose one of api, web\n',
    });
    expect(await baton('deploy', '--name', 'wep')).toMatchObject({
      code: 2,
      err: 'baton: --name: no wep in baton.yaml — available: api, web\n',
    });
  });

  it('has no two functions of one name', async () => {
    write('baton.yaml', 'path: api.py\n---\nname: api\npath: api.py\nmin: 1\n');
    expect((await baton('deploy')).err).toBe(
      'baton: baton.yaml, document 2: name: api is defined twice — give each function a unique name\n',
    );
  });

  it('is missed in one line', async () => {
    expect(await baton('deploy')).toMatchObject({
      code: 2,
      err: 'baton: PATH: missing, and no baton.yaml was found in this or a parent directory — pass a module, a program or a directory\n',
    });
  });
});

it('a short key sets and restores the same setting as the long one', async () => {
  const set = (...keys: string[]): string[] => keys.flatMap((key) => ['--set', key]);
  await baton(
    'deploy',
    'api.py',
    ...set('timeout=1m', 'memory=1Gi', 'resources.cpu=250m', 'selector.gen=010'),
  );
  expect(specOf('api')).toMatchObject({
    routing: { timeoutMs: 60_000 },
    sandbox: { resources: { cpuMillis: 250, memoryMiB: 1_024 } },
    scaling: { selector: [{ name: 'gen', value: '010' }] },
  });
  await baton('deploy', 'api.py', '--timeout', '90s', ...set('memory-'));
  expect(specOf('api')).toMatchObject({
    routing: { timeoutMs: 90_000 },
    sandbox: { resources: { cpuMillis: 250, memoryMiB: 64 } },
  });
  await baton('deploy', 'api.py', '--timeout', '500', ...set('resources.cpu-'));
  expect(specOf('api')).toMatchObject({
    routing: { timeoutMs: 500 },
    sandbox: { resources: { cpuMillis: 50 } },
  });
});

describe('a .env beside a function', () => {
  const NOTE = 'api: variables in .env are not set: SECRET; --env-file .env sets them\n';

  it('is not mentioned to a program that gets and loads it', async () => {
    write('shop/.env', 'SECRET=s\n');
    write('shop/.batonignore', '!/.env');
    write('shop/server.js', '');
    const deployed = async (name: string, flag: string): Promise<string> => {
      write('baton.yaml', `name: ${name}\npath: shop\ncommand: [node, ${flag}, server.js]\n`);
      return (await baton('deploy')).err;
    };
    expect(await deployed('plain', '--no-warnings')).toContain('are not set');
    expect(await deployed('loading', '--env-file=.env')).toMatch(/loading: it stops when idle.*\n$/);
  });

  it('is not deployed, but told; --env-file takes it', async () => {
    write('.env', 'SECRET=s\n');
    expect((await baton('deploy', 'api.py')).err).toBe(IDLE + NOTE);
    expect(specOf('api').sandbox.env).toEqual([]);
    expect((await baton('deploy', 'api.py', '--env-file', '.env', '--env', 'B=1')).err).toBe('');
    expect(specOf('api').sandbox.env).toEqual([
      { name: 'B', value: '1' },
      { name: 'SECRET', value: 's' },
    ]);
    expect((await baton('deploy', 'api.py')).err, 'the function has it').toBe('');
  });
});

it.each([
  [['deploy', 'api.py', '—min', '1'], '--min: written with a typographic dash — write --min'],
  [['get', 'functions', '–o', 'json'], '-o: written with a typographic dash — write -o'],
  [['deploy', 'api.py', '--env', 'A=1', 'B=2'], '--env: missing before B=2 — write --env B=2'],
])('%j is refused, and not taken for a program to run', async (argv, message) => {
  expect(await baton(...argv)).toEqual({ code: 2, out: '', err: `baton: ${message}\n` });
});
