/** What commands make of a function that is there: over gRPC, with the state machine behind it. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { run } from '../../../src/cli/program.ts';
import { mainRevision, type FunctionRecord } from '../../../src/core/model/function.ts';
import { functionName } from '../../../src/lib/ids.ts';
import { startReplica, type TestReplica } from '../api/replica.ts';

let replica: TestReplica;
let folder: string;
let questions: string[];
/** Undefined: nobody is there to answer. */
let answer: string | undefined;

beforeEach(async () => {
  replica = await startReplica();
  folder = realpathSync(mkdtempSync(join(tmpdir(), 'baton-revisions-')));
  questions = [];
  answer = undefined;
  write('first', 'print(1)');
});
afterEach(async () => {
  rmSync(folder, { recursive: true });
  await replica.close();
});

function write(directory: string, text: string): void {
  mkdirSync(join(folder, directory), { recursive: true });
  writeFileSync(join(folder, directory, 'hello.py'), text);
}

async function baton(...argv: string[]): Promise<{ code: number; out: string; err: string }> {
  const said = { out: '', err: '' };
  const ask = (question: string): Promise<string> => {
    questions.push(question);
    return Promise.resolve(answer ?? '');
  };
  const terminal = {
    out: (text: string | Uint8Array) => void (said.out += Buffer.from(text as string).toString()),
    err: (text: string) => void (said.err += text),
    ask: answer === undefined ? undefined : ask,
  };
  const options = { terminal, version: '0', self: [], addProcessCommands: () => undefined };
  const code = await run(options, [...argv, '--server', replica.grpc]);
  // contexts.test.ts specifies the line that names the cluster, and e2e/builds.shared.test.ts the last line.
  return { code, out: said.out, err: said.err.replace(/^(?:cluster test \(.*\)|deployed in .*)\n/gm, '') };
}

const deploy = (...flags: string[]): ReturnType<typeof baton> =>
  baton('deploy', join(folder, 'first', 'hello.py'), ...flags);

function hello(): FunctionRecord {
  const record = replica.state.get(functionName('hello'));
  if (record === undefined) throw new Error('there is no hello');
  return record;
}

describe('the author of a revision', () => {
  const git = (...args: string[]): string =>
    execFileSync(
      'git',
      ['-c', 'user.name=a', '-c', 'user.email=a@example.com', '-c', 'commit.gpgsign=false', ...args],
      { cwd: folder, encoding: 'utf8', stdio: 'pipe' },
    );

  it('has the commit and its subject, and notes changes that are not committed', async () => {
    await deploy();
    git('init');
    git('add', '.');
    git('commit', '-m', 'Greet \u001b[31mloudly');
    const commit = git('rev-parse', 'HEAD').trim();
    await deploy('--env', 'A=1');
    write('first', 'print(2)');
    await deploy();
    expect(hello().revisions.map(({ author }) => author)).toEqual([
      { token: 'root', commit: '', dirty: false, message: '' },
      { token: 'root', commit, dirty: false, message: 'Greet \u001b[31mloudly' },
      { token: 'root', commit, dirty: true, message: 'Greet \u001b[31mloudly' },
    ]);
    const { out } = await baton('revisions', 'hello');
    expect(out).toContain(`root  ${commit.slice(0, 7)}+dirty  Greet \\x1b[31mloudly`);
  });

  it('refuses a message that is too long', async () => {
    expect((await deploy('-m', 'a'.repeat(201))).err).toContain('--message: longer than 200 characters');
  });
});

describe('a second deployment', () => {
  it('keeps the settings of the first, and changes what flags say', async () => {
    const first = [
      '--env',
      'A=1',
      '--env',
      'B=2',
      '--min',
      '1',
      '--concurrency',
      '5',
      '--set',
      'selector.disk=ssd',
    ];
    expect(await deploy(...first)).toEqual({
      code: 0,
      out: 'hello, generation 1\n  revision 1, all traffic\n  http://dp/function/hello/\n',
      err: '',
    });
    expect((await deploy()).out).toContain('hello, unchanged\n  generation 1, revision 1, all traffic\n');
    const { out } = await deploy(
      '--env',
      'A-',
      '--env',
      'C=3',
      '--set',
      'selector.disk-',
      '--concurrency',
      '8',
    );
    expect(out).toContain('hello, generation 2\n  revision 2 (');
    expect(mainRevision(hello()).spec).toMatchObject({
      sandbox: {
        env: [
          { name: 'B', value: '2' },
          { name: 'C', value: '3' },
        ],
      },
      scaling: { min: 1, selector: [], target: 8 },
      routing: { concurrency: 8 },
    });
    await deploy('--target', '3', '--set', 'min-');
    await deploy('--concurrency', '9');
    expect(mainRevision(hello()).spec.scaling, 'a target that was set stays').toMatchObject({
      target: 3,
      min: 0,
    });
  });

  it('starts again from what is there when somebody else was faster', async () => {
    await deploy('--env', 'A=1');
    replica.interfere = () => {
      const { index, functions } = replica.state.snapshot();
      const [record] = functions;
      expect(record?.generation).toBe(1);
      replica.state.apply(index + 1, {
        kind: 'route-function',
        name: functionName('hello'),
        requestId: { base: index, nonce: 'other' },
        ifGeneration: undefined,
        routes: 'keep',
        tags: [{ name: 'mine', number: 1 }],
      });
    };
    expect((await deploy('--env', 'B=2')).out).toContain(
      'hello, generation 3\n  revision 2 (added env.B), all traffic\n',
    );
    const refused = await deploy('--env', 'C=3', '--if-generation', '2');
    expect([refused.code, refused.err]).toEqual([1, 'baton: it is at generation 3\n']);
  });

  it.each([
    [['--env', 'A'], '--env: "A" is neither KEY=VALUE nor KEY-'],
    [['--set', 'selector=ssd'], '--set: selector has nested keys'],
    [['--set', 'traffic=1'], '--set: traffic cannot be set here — use --traffic'],
    [['--traffic', '101'], '--traffic: "101" is not a percentage'],
  ])('is refused with %j', async (flags, message) => {
    const { code, err } = await deploy(...flags);
    expect([code, err]).toEqual([2, expect.stringContaining(message)]);
  });

  it('does not know a key that there is none of, to set or to unset', async () => {
    for (const text of ['speed=9', 'speed-'])
      expect((await deploy('--set', text)).err).toMatch(/^baton: speed: no such key/);
  });
});

describe('a function of that name from another folder', () => {
  const other = (...flags: string[]): ReturnType<typeof baton> =>
    baton('deploy', join(folder, 'second', 'hello.py'), ...flags);
  const was = (): string => `hello was deployed from ${hostname()}:${join(folder, 'first', 'hello.py')}`;

  it('is replaced after a question only, or with --yes', async () => {
    await deploy();
    write('second', 'print(1)');
    answer = '';
    expect((await other()).out, 'the same content is no question').toContain('unchanged');
    expect(questions).toEqual([]);
    write('second', 'print(2)');
    expect(await other()).toMatchObject({
      code: 1,
      err: expect.stringContaining('hello was not changed') as string,
    });
    expect(questions).toEqual([`${was()}; replace it? [y/N] `]);
    expect(hello().generation).toBe(1);
    answer = 'y';
    expect(await other()).toMatchObject({ code: 0 });
    answer = '';
    expect(await deploy('--yes')).toMatchObject({ code: 0 });
    expect(questions).toHaveLength(2);
  });

  it('is replaced with a warning where nobody can answer, by apply too', async () => {
    await deploy();
    write('second', 'print(2)');
    expect(await other()).toMatchObject({ code: 0, err: `warning: ${was()} and is being replaced\n` });
    writeFileSync(join(folder, 'all.yaml'), 'name: hello\npath: first/hello.py\n');
    const { code, err } = await baton('apply', '-f', join(folder, 'all.yaml'));
    expect([code, err]).toEqual([0, expect.stringContaining(join('second', 'hello.py'))]);
  });
});

it('apply says everything, tries a version before it counts, and knows traffic and tag', async () => {
  await deploy('--env', 'A=1');
  const file = join(folder, 'all.yaml');
  writeFileSync(file, 'name: hello\npath: first/hello.py\ntraffic: 20\ntag: next\n');
  expect((await baton('apply', '-f', file)).out).toBe(
    'hello, generation 2\n  revision 2 (removed env.A), traffic 1=80 2=20\n',
  );
  expect((await baton('apply', '-f', file)).out).toContain('hello, unchanged\n  generation 2, revision 2');
  expect((await baton('apply', '-f', file, '--no-trial')).err).toBe('registered without trial starts\n');
  expect(replica.trials).toEqual([true, true, true, false]);
});

describe('traffic', () => {
  beforeEach(async () => {
    await deploy();
    await deploy('--env', 'A=1');
    await deploy('--env', 'A=2', '--traffic', '0', '--tag', 'next');
  });

  it('is shown with what each version changed', async () => {
    const { out } = await baton('revisions', 'hello');
    expect(out.split('\n').map((line) => line.split(/\s{2,}/))).toEqual([
      ['REVISION', 'AGE', 'TRAFFIC', 'TAGS', 'SANDBOXES', 'REQUESTS', 'ERRORS', 'P99', 'CHANGED', 'BY'],
      ['1', expect.stringMatching(/^\ds$/), '0%', '-', '1/1', '0', '-', '-', '-', 'root'],
      ['2', expect.any(String), '100%', '-', '1/1', '0', '-', '-', 'env.A', 'root'],
      ['3', expect.any(String), '0%', 'next', '1/1', '0', '-', '-', 'env.A', 'root'],
      [''],
    ]);
    expect(JSON.parse((await baton('revisions', 'hello', '--json')).out)).toMatchObject([
      { number: 1 },
      { number: 2, traffic: 100 },
      { number: 3, tags: ['next'] },
    ]);
  });

  it('is split by numbers, tags and latest, and given back', async () => {
    expect((await baton('traffic', 'hello', '2=90', 'next=10')).out).toBe(
      'hello, generation 4\n  traffic 2=90 3=10, tags next=3\n',
    );
    expect((await baton('get', 'functions')).out).toMatch(/^hello +4 +2=90 3=10 /m);
    expect((await baton('traffic', 'hello', 'latest=100', '--untag', 'next', '--tag', 'old=1')).out).toBe(
      'hello, generation 5\n  traffic 3=100, tags old=1\n',
    );
    expect((await baton('rollback', 'hello')).out).toContain('generation 6\n  traffic 2=100');
    expect((await baton('rollback', 'hello', '--to', '2')).out).toContain(
      'hello, unchanged\n  generation 6, traffic 2=100',
    );
  });

  it.each([
    [2, ['3'], 'SHARE: "3" is not REVISION=PERCENT — write 3=90 4=10'],
    [2, ['2=90', '3=5'], 'SHARE: 2=90 3=5 is 95% in total — the percentages must add up to 100'],
    [2, ['3=50', 'next=50'], 'SHARE: revision 3 is listed twice'],
    [2, [], 'SHARE: nothing to change'],
    [1, ['7=100'], 'hello has no revision 7 — available: 1, 2, 3, next'],
    [1, ['constructor=100'], 'hello has no tag "constructor"'],
    [1, ['--untag', 'old'], 'hello has no tag "old"'],
    [1, ['--tag', '7=3'], 'tags: "7" is not a valid tag'],
  ])('is refused with code %i and one line: %j', async (code, words, message) => {
    const ran = await baton('traffic', 'hello', ...words);
    expect([ran.code, ran.err]).toEqual([code, expect.stringContaining(`baton: ${message}`)]);
    expect(ran.err.trimEnd()).not.toContain('\n');
  });
});

it('a first version has all the traffic, and says so to who asked for less; a tag has an address', async () => {
  const { out, err } = await deploy('--traffic', '10', '--tag', 'next');
  expect(out).toMatch(/http:\/\/dp\/function\/hello\/\n {2}http:\/\/dp\/function\/hello--next\n$/);
  expect(err).toMatch(
    /^hello: this revision gets all traffic, because it is the only one\nhello: it stops when idle.*\n$/,
  );
});
