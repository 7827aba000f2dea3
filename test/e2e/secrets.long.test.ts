/**
 * Changes of a secret and a rotation of the key under load, with a killed leader; a restore; and each kind of
 * sandbox.
 */
import { randomBytes } from 'node:crypto';
import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { tryJails } from '../../src/sandbox/jail/checks/trial.ts';
import { SERVER, writeImage } from '../fixtures/container-image.ts';
import { missingForImages } from '../integration/images/registry.ts';
import { baton, TestCluster, until } from './harness.ts';
import { hashOf, REPORTER, reportOf, setSecret } from './secret-cluster.ts';

const CHANGES = 10;
const CALLERS = 8;
const hasJails = (await tryJails('crun')).every(({ error }) => error === undefined);

async function clusterWith(...flags: string[]): Promise<TestCluster> {
  const cluster = new TestCluster();
  onTestFinished(() => cluster.close(), 60_000);
  await cluster.up(...flags);
  writeFileSync(join(cluster.dir, 'api.mjs'), REPORTER);
  return cluster;
}

const SMALL = ['--replicas', '1', '--workers', '1', '--data-planes', '1'];

it(
  'fails no request and serves no old value over ten changes, a rotation and a failover; then restores',
  { timeout: 400_000 },
  async () => {
    const cluster = await clusterWith();
    const values = Array.from({ length: CHANGES + 1 }, () => randomBytes(16).toString('hex'));
    const hashes = values.map(hashOf);
    await setSecret(cluster, values[0] ?? '', 'api', 'PASSWORD');
    await cluster.json('deploy', join(cluster.dir, 'api.mjs'), '--min', '2');
    const oldKey = readFileSync(join(cluster.dir, 'secrets.key'), 'utf8');

    const load = { isRunning: true, returned: 0, requests: 0, wrong: [] as string[] };
    const callers = Array.from({ length: CALLERS }, async (_, caller) => {
      for (; load.isRunning; load.requests++) {
        const { returned } = load;
        const { hash } = await reportOf(cluster, 'api', 'PASSWORD', caller % 2).catch((error: Error) => ({
          hash: error.message,
        }));
        if (hashes.indexOf(hash) < returned) load.wrong.push(`after change ${returned}: ${hash}`);
      }
    });
    onTestFinished(() => void (load.isRunning = false));
    for (let change = 1; change <= CHANGES; change++) {
      const { leader } = await cluster.status();
      const setting = setSecret(cluster, values[change] ?? '', 'api', 'PASSWORD');
      if (change === 4) {
        await until(
          'the new value',
          async () => (await reportOf(cluster, 'api', 'PASSWORD')).hash === hashes[change],
          60_000,
        );
        cluster.kill(cluster.view.replicas.find(({ id }) => id === leader)?.pid ?? 0);
      }
      expect(await setting).toMatchObject({
        code: 0,
        stdout: expect.stringContaining(`version ${change + 1}`),
      });
      load.returned = change;
      // The killed replica is still down.
      if (change === 6) await cluster.json('secret', 'rotate-key');
      if (change === 8) await cluster.up();
    }
    const { requests } = load;
    await until('requests after the last change', () => load.requests > requests + 100);
    load.isRunning = false;
    await Promise.all(callers);
    expect(load.wrong).toEqual([]);
    console.log(`${load.requests} requests`);

    const file = join(cluster.dir, 'baton.backup');
    const { secretsKeys } = await cluster.json<{ secretsKeys: string[] }>('backup', file);
    await cluster.baton('down');
    const fresh = await clusterWith(...SMALL);
    appendFileSync(join(fresh.dir, 'secrets.key'), oldKey);
    const { commitIndex } = await fresh.status();
    expect(await fresh.baton('restore', file)).toMatchObject({
      code: 1,
      stderr: expect.stringContaining(`need key ${secretsKeys[0]}`),
    });
    expect((await fresh.status()).commitIndex).toBe(commitIndex);
    expect((await fresh.baton('restore', file, '--without-secrets')).stderr).toContain(
      'api: secrets not restored: PASSWORD',
    );
    expect((await reportOf(fresh, 'api', 'PASSWORD')).hash).toBe('unset');

    const ownKeys = readFileSync(join(fresh.dir, 'secrets.key'));
    appendFileSync(join(fresh.dir, 'secrets.key'), readFileSync(join(cluster.dir, 'secrets.key')));
    expect(await fresh.json('restore', file)).toMatchObject({ secrets: 1 });
    expect(await fresh.baton('restore', file)).toMatchObject({ code: 0 });
    expect((await reportOf(fresh, 'api', 'PASSWORD')).hash).toBe(hashes.at(-1));
    // The new cluster needs only its own key from now on.
    writeFileSync(join(fresh.dir, 'secrets.key'), ownKeys);
    await fresh.baton('down');
    await fresh.up();
    expect((await reportOf(fresh, 'api', 'PASSWORD')).hash).toBe(hashes.at(-1));
  },
);

const PROGRAM = `const { readFileSync } = require('node:fs');
require('node:http').createServer((_request, response) => {
  response.end(process.env.PASSWORD + readFileSync(process.env.KEY_FILE, 'hex'));
}).listen(process.env.PORT, process.env.HOST);`;

describe.each(hasJails ? ['none', 'jail'] : ['none'])('with isolation %s', (isolation) => {
  it('modules, programs and images get variables and files', { timeout: 200_000 }, async () => {
    const cluster = await clusterWith(...SMALL, '--isolation', isolation);
    const [text, binary] = ['two\nlines ', Buffer.from([0, 255, 10])];
    const hasImages = isolation === 'jail' && missingForImages() === '';
    for (const name of ['api', 'program', 'image']) {
      await setSecret(cluster, text, name, 'PASSWORD');
      await setSecret(cluster, binary, name, 'KEY_FILE', '--as-file');
    }
    await cluster.json('deploy', join(cluster.dir, 'api.mjs'));
    expect((await reportOf(cluster, 'api', 'PASSWORD')).hash).toBe(hashOf(text));
    const { hash, path = '' } = await reportOf(cluster, 'api', 'KEY_FILE');
    expect([hash, existsSync(path)]).toEqual([hashOf(binary), isolation === 'none']);

    mkdirSync(join(cluster.dir, 'program'));
    writeFileSync(join(cluster.dir, 'program', 'serve.cjs'), PROGRAM);
    await baton('--dir', cluster.dir, 'deploy', join(cluster.dir, 'program'), '--', 'node', 'serve.cjs');

    if (hasImages) {
      const script = SERVER.replace("'/srv/says'", '$ENV{KEY_FILE}').replace(
        '<$file>',
        '$ENV{PASSWORD} . unpack("H*", <$file>)',
      );
      await writeImage(join(cluster.dir, 'oci'), { config: { User: 'web', Cmd: ['-e', script] } });
      await cluster.json('deploy', '--image', `oci:${join(cluster.dir, 'oci')}`, '--name', 'image');
    }
    for (const name of hasImages ? ['program', 'image'] : ['program'])
      expect((await cluster.baton('invoke', name)).stdout).toBe(`${text}00ff0a`);

    // The files do not outlast a worker that is killed.
    cluster.kill(cluster.view.workers[0]?.pid ?? 0);
    await until('the removal of the file', () => !existsSync(path));
  });
});
