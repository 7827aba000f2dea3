/** Revisions share their packages through hard links, which their jails do not show. */
import { spawnSync } from 'node:child_process';
import { readdirSync, realpathSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { FileArtifactStore } from '../../../src/adapters/artifact-file/artifact-file.ts';
import { sandboxId } from '../../../src/lib/ids.ts';
import { ArtifactCache } from '../../../src/sandbox/artifacts/artifact-cache.ts';
import { syncAndMark } from '../../../src/sandbox/artifacts/synced-mark.ts';
import { examineHost } from '../../../src/sandbox/jail/host.ts';
import { JAIL_USERS } from '../../../src/sandbox/jail/jail-users.ts';
import { maskOf, masksBeside } from '../../../src/sandbox/linked-files.ts';
import { freeRange } from '../../fixtures/free-range.ts';
import { OBEDIENT } from '../../jails/attempts.ts';
import { Folder } from '../../unit/cli/folder.ts';
import { digestOf, Replicas } from '../../unit/sandbox/archives.ts';
import { startRequest } from '../../unit/sandbox/fixtures.ts';
import { call, makeBench } from '../drivers/harness.ts';

const FILE = 'node_modules/geo/tool';
const { canIsolate } = await examineHost({ runtime: 'crun' });
const runtimes = ['crun', 'runsc'].filter((name) => spawnSync(name, ['--version']).status === 0);

function worker(directory: string) {
  const replicas = new Replicas();
  const packages = replicas.add({
    path: FILE,
    content: 'echo shipped\n',
    mode: 0o755,
    mtime: new Date(5_000),
  });
  const archives = new FileArtifactStore(join(directory, 'archives'));
  const options = { isReadOnly: true, owner: JAIL_USERS.first };
  const cache = new ArtifactCache(join(directory, 'unpacked'), archives, replicas, options);
  const unpack = (revision: string): Promise<string> => {
    const parts = [packages, replicas.add({ path: 'main.mjs', content: `${OBEDIENT}// ${revision}` })];
    return cache.ensure(digestOf(revision), ['r1'], { bytes: 0, parts, onProgress: () => undefined });
  };
  return { cache, unpack };
}

test.runIf(canIsolate).each(runtimes)(
  'with %s, a deployment changes no file of another revision',
  async (runtime) => {
    const bench = await makeBench({ stemCells: 0, ports: await freeRange(10), jail: { runtime } });
    onTestFinished(() => bench.remove());
    await bench.driver.prepare();
    const { unpack } = worker(bench.directory);
    const shellOf = async (revision: string) => {
      const id = sandboxId(`s${process.pid}-${revision}`);
      const { address } = await bench.driver.start(startRequest(id, {}, await unpack(revision)));
      return async (line: string): Promise<string> =>
        (await call(address, { method: 'POST' }, JSON.stringify({ code: `return sh("(${line})")` }))).body;
    };
    // Debian's gVisor rejects the statx(2) of stat(1).
    const look = `find ${FILE} -printf '%n %m %s %Ts %C@ ' && ${FILE}`;
    const first = await shellOf('1');
    const before = await first(look);
    expect(before).toMatch(/^1 7\d\d 13 5 \S+ shipped/);
    const second = await shellOf('2');
    expect(statSync(join(await unpack('2'), FILE)).nlink).toBe(2);
    expect(await second(look)).toBe(before);
    const edit = 'mv node_modules/geo . && mv geo/tool . && echo more >> tool && gzip tool && zcat tool.gz';
    expect(await second(edit)).toContain('echo shipped\nmore');
    expect(await first(look)).toBe(before);
  },
);

test.runIf(canIsolate)(
  'revisions have one mask, which outlives a restart and goes with the last of them',
  async () => {
    const folder = new Folder();
    onTestFinished(() => folder.remove());
    const { unpack } = worker(folder.path);
    const first = await unpack('1');
    const second = await unpack('2');
    const mask = realpathSync(maskOf(first));
    for (const tree of [first, second]) await syncAndMark(tree);
    const { cache } = worker(folder.path);
    await cache.forget(digestOf('1'));
    expect(realpathSync(maskOf(second))).toBe(mask);
    await cache.forget(digestOf('2'));
    expect(readdirSync(masksBeside(folder.at('unpacked')))).toEqual([]);
  },
);
