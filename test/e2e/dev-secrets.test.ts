/** `baton dev` takes listed secrets from `.env`. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { DevProcess } from './dev-process.ts';
import { http, until } from './harness.ts';

const PROJECT = `functions:
  - { name: api, path: show.mjs, secrets: [A] }
  - { name: worker, path: show.mjs, secrets: [B], envFile: .env }
`;

it('gives each function its own secrets and the plain variables, and follows .env', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'baton-dev-secrets-'));
  const write = (name: string, text: string): void => writeFileSync(join(dir, name), text);
  write('baton.yaml', PROJECT);
  write(
    'show.mjs',
    'export default { fetch: (_request, { A, B, PLAIN }) => new Response([A, B, PLAIN].join()) };',
  );
  write('.env', 'A=a\nB=b\nPLAIN=plain\n');
  const dev = new DevProcess([], { cwd: dir });
  onTestFinished(() => dev.stop().finally(() => rmSync(dir, { recursive: true })));
  const [api = '', worker = ''] = await dev.urls(2);
  expect([(await http(api)).body, (await http(worker)).body]).toEqual(['a,,plain', ',b,plain']);

  write('.env', 'A=new\nPLAIN=plain\n');
  await until('the new value', async () => (await http(api)).body === 'new,,plain');
  expect(await dev.line('baton: worker requires')).toContain('add B=VALUE to .env.local');
});
