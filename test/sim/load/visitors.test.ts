/** The leader tells a worker which starts a synchronous caller waits for. */
import { expect, it } from 'vitest';
import { Shop } from './shop.ts';

it('a start that is already queued goes first once a visitor waits for it', async () => {
  const shop = new Shop();
  await shop.play({}, async () => {
    const names = Array.from({ length: 12 }, (_, n) => `job${n}`);
    for (const name of names) await shop.deploy(name, { initial: 0, env: { LOAD_MS: '1000' } });
    for (const name of names) await shop.submit(name);
    await shop.until('all starts', async () => (await shop.placed()).length > names.length);
    expect(await shop.call({ name: 'job11', work: {} })).toBeLessThan(5_000);
    await shop.until('all jobs', () => shop.arrivals.length > names.length);
  });
});
