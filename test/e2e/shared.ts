/**
 * One cluster for the files that vitest.config.ts lists as shared. They use function names of their own, and
 * stop no process.
 */
import { join } from 'node:path';
import { beforeAll, inject } from 'vitest';
import { whileLocked } from '../../src/hosting/lock.ts';
import { TestCluster } from './harness.ts';

const START_MS = 120_000;
/** These files test functions. api.test.ts sends every route through a follower. */
const SIZE = ['--replicas', '1', '--workers', '1'];

export function sharedCluster(): TestCluster {
  const cluster = new TestCluster(inject('sharedClusterDir'));
  // `up` on a running cluster only describes it, but refuses while another `up` is at work.
  beforeAll(async () => {
    await whileLocked(join(cluster.dir, 'tests'), () => cluster.up(...SIZE), START_MS);
  });
  return cluster;
}
