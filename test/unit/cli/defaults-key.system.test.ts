/**
 * The key `defaults` is accepted with any value, and has no effect: over gRPC, with the state machine behind
 * it.
 */
import { mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { ApiClient, writtenToWire } from '../../../src/api/client/client.ts';
import { run } from '../../../src/cli/program.ts';
import { DEFAULTS_NOTICE } from '../../../src/cli/deploy/project/functions-file.ts';
import { mainRevision, type Revision } from '../../../src/core/model/function.ts';
import { DevPlan } from '../../../src/dev/dev-plan.ts';
import { functionName } from '../../../src/lib/ids.ts';
import { startCompletingReplica, type TestReplica } from '../api/replica.ts';

const DOCUMENT = { name: 'api', runtime: 'program', command: ['./serve'], artifact: 'a'.repeat(64) };
let replica: TestReplica;
let folder: string;

beforeEach(async () => {
  replica = await startCompletingReplica();
  folder = realpathSync(mkdtempSync(join(tmpdir(), 'baton-defaults-')));
  write('api.py', '');
});
afterEach(async () => {
  rmSync(folder, { recursive: true });
  await replica.close();
});

function write(name: string, text: string): string {
  writeFileSync(join(folder, name), text);
  return join(folder, name);
}

async function baton(...argv: string[]): Promise<{ code: number; out: string; err: string }> {
  const printed = { out: '', err: '' };
  const terminal = {
    out: (text: unknown) => void (printed.out += String(text)),
    err: (text: string) => void (printed.err += text),
    ask: undefined,
  };
  const options = { terminal, version: '0', self: [], addProcessCommands: () => undefined };
  return { code: await run(options, ['--server', replica.grpc, ...argv]), ...printed };
}

function revision(): Revision {
  const record = replica.state.get(functionName('api'));
  if (record === undefined) throw new Error('there is no function');
  return mainRevision(record);
}

const noticesIn = (text: string): number =>
  text.split('\n').filter((line) => line === DEFAULTS_NOTICE).length;

it.each(['0.5', 'latest', '7', '', '{ any: [thing] }', 'x'.repeat(100)])(
  'a project file may have the value %j',
  async (value) => {
    const file = write('baton.yaml', `name: api\npath: api.py\ndefaults: ${value}\n`);
    const { code, err } = await baton('deploy', file);
    expect([code, noticesIn(err), revision().spec.sandbox.defaults], err).toEqual([0, 1, undefined]);
  },
);

it.each([['deploy'], ['deploy', '--plan'], ['deploy', '--plan', '--preview', 'pr-1'], ['apply', '-f']])(
  '%s %s %s reports the key once for several functions, beside its JSON',
  async (...command) => {
    const documents = ['api', 'web'].map((name) => `name: ${name}\npath: api.py\ndefaults: 0.8\n`);
    const { code, out, err } = await baton(
      '--json',
      ...command,
      write('baton.yaml', documents.join('---\n')),
    );
    expect([code, noticesIn(err)], err).toEqual([0, 1]);
    expect(JSON.parse(out)).toBeTruthy();
  },
);

it('baton dev reports the key', async () => {
  const path = write('baton.yaml', 'path: api.py\ndefaults: 0.8\n');
  const plan = new DevPlan(new Command().argument('<path>').parse([path], { from: 'user' }), {});
  expect((await plan.read()).notes).toContain(DEFAULTS_NOTICE);
});

it('--set accepts any value, and the flag --defaults fails before anything changes', async () => {
  const path = join(folder, 'api.py');
  expect((await baton('deploy', path, '--defaults', 'latest')).err).toContain('--defaults');
  expect(replica.state.records()).toEqual([]);
  const { code, err } = await baton('deploy', path, '--set', 'defaults=anything at all, and long');
  expect([code, noticesIn(err), revision().spec.sandbox.defaults]).toEqual([0, 0, undefined]);
});

it('the API accepts any value', async () => {
  const response = await fetch(`${replica.http}/v1/functions/api`, {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ ...DOCUMENT, defaults: [0.5] }),
  });
  expect(response.status, await response.text()).toBe(200);
  const client = new ApiClient({ servers: [replica.grpc], token: undefined, timeoutMs: 5_000 });
  onTestFinished(() => client.close());
  const message = { ...writtenToWire(DOCUMENT), defaults: 'x'.repeat(100) };
  expect(await client.mutate('putFunction', { function: message, trial: false })).toMatchObject({
    unchanged: true,
  });
});

it.each(['0.11', '0.6', undefined])(
  'a function with the stored value %s is unchanged by its deployment and by its export, and later revisions inherit the value',
  async (defaults) => {
    const path = join(folder, 'api.py');
    await baton('deploy', path);
    const { spec, origin } = revision();
    const { state } = replica;
    state.apply(state.appliedIndex + 1, {
      kind: 'put-function',
      requestId: { base: state.appliedIndex, nonce: 'stored' },
      name: functionName('api'),
      spec: { ...spec, sandbox: { ...spec.sandbox, defaults } },
      ifGeneration: undefined,
      origin,
      percent: 100,
      tag: '',
      deployment: { epoch: 0, createdMs: 1, keep: 10 },
    });
    const stored = revision();
    expect(stored.spec.sandbox.defaults).toBe(defaults);

    expect((await baton('deploy', path)).out).toContain('api, unchanged');
    const [listed] = JSON.parse((await baton('get', 'functions', '--json')).out) as {
      spec: { defaults?: string };
    }[];
    expect(listed?.spec.defaults).toBe(defaults);
    const exported = write('exported.yaml', JSON.stringify(listed?.spec));
    expect((await baton('apply', '-f', exported)).out).toContain('api, unchanged');
    expect(revision()).toEqual(stored);

    await baton('deploy', path, '--set', 'max=7');
    expect(revision().number).toBe(stored.number + 1);
    expect(revision().spec.sandbox.defaults).toBe(defaults);
  },
);
