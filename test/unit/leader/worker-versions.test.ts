/** The version that decides whether clients may send parts. */
import { expect, it } from 'vitest';
import { CAPABILITIES } from '../../../src/core/model/capabilities.ts';
import { Stage, SUSPICION_MS } from './stage.ts';

it('is that of the oldest worker', () => {
  const stage = new Stage();
  for (const version of [CAPABILITIES.parts.worker, CAPABILITIES.tasks.worker]) {
    stage.worker(`w${version}`, { version });
    stage.run(SUSPICION_MS);
    expect(stage.leader.oldestWorkerVersion()).toBe(version);
  }
});
