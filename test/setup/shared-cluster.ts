/**
 * The directory of the cluster that several files share. The first file starts it (`sharedCluster` in
 * test/e2e/shared.ts); it stops here.
 */
import type { TestProject } from 'vitest/node';
import { TestCluster } from '../e2e/harness.ts';

declare module 'vitest' {
  interface ProvidedContext {
    sharedClusterDir: string;
  }
}

export function setup(project: TestProject): () => Promise<void> {
  const cluster = new TestCluster();
  project.provide('sharedClusterDir', cluster.dir);
  return () => cluster.close();
}
