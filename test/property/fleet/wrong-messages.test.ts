/**
 * A late, repeated or wrong message is an operating error: it trips no assertion of the leader, and breaks
 * none of its indexes.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { SandboxState, SandboxStatus } from '../../../src/core/model/sandbox.ts';
import type { WorkerReport } from '../../../src/core/model/messages/worker-report.ts';
import { dataPlaneId, revisionId, workerId, type SandboxId } from '../../../src/lib/ids.ts';
import { Stage } from '../../unit/leader/stage.ts';

const step = fc.record({
  kind: fc.constantFrom(
    'status',
    'status',
    'status',
    'repeat',
    'sync',
    'refuse',
    'deploy',
    'trial',
    'failover',
    'wait',
  ),
  worker: fc.constantFrom(workerId('w1'), workerId('w2')),
  state: fc.constantFrom<SandboxState>('starting', 'ready', 'draining', 'paused', 'gone'),
  sandbox: fc.nat(12),
  model: fc.nat(12),
});

test('the leader keeps its invariants, whatever is reported about a sandbox', async () => {
  let forged = 0;
  const property = fc.property(fc.array(step, { minLength: 30, maxLength: 30 }), (steps) => {
    const stage = new Stage();
    const { core } = stage.worker('w1');
    stage.worker('w2').starts = 'never';
    const processes = { jobs: { command: 'work', count: 2 } };
    const { spec } = stage.put('shop', 3, { scaling: { processes } });
    stage.reconstructed();
    const models = [...core.sandboxes.values()];
    const sent: WorkerReport[] = [];
    for (const [at, { kind, worker, state, sandbox, model }] of steps.entries()) {
      // The last ones are ids that the leader has yet to assign.
      const id = stage.leader.sandboxes()[sandbox]?.id ?? (`shop-1-1-${sandbox}` as SandboxId);
      const like = models[model % models.length] as SandboxStatus;
      const revision = model === 0 ? revisionId(7) : like.revision;
      if (kind === 'status') {
        const sandboxes = [{ ...like, id, revision, state, version: 1_000 + at }];
        const incarnation = { ms: 1_000, nonce: 1 };
        sent.push({
          kind: 'inventory',
          incarnation,
          version: 0,
          part: 1,
          parts: 2,
          sandboxes,
          artifacts: [],
        });
        forged++;
      }
      const report = kind === 'status' ? sent.at(-1) : kind === 'repeat' ? sent[model] : undefined;
      if (report !== undefined) stage.leader.workerReport(worker, report, stage.nowMs);
      if (kind === 'sync') {
        const endpoints = [
          { sandbox: id, revision, worker: workerId('w3'), address: 'unix:/x', owner: undefined },
        ];
        const sync = {
          kind,
          incarnation: { ms: 1, nonce: 1 },
          part: 0,
          parts: 1,
          endpoints,
          workers: [],
        } as const;
        stage.leader.dataPlaneMessage(dataPlaneId('dp1'), sync, stage.nowMs);
      }
      stage.refuses = (row) => kind === 'refuse' && row.id === id;
      if (kind === 'deploy') stage.put('shop', model % 4, { scaling: { processes } });
      if (kind === 'trial') stage.try('shop', spec);
      if (kind === 'failover') stage.failover();
      stage.leader.checkInvariants();
      stage.run(kind === 'wait' ? 1_200 : 25);
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 60 });
  expect(forged).toBeGreaterThan(300);
});
