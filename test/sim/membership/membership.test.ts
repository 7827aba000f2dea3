import { it } from 'vitest';
import { assertChangesAreSafe } from './assert-changes.ts';

it(
  'replicas are added and removed under partitions, crashes and lost disks, in 4 seeded runs',
  { timeout: 120_000 },
  async () => {
    await assertChangesAreSafe(4);
  },
);
