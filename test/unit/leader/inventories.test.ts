/** A new leader asks a great fleet for its inventories at its own pace (cluster/inventories.ts). */
import { expect, it } from 'vitest';
import { workerId } from '../../../src/lib/ids.ts';
import { limits } from '../../../src/lib/limits.ts';
import { Stage, SUSPICION_MS, type Deployed } from './stage.ts';

const WORKERS = 48;
const EACH = 32;
const WINDOW = limits.inventoryWindow / EACH;
const LAST = `w${WORKERS - 1}`;

/** Requests for inventories are held back. Only the last worker runs `rare`, and only it can run `cold`. */
class Failover {
  readonly stage: Stage = new Stage();
  readonly common: Deployed;
  readonly rare: Deployed;
  readonly cold: Deployed;
  readonly #held: NonNullable<Stage['heldNotices']> = [];
  #answered = 0;

  constructor() {
    const { stage } = this;
    const selector = [{ name: 'last', value: '' }];
    const sandbox = { resources: { cpuMillis: 1, memoryMiB: 1 } };
    for (let i = 0; i < WORKERS - 1; i++) stage.worker(`w${i}`, { capacity: { sandboxes: EACH } });
    this.common = stage.put('common', (WORKERS - 1) * EACH, { sandbox });
    stage.reconstructed().worker(LAST, { labels: selector });
    this.rare = stage.put('rare', 1, { sandbox, scaling: { selector } });
    this.cold = stage.put('cold', 0, { sandbox, scaling: { selector, max: 1 } });
    stage.run(500);
    stage.commands.length = 0;
    stage.heldNotices = this.#held;
    stage.failover();
  }

  get asked(): string[] {
    return this.#held.map(({ worker }) => worker);
  }

  /** The oldest open requests. */
  answer(count: number): void {
    for (const { worker, notice } of this.#held.slice(this.#answered, this.#answered + count))
      this.stage.workers.get(worker)?.core.onNotice(notice);
    this.#answered += count;
    this.stage.run(1);
  }

  /** The oldest open request. @returns whether that turn, which has no beacon, publishes endpoints */
  answerInOneTurn(): boolean {
    const { leader, workers, nowMs } = this.stage;
    for (const { worker, notice } of this.#held.slice(this.#answered, ++this.#answered)) {
      const core = workers.get(worker)?.core;
      core?.onNotice(notice);
      for (const effect of core?.takeEffects() ?? [])
        if (effect.kind === 'report') leader.workerReport(worker, effect.report, nowMs);
    }
    return leader.takeEffects(nowMs, true).some(({ kind }) => kind === 'endpoints');
  }

  call({ revision }: Deployed): void {
    this.stage.loads = [{ revision, inFlight: 0, queued: 1 }];
    this.stage.run(1);
  }
}

it('IW1: asks further workers only as inventories arrive, and each of them once', () => {
  const failover = new Failover();
  failover.stage.run(400);
  expect(failover.asked).toHaveLength(WINDOW);
  failover.answer(WINDOW / 2);
  expect(failover.asked).toHaveLength(WORKERS);
  failover.answer(WORKERS);
  expect(failover.stage.reconstructed().leader.counts().ready).toBe((WORKERS - 1) * EACH + 1);
  expect(failover.asked).toHaveLength(WORKERS);
  expect(failover.stage.commands).toEqual([]);
});

it('IW2: asks the worker of a function with load first, and starts no duplicate', () => {
  const failover = new Failover();
  failover.call(failover.rare);
  failover.answer(WINDOW / 2);
  expect(failover.asked[WINDOW]).toBe(LAST);
  expect(failover.stage.commands).toEqual([]);
});

it('IW2: does so too if the load arrives before the worker reports', () => {
  const failover = new Failover();
  const { stage } = failover;
  const last = stage.workers.get(workerId(LAST));
  stage.workers.delete(workerId(LAST));
  stage.heldNotices?.splice(0);
  stage.failover();
  failover.call(failover.rare);
  if (last !== undefined) stage.workers.set(workerId(LAST), last);
  stage.announce();
  failover.answer(WINDOW / 2);
  expect(failover.asked[WINDOW]).toBe(LAST);
});

it('IW4: asks no further worker of idle functions at the start of its term', () => {
  const failover = new Failover();
  failover.call(failover.rare);
  failover.answer(WINDOW);
  expect(failover.asked.slice(WINDOW)).toEqual([LAST]);
  failover.stage.run(250);
  expect(failover.asked).toHaveLength(WORKERS);
});

it('EE3: confirms the endpoints of a function at once only if it has load', () => {
  const failover = new Failover();
  expect(failover.answerInOneTurn()).toBe(false);
  failover.call(failover.common);
  expect(failover.answerInOneTurn()).toBe(true);
});

it('serves a cold start on a worker that it has not asked yet', () => {
  const failover = new Failover();
  failover.call(failover.cold);
  failover.stage.run(50);
  expect(failover.stage.published.at(-1)).toMatch(/^cold-/);
  expect(failover.asked).not.toContain(LAST);
});

it('IW3: lost requests do not block the others, and nothing is stopped until all have responded', () => {
  const failover = new Failover();
  const { stage } = failover;
  stage.delete('rare');
  stage.run(500);
  expect(new Set(failover.asked).size).toBe(WORKERS);
  stage.run(3 * SUSPICION_MS);
  expect(stage.leader.isReconstructed).toBe(false);
  expect(stage.commands).toEqual([]);
  stage.heldNotices = undefined;
  expect(stage.reconstructed().leader.isReconstructed).toBe(true);
  expect(stage.commands).toEqual([expect.stringContaining(' rare-')]);
});
