/** The order in which the kernel would kill jails. The chaos scenario `memory` lets it happen. */
import { expect, onTestFinished, test } from 'vitest';
import { textOf } from '../../../src/os/kernel-files.ts';
import { examineHost } from '../../../src/sandbox/jail/checks/host.ts';
import { freeRange } from '../../fixtures/free-range.ts';
import { call, makeBench, type Started } from '../drivers/harness.ts';

const { canIsolate } = await examineHost({ runtime: 'crun' });
const OWN_SCORE = Number(textOf('/proc/self/oom_score_adj'));
const MODULE = {
  'main.mjs': `import { readFileSync } from 'node:fs';
    export default () => new Response(readFileSync('/proc/self/oom_score_adj', 'utf8'));`,
};

const scoreOf = async ({ address }: Started): Promise<number> => Number((await call(address)).body);

test.runIf(canIsolate).each([{}, { clone: true }])(
  'a further sandbox goes before the first, until it is the only one (%o)',
  async (spec) => {
    const bench = await makeBench({ ports: await freeRange(20), jail: { runtime: 'crun' } });
    onTestFinished(() => bench.remove());
    await bench.driver.prepare();
    const first = await bench.start(MODULE, spec);
    const further = await bench.start(MODULE, spec);
    const firstScore = await scoreOf(first);
    expect(firstScore).toBeGreaterThan(OWN_SCORE);
    expect(await scoreOf(further)).toBeGreaterThan(firstScore);
    bench.driver.kill(first.id);
    await expect.poll(() => scoreOf(further)).toBe(firstScore);
  },
);
