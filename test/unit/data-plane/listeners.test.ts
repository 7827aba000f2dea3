import { expect, it } from 'vitest';
import type { DataPlaneConfig, DataPlanePorts } from '../../../src/data-plane/config.ts';
import type { PublicListeners } from '../../../src/data-plane/https/public-listeners.ts';
import { Listeners } from '../../../src/data-plane/reception/listeners.ts';
import type { Reception } from '../../../src/data-plane/reception/reception.ts';
import { ManualClock } from '../turn-loop/manual-clock.ts';

it.each([
  ['missing', false],
  ['outdated', true],
])('during a long pull of %s certificates, it serves the shared ports: %s', async (firstPull, isOpen) => {
  const clock = new ManualClock();
  const listen = (): Promise<unknown> => Promise.resolve({ port: 8080 });
  const certificates = { firstPull, isPulling: true };
  const listeners = new Listeners(
    { caller: { port: 8080 } } as DataPlaneConfig,
    { clock, front: { listen } } as unknown as DataPlanePorts,
    {} as Reception,
    { certificates, listen } as unknown as PublicListeners,
  );
  const passTenSeconds = async (): Promise<void> => {
    for (let i = 0; i < 1_000; i++) {
      clock.advance(10);
      await Promise.resolve();
    }
  };
  void listeners.openWhenAble(
    () => true,
    () => true,
  );
  await passTenSeconds();
  expect(listeners.isOpen).toBe(isOpen);
  certificates.firstPull = 'done';
  await passTenSeconds();
  expect(listeners.isOpen).toBe(true);
});
