/** Revisions share their packages as layers of their jails' overlays. */
import { execSync, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { FileArtifactStore } from '../../../src/adapters/artifact-file/artifact-file.ts';
import { sandboxId } from '../../../src/lib/ids.ts';
import { ArtifactCache } from '../../../src/sandbox/artifacts/artifact-cache.ts';
import { syncAndMark } from '../../../src/sandbox/artifacts/synced-mark.ts';
import { examineHost } from '../../../src/sandbox/jail/checks/host.ts';
import { JAIL_USERS } from '../../../src/sandbox/jail/jail-users.ts';
import { findInArtifact } from '../../../src/sandbox/layers.ts';
import { freeRange } from '../../fixtures/free-range.ts';
import { OBEDIENT } from '../../jails/attempts.ts';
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
  return { replicas, unpack };
}

test.runIf(canIsolate).each(runtimes)(
  'with %s, a deployment changes no file of another revision, and neither does a move of the cache',
  async (runtime) => {
    const bench = await makeBench({ stemCells: 0, ports: await freeRange(10), jail: { runtime } });
    onTestFinished(() => bench.remove());
    await bench.driver.prepare();
    let { unpack, replicas } = worker(join(bench.directory, 'old'));
    const shellOf = async (revision: string, name = revision) => {
      const id = sandboxId(`s${process.pid}-${name}`);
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
    expect(findInArtifact(await unpack('2'), FILE)).toBe(findInArtifact(await unpack('1'), FILE));
    expect(await second(look)).toBe(before);
    const edit = 'mv node_modules/geo . && mv geo/tool . && echo more >> tool && gzip tool && zcat tool.gz';
    expect(await second(edit)).toContain('echo shipped\nmore');
    expect(await first(look)).toBe(before);

    await syncAndMark(await unpack('1'));
    execSync('mkdir new && tar -C old -c . | tar -C new -xp && mv old gone', { cwd: bench.directory });
    ({ unpack, replicas } = worker(join(bench.directory, 'new')));
    const moved = await shellOf('1', 'moved');
    expect(await moved(look)).toMatch(/^1 7\d\d 13 5 \S+ shipped/);
    expect(replicas.fetched).toEqual([]);
  },
);
