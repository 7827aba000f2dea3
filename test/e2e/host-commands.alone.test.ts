/** `baton host` in the foreground: init, join, remove and leave. */
import { existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { TestHosts, type Founded } from '../setup/hosts.ts';
import { assertTerminal, assertUnchangedBytes } from './attached.ts';
import { alarmsIn, baton } from './harness.ts';

interface Row {
  readonly address: string;
  readonly role: string;
  readonly state: string;
}

const hosts = new TestHosts();
const [first, replica, worker] = [hosts.add(), hosts.add(), hosts.add()];
let founded: Founded;

async function listed(): Promise<string[]> {
  const { rows } = await first.json<{ rows: Row[] }>('host', 'list');
  return rows.map(({ address, role, state }) => `${address} ${role} ${state}`);
}

beforeAll(async () => {
  founded = await first.init('--name', 'shop');
});
beforeEach(({ onTestFailed }) => onTestFailed(() => console.log(hosts.logs())));
afterAll(() => hosts.close());

it('init makes a cluster that serves functions, and root needs no login on its host', async () => {
  expect(founded).toMatchObject({
    cluster: 'shop',
    address: first.address,
    processes: ['n1', 'r1', 'dp1', 'w1'],
  });
  await first.json('deploy', 'examples/hello.ts');
  expect((await first.baton('invoke', 'hello', '?name=you')).stdout).toContain('you');
});

it('baton run works without jails and over TLS, with only the context that baton login saved', async () => {
  const { fingerprint, operatorToken } = founded;
  const login = await baton('login', first.address, '--fingerprint', fingerprint, '--token', operatorToken);
  expect(login.code, login.stderr).toBe(0);
  const run = ['run', 'hello', '--context', 'shop'];
  await Promise.all([assertUnchangedBytes(run), assertTerminal(run)]);
  const byPath = await baton(
    ...run,
    '--',
    'echo out >/dev/stdout && echo err >/dev/stderr && true </dev/stdin',
  );
  expect(byPath).toMatchObject({ code: 0, stdout: 'out\n', stderr: expect.stringContaining('err\n') });
});

it('init prints no alarming line, and its agent logs no warning', () => {
  expect(alarmsIn(first.output)).toEqual([]);
  expect(first.log('host')).toContain('agent is up');
  expect(first.log('host')).not.toContain('"level":"warn"');
});

it('no other user can read a key, a password or a token', () => {
  const files = [first.paths.config, first.paths.agent].flatMap((directory) =>
    readdirSync(directory, { recursive: true, encoding: 'utf8' }).map((name) => join(directory, name)),
  );
  expect(files).toContain(join(first.paths.config, 'tls/worker/tls.key'));
  const isOpen = (file: string): boolean => {
    const stat = statSync(file, { throwIfNoEntry: false });
    return stat?.isFile() === true && (stat.mode & 0o077) !== 0;
  };
  expect(files.filter(isOpen)).toEqual([]);
});

it('the last host does not leave without --force', async () => {
  const { code, stderr } = await first.baton('host', 'leave');
  expect(code).toBe(1);
  expect(stderr).toContain('deletes the cluster');
});

it('a token for another role is refused in one line, and leaves nothing behind', async () => {
  await expect(replica.join(first, founded.workerToken, '--replica')).rejects.toThrow('exited with 1');
  expect(replica.output).toMatch(/^baton: [^\n]*token[^\n]*\n$/);
  expect(existsSync(replica.dir)).toBe(false);
});

it('a replica and a worker join, and no process of the first host restarts', async () => {
  const before = first.pids();
  await Promise.all([
    replica.join(first, founded.replicaToken, '--replica'),
    worker.join(first, founded.workerToken),
  ]);
  expect((await listed()).sort()).toEqual([
    `${first.address} replica active`,
    `${replica.address} replica active`,
    `${worker.address} worker active`,
  ]);
  expect(Object.keys(worker.pids())).toEqual(['host', 'data-plane', 'worker']);
  expect(first.pids()).toEqual(before);
  expect(alarmsIn(replica.output + worker.output)).toEqual([]);
}, 180_000);

it('a repeated join changes nothing', async () => {
  const before = worker.pids();
  const again = await worker.json(
    'host',
    'join',
    first.address,
    '--token',
    founded.workerToken,
    ...worker.setupFlags,
  );
  expect(again).toMatchObject({ cluster: 'shop', address: worker.address });
  expect(worker.pids()).toEqual(before);
});

it('a removed host stops its processes, and leave deletes its files', async () => {
  await first.json('host', 'remove', worker.address);
  expect(await worker.exited).toBe(0);
  expect(worker.output).toContain('baton host leave');
  expect(worker.pids()).toEqual({});
  await worker.json('host', 'leave');
  expect(existsSync(worker.dir)).toBe(false);
}, 180_000);
