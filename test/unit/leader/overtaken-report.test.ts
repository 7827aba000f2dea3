/**
 * A demand is heard ahead of what came before it: an older report must not erase what it asked for, as nobody
 * asks again.
 */
import { expect, it } from 'vitest';
import type { RevisionLoad } from '../../../src/core/model/messages/data-plane-report.ts';
import { dataPlaneId } from '../../../src/lib/ids.ts';
import { Stage } from './stage.ts';

const dataPlane = dataPlaneId('dp2');
const DECIDED_MS = 500;
const incarnation = { ms: 1, nonce: 1 };

it('keeps the load of a demand until a report that came after it', () => {
  const stage = new Stage().reconstructed();
  const { revision } = stage.put('hello', 0);
  const loads = [{ revision, inFlight: 0, queued: 1 }];
  let seq = 0;
  const report = (arrival: number, of: readonly RevisionLoad[]): void =>
    stage.leader.dataPlaneMessage(
      dataPlane,
      {
        ...{ kind: 'report', incarnation, seq: ++seq, natsServer: '', caller: '', peer: '' },
        ...{ fence: { epoch: 1, term: 1 }, endpointSeq: 0, specIndex: 1 },
        loads: of,
        withdrawing: [],
        refused: [],
        failing: 0,
        owned: [],
        quarantined: [],
        unfollowed: [],
        times: [],
      },
      stage.nowMs,
      arrival,
    );
  const load = (): number | undefined => {
    stage.run(DECIDED_MS);
    return stage.leader.scale(revision)?.load;
  };

  report(1, []);
  stage.leader.dataPlaneMessage(dataPlane, { kind: 'demand', incarnation, seq: 1, loads }, stage.nowMs, 4);
  report(2, []);
  report(3, [{ revision, inFlight: 0, queued: 0 }]);
  expect(load()).toBe(1);
  report(6, []);
  expect(load()).toBe(0);
  stage.leader.dataPlaneMessage(dataPlane, { kind: 'demand', incarnation, seq: 2, loads }, stage.nowMs, 5);
  expect(load(), 'a demand that the report overtook').toBe(0);
});
