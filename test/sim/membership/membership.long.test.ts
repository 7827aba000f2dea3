import { it } from 'vitest';
import { assertChangesAreSafe } from './assert-changes.ts';

it(
  'replicas are added and removed under partitions, crashes and lost disks, in 200 seeded runs',
  { timeout: 900_000 },
  async () => {
    await assertChangesAreSafe(200);
  },
);
