/**
 * A sandbox that refuses connections while its worker says that it is well: nobody knows whose fault it is,
 * and callers wait.
 */
import { assert, describe, expect, it } from 'vitest';
import { FULL_HOST } from '../../../src/core/model/messages/exit.ts';
import { limits } from '../../../src/lib/limits.ts';
import { Stage } from './stage.ts';

const ROOMY = { capacity: { cpuMillis: 100_000, memoryMiB: 100_000, sandboxes: 200 } };

/** `scale` sandboxes on w1, and then a w2. */
function serving(scale = 1): { stage: Stage; w2: ReturnType<Stage['worker']> } {
  const stage = new Stage().reconstructed();
  stage.worker('w1', ROOMY);
  stage.put('hello', scale);
  stage.run(1_000);
  return { stage, w2: stage.worker('w2', ROOMY) };
}

const createsOf = (stage: Stage): number =>
  stage.commands.filter((command) => command.includes(' create ')).length;

describe('a sandbox that refuses connections', () => {
  it('and refuses again after its worker confirmed it is replaced on another worker, and goes once that one is ready', () => {
    const { stage, w2 } = serving();
    w2.starts = 'never';
    stage.refuses = ({ worker }) => worker === 'w1';
    stage.run(500);
    expect(stage.spread(), 'others may reach it').toEqual({ w1: 1, w2: 1 });
    stage.catchUp(w2);
    stage.run(100);
    expect(stage.spread()).toEqual({ w1: 0, w2: 1 });
    stage.run(60_000);
    expect(stage.spread(), 'and so it stays').toEqual({ w1: 0, w2: 1 });
  });

  it('is replaced on its own worker where there is no other', () => {
    const stage = new Stage().reconstructed();
    stage.worker('w1');
    stage.put('hello', 1);
    stage.run(1_000);
    const [deaf] = stage.leader.sandboxes();
    stage.refuses = ({ id }) => id === deaf?.id;
    stage.run(1_000);
    expect(stage.leader.sandboxes()).toMatchObject([{ state: 'ready', worker: 'w1' }]);
    expect(stage.leader.sandboxes()[0]?.id).not.toBe(deaf?.id);
  });

  it('stays if it is well after its worker confirmed it', () => {
    const { stage } = serving();
    let refusals = 1;
    stage.refuses = () => refusals-- > 0;
    stage.run(5_000);
    expect(stage.spread()).toEqual({ w1: 1, w2: 0 });
  });

  it('stays until reconstruction ends', () => {
    const { stage } = serving();
    stage.refuses = ({ worker }) => worker === 'w1';
    stage.failover();
    const before = createsOf(stage);
    stage.run(900);
    expect(stage.leader.isReconstructed).toBe(false);
    expect(createsOf(stage)).toBe(before);
    stage.run(2_000);
    expect(stage.spread()).toEqual({ w1: 0, w2: 1 });
  });
});

it('a kill on a full host is reported even if refusals have already withdrawn the sandbox', () => {
  const stage = new Stage().reconstructed();
  const { core } = stage.worker('w1', { capacity: { ...ROOMY.capacity, sandboxes: 1 } });
  stage.put('hello', 1);
  stage.run(1_000);
  const [killed] = core.sandboxes.keys();
  assert(killed);
  stage.inFlight.set(killed, 1);
  const messagesOf = (kind: string) =>
    stage.events.filter(({ event }) => event === kind).map(({ message }) => message);
  stage.refuses = ({ id }) => id === killed;
  stage.run(2_000);
  expect(messagesOf('withdrawn')).toEqual([expect.stringContaining('capacity for a replacement')]);
  core.onGone(killed, FULL_HOST.reason, '', FULL_HOST.exit);
  stage.run(100);
  expect(messagesOf('sandbox-gone')).toEqual([FULL_HOST.reason]);
});

it('a sandbox that nobody can use goes first where nothing has room beside it', () => {
  const stage = new Stage().reconstructed();
  stage.worker('w1', { capacity: { cpuMillis: 100_000, memoryMiB: 100_000, sandboxes: 1 } });
  stage.put('hello', 1);
  stage.run(1_000);
  const [deaf] = stage.leader.sandboxes();
  stage.refuses = ({ id }) => id === deaf?.id;
  stage.run(5_000);
  expect(stage.leader.sandboxes()).toMatchObject([{ state: 'ready', worker: 'w1' }]);
  expect(stage.leader.sandboxes()[0]?.id).not.toBe(deaf?.id);
});

describe('a data plane that is cut off', () => {
  it('from a worker with many sandboxes has so many replaced at once and no more', () => {
    const { stage, w2 } = serving(100);
    w2.starts = 'never';
    stage.refuses = ({ worker }) => worker === 'w1';
    stage.run(5_000);
    expect(stage.spread()).toEqual({ w1: 100, w2: limits.drainMoves });
    w2.starts = 'at once';
    stage.catchUp(w2);
    stage.run(5_000);
    expect(stage.spread()).toEqual({ w1: 0, w2: 100 });
  });

  it('from all workers does not keep them starting', () => {
    const { stage } = serving();
    const before = createsOf(stage);
    stage.refuses = () => true;
    stage.run(300_000);
    // After 10, 20, 40, 80 seconds …
    expect(createsOf(stage) - before).toBeLessThanOrEqual(6);
    expect(stage.leader.scales()[0]?.ready, 'others are served').toBe(1);
  });

  it('does so no more for many sandboxes than for one', () => {
    const { stage } = serving(10);
    const before = createsOf(stage);
    stage.refuses = () => true;
    stage.run(300_000);
    expect(createsOf(stage) - before).toBeLessThanOrEqual(60);
  });
});
