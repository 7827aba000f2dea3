/** What a leader answers that may not have heard of a worker yet. Virtual time. */
import { describe, expect, it } from 'vitest';
import { Cordons } from '../../../src/control-plane/leader/cordons.ts';
import { BatonError } from '../../../src/lib/errors.ts';
import { workerId } from '../../../src/lib/ids.ts';
import { limits } from '../../../src/lib/limits.ts';
import { Stage } from '../leader/stage.ts';

const W1 = workerId('w1');
const ON = { on: true, drain: false };

interface Setting {
  readonly stage: Stage;
  readonly cordons: Cordons;
  leads: boolean;
}

/** @param meanwhile called in each moment of a wait */
function setting(stage: Stage, meanwhile: () => void = () => undefined): Setting {
  const made: Setting = {
    stage,
    leads: true,
    cordons: new Cordons({
      leader: () => {
        if (!made.leads) throw new BatonError('not-leader', 'this replica is not the leader');
        return stage.leader;
      },
      now: () => stage.nowMs,
      flush: () => stage.run(25),
      until: async (timeoutMs, condition) => {
        const untilMs = stage.nowMs + timeoutMs;
        while (!condition()) {
          if (stage.nowMs >= untilMs) return false;
          stage.run(25);
          meanwhile();
          await Promise.resolve();
        }
        return true;
      },
    }),
  };
  return made;
}

/** Its connection is down: nobody is heard, and reconstruction does not end. */
function deaf(): Stage {
  const stage = new Stage();
  stage.leader.busStatus({ up: false, server: '' }, stage.nowMs);
  return stage;
}

describe('before reconstruction has ended', () => {
  it('a worker that is not known is waited for', async () => {
    const { stage, cordons } = setting(new Stage(), () => {
      if (stage.workers.size === 0 && stage.nowMs >= 300) stage.worker('w1');
    });
    await cordons.set(W1, ON);
    expect(stage.leader.isReconstructed).toBe(false);
    expect(stage.leader.cordonOf(W1)).toEqual(ON);
  });

  it('a worker that is not heard in time is not said to be none', async () => {
    const { stage, cordons } = setting(deaf());
    await expect(cordons.set(W1, ON)).rejects.toMatchObject({
      code: 'not-synced',
      message: 'the leader has no report from worker w1 yet',
    });
    expect(stage.nowMs).toBe(limits.firstReportsMs);
    expect(cordons.drainOf(W1)).toMatchObject({ phase: 'reconciling', left: 0 });
  });

  it('nor does a leader that is none any more say so', async () => {
    const made = setting(deaf(), () => (made.leads = made.stage.nowMs < 500));
    await expect(made.cordons.set(W1, ON)).rejects.toMatchObject({ code: 'not-leader' });
  });

  it('a worker that is none is not found as soon as it closes', async () => {
    const { stage, cordons } = setting(new Stage());
    await expect(cordons.set(W1, ON)).rejects.toMatchObject({ code: 'not-found' });
    expect(stage.leader.isReconstructed).toBe(true);
    expect(stage.nowMs).toBeLessThan(2_000);
  });
});

describe('after it', () => {
  it('a worker that is not known is not found, at once', async () => {
    const { stage, cordons } = setting(new Stage().reconstructed());
    const beforeMs = stage.nowMs;
    await expect(cordons.set(W1, ON)).rejects.toMatchObject({ code: 'not-found', message: 'no worker w1' });
    expect(() => cordons.drainOf(W1)).toThrow('no worker w1');
    expect(stage.nowMs).toBe(beforeMs);
  });

  it('a dead worker cannot be uncordoned: its state file still has the cordon', async () => {
    const { stage, cordons } = setting(new Stage().reconstructed());
    stage.worker('w1');
    await cordons.set(W1, ON);
    stage.workers.clear();
    stage.run(10_000);
    expect(stage.leader.workers()).toMatchObject([{ state: 'dead' }]);
    await expect(cordons.set(W1, { on: false, drain: false })).rejects.toMatchObject({
      code: 'timeout',
      hint: 'the worker is dead; start it, then repeat the command',
    });
  });

  it('a worker that does not confirm is told of', async () => {
    const { stage, cordons } = setting(new Stage().reconstructed());
    stage.worker('w1');
    // It ends: what it is sent is not carried out.
    stage.workers.clear();
    await expect(cordons.set(W1, ON)).rejects.toMatchObject({ code: 'timeout' });
  });
});
