/** Ctrl-C during a part of `npm run test:long`. */
import { expect, it } from 'vitest';
import { pidsWhere } from '../../src/sandbox/process/inspection/proc.ts';
import { runNpm } from '../long/part-process.ts';
import { until } from './harness.ts';

it(
  'an interrupted part leaves no process of its cluster',
  { timeout: 300_000 },
  async ({ onTestFinished }) => {
    const owner = String(process.pid);
    process.env['INTERRUPTED_BY'] = owner;
    onTestFinished(() => {
      delete process.env['INTERRUPTED_BY'];
    });
    const processes = (id = '') =>
      pidsWhere(
        (variable) => variable('INTERRUPTED_BY') === owner && !!variable('BATON_STOP_FILE')?.includes(id),
      );
    const interruption = new AbortController();

    const part = runNpm(['exec', '--', 'vitest', 'run', '--project', 'failover'], interruption.signal);
    try {
      await until('the part has started a worker', () => processes('/w1/').length > 0, 240_000);
    } finally {
      interruption.abort();
    }

    expect(await part).toBe(false);
    expect(processes()).toEqual([]);
  },
);
