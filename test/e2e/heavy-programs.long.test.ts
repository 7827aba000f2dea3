/**
 * Large programs work after at most one printed hint, and are deployed again under load. Needs jails, and the
 * registries of npm and Maven.
 */
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { isOnPath } from '../../src/os/machine.ts';
import { examineHost } from '../../src/sandbox/jail/checks/host.ts';
import { LARGE_HEAPS, PDF, PROCESS_POOL, SPRING_BOOT, VIDEO } from '../fixtures/heavy-programs.ts';
import { Folder } from '../unit/cli/folder.ts';
import { baton, callInLoops, http, TestCluster, until, type Answer, type Ran } from './harness.ts';

const WAIT_MS = 120_000;
const { canIsolate } = await examineHost({ runtime: 'crun' });

let cluster: TestCluster;
let folder: Folder;
let url = '';

const deploy = (...flags: string[]): Promise<Ran> =>
  baton('deploy', '--dir', cluster.dir, folder.path, '--name', 'app', '--set', 'egress=none', ...flags);
const call = (body: Buffer | string = ''): Promise<Answer> =>
  http(url, { method: 'POST', body, timeoutMs: WAIT_MS });

async function deployed(...flags: string[]): Promise<string> {
  const { code, stderr } = await deploy(...flags);
  expect(code, stderr).toBe(0);
  return stderr;
}

/** The words of the hint, as a shell splits them. */
function flagsIn(output: string, hint: RegExp): string[] {
  expect(output).toMatch(hint);
  const words = hint.exec(output)?.[0].match(/'[^']*'|\S+/g) ?? [];
  return words.map((word) => word.replaceAll("'", ''));
}

/** @returns the distinct responses before, during and after a deployment */
async function redeployed(callers: number, body?: Buffer): Promise<string[]> {
  const { load, responses } = callInLoops(callers, 50, () => call(body));
  try {
    await until('the first response', () => responses.length > 0, WAIT_MS);
    await deployed('--env', 'VERSION=2');
    const count = responses.length + 2 * callers;
    await until('responses of the new revision', () => responses.length >= count, WAIT_MS);
  } finally {
    await load.stop();
  }
  return [...new Set(responses)];
}

describe.runIf(canIsolate)('in a jail', { timeout: 600_000 }, () => {
  beforeAll(async () => {
    vi.stubEnv('BATON_TEST_REGISTRIES', '1');
    vi.stubEnv('PUPPETEER_SKIP_DOWNLOAD', '1');
    cluster = new TestCluster();
    const { dataPlanes } = await cluster.up('--replicas', '1', '--data-planes', '1', '--workers', '1');
    url = `${dataPlanes[0]?.url}/function/app`;
  }, WAIT_MS);
  beforeEach(() => void (folder = new Folder()));
  afterEach(() => cluster.run('delete', 'app').finally(() => folder.remove()));
  afterAll(() => cluster.close().finally(() => vi.unstubAllEnvs()), WAIT_MS);

  it
    .runIf(isOnPath('javac'))
    .each(['node app.cjs', 'java App.java 1', 'java App.java 1024', 'java App.java 614400'])(
    'one sandbox of %s keeps 600 MiB without a setting',
    async (command) => {
      folder.write(LARGE_HEAPS);
      await deployed('--', ...command.split(' '));
      const { body } = await call();
      for (let i = 0; i < 40; i++) expect(await call()).toMatchObject({ status: 200, body });
    },
  );

  it.runIf(isOnPath('mvn'))('Spring Boot runs with the printed command', async () => {
    folder.write(SPRING_BOOT);
    await deployed(...flagsIn((await deploy()).stderr, /--build-command .*'(?=; the workers need Java)/));
    expect(await redeployed(4)).toEqual(['200 rows 20000']);
  });

  it.runIf(isOnPath('chromium'))('Puppeteer renders a PDF with the printed variable', async () => {
    folder.write(PDF);
    expect(await deployed(...flagsIn(await deployed(), /--env PUPPETEER[^,]+/))).not.toContain('warning');
    expect(await redeployed(2)).toEqual(['200 %PDF']);
  });

  it.runIf(isOnPath('ffmpeg'))('ffmpeg converts 500 MB with the printed scratch space', async () => {
    const upload = Buffer.alloc(500e6);
    folder.write(VIDEO);
    await deployed();
    expect((await call(upload)).status).toBe(500);
    const hint = await until(
      'the hint',
      async () => /baton: .*/.exec((await cluster.run('logs', 'app')).stdout)?.[0],
    );
    await deployed(...flagsIn(hint, /--scratch [^,]+/));
    expect(await redeployed(1, upload)).toEqual(['200 500 MB']);
  });

  it('multiprocessing needs no setting', async () => {
    folder.write(PROCESS_POOL);
    await deployed();
    expect(await redeployed(4)).toEqual(['200 34']);
  });
});
