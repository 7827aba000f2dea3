/** `baton generate`. files.test.ts specifies the files themselves. */
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { makeFiles } from '../../setup/generated-files.ts';
import { run } from '../../../src/cli/program.ts';
import { readKeyFile } from '../../../src/config/key-file.ts';

const root = mkdtempSync(join(tmpdir(), 'baton-generate-'));
afterAll(() => rmSync(root, { recursive: true }));

async function generate(...argv: string[]): Promise<{ code: number; out: string; err: string }> {
  const printed = { out: '', err: '' };
  const terminal = {
    out: (text: unknown) => void (printed.out += String(text)),
    err: (text: string) => void (printed.err += text),
    ask: undefined,
  };
  const code = await run({ terminal, version: '0', self: [], addProcessCommands: () => undefined }, [
    'generate',
    ...argv,
  ]);
  return { code, ...printed };
}

it.each([
  ['compose', '--workers', '3', '--data-planes', '1', '--no-tls', '--isolation', 'jail'],
  ['kubernetes', '--no-tls', '--isolation', 'none'],
  ['hosts', 'a', 'b', 'c', 'd', 'e', '--replicas', '5', '--no-tls'],
])('%s lists its files as JSON', async (...argv) => {
  const directory = join(root, argv[0]);
  const expected = await makeFiles([...argv, '--out', `${directory}-expected`]);
  const { code, out } = await generate(...argv, '--out', directory, '--json');
  expect([code, JSON.parse(out)]).toEqual([0, { ...expected, directory }]);
});

it('kubernetes says whether the credentials are new, and which bounds apply', async () => {
  const notes = async (...flags: readonly string[]): Promise<string[]> =>
    (await generate('kubernetes', '--no-tls', '--out', join(root, 'twice'), ...flags)).out
      .split('\n')
      .slice(1, -1);
  const bounds = 'bounds for kubectl scale: workers 5, data planes 16';
  expect(await notes('--workers', '5', '--isolation', 'jail')).toEqual([
    expect.stringContaining('of a new cluster'),
    bounds,
  ]);
  expect(await notes('--workers', '3')).toEqual(['updated, with the same credentials', bounds]);
});

it('renews certificates, issues a client certificate and adds a key', async () => {
  const out = join(root, 'tls');
  const read = (name: string): string => readFileSync(join(out, name), 'utf8');
  await generate('compose', '--cluster', 'mine', '--isolation', 'jail', '--out', out);
  expect(JSON.parse(read('w1.json'))).toMatchObject({ cluster: 'mine', isolation: 'jail' });
  expect((await generate('client', 'ci', '--out', out)).out).toBe(`${out}: clients/ci\n`);
  const before = read('clients/ci/tls.crt');
  await generate('renew', '--out', out);
  expect(read('clients/ci/tls.crt')).not.toBe(before);
  await generate('key', '--new', '--out', out);
  expect(readKeyFile(join(out, 'keys/secrets.key'))).toHaveLength(2);
});

it.each([
  [['compose', '--workers', '0'], /^baton: --workers: invalid value — use a number from 1 to 256\n$/],
  [['compose'], /--isolation: missing.* — add --isolation jail/],
  [['kubernetes', '--one-node'], /--isolation: missing.* — add --isolation jail/],
  [['compose', '--replicas', '5'], /unknown option '--replicas'/],
  [['hosts', 'a', 'b'], /HOST: invalid value — give 3 to 256 different hosts/],
  [['swarm'], /unknown command 'swarm'/],
])('%j is wrong usage, and writes nothing', async (argv, message) => {
  const out = join(root, 'nothing');
  expect(await generate(...argv, '--out', out)).toMatchObject({
    code: 2,
    err: expect.stringMatching(message),
  });
  expect(existsSync(out)).toBe(false);
});

it('parallel commands on one directory all take effect', async () => {
  const out = join(root, 'parallel');
  await makeFiles(['hosts', 'a', 'b', 'c', '--out', out]);
  const names = ['ann', 'bob', 'eve'];
  await Promise.all(names.map((name) => makeFiles(['client', name, '--out', out])));
  const { files } = await makeFiles(['renew', '--out', out]);
  expect(files).toEqual(expect.arrayContaining(names.map((name) => `clients/${name}`)));
});
