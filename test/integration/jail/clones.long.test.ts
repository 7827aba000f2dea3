/** Run it under each supported version of Node. */
import { expect, onTestFinished, test } from 'vitest';
import { examineHost } from '../../../src/sandbox/jail/checks/host.ts';
import { freeRange } from '../../fixtures/free-range.ts';
import { LANGUAGES, valuesOf } from '../../jails/clones.ts';
import { makeBench } from '../drivers/harness.ts';

const { canIsolate } = await examineHost({ runtime: 'crun' });

test.runIf(canIsolate).each(LANGUAGES)(
  '1,000 clones in $language return no equal random value, UUID or pid',
  { timeout: 300_000 },
  async ({ files, spec }) => {
    const bench = await makeBench({ stemCells: 0, ports: await freeRange(100), jail: { runtime: 'crun' } });
    onTestFinished(() => bench.remove());
    const values = await valuesOf(bench, files, spec, 1_000);
    expect(new Set(values).size).toBe(values.length);
  },
);
