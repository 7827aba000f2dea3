/** The time to exit in `baton dev`, where each reload waits for the old sandbox. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { DevDriver } from '../../../src/dev/dev-driver.ts';
import { sandboxId } from '../../../src/lib/ids.ts';
import { prng } from '../../../src/lib/prng.ts';
import { ProcessDriver } from '../../../src/sandbox/process/process-driver.ts';
import { manualClock, temporaryDirectory } from '../sandbox/fixtures.ts';

it('a sandbox has only the least time of stopFirst, also for its background work', () => {
  const ports = { from: 30_000, to: 30_001 };
  const options = {
    directory: temporaryDirectory(),
    stemCells: 0,
    host: '127.0.0.1',
    ports,
    clock: manualClock(),
    random: prng(1),
  };
  const driver = new DevDriver(options, () => undefined);
  const drain = vi.spyOn(ProcessDriver.prototype, 'drain');
  onTestFinished(() => {
    drain.mockRestore();
    return driver.close();
  });
  driver.drain(sandboxId('s'), 20_000, false, { leastMs: 7_500, workMs: 60_000 });
  expect(drain.mock.calls).toEqual([['s', 7_500, false]]);
});
