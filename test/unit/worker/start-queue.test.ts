import { describe, expect, test } from 'vitest';
import { StartQueue } from '../../../src/core/worker/start-queue.ts';
import { functionName, sandboxId } from '../../../src/lib/ids.ts';

/**
 * A worker with two cores. The letter of a sandbox id is its function, and the suffix `-new` marks its second
 * revision. A caller waits for those with `-awaited`, and 8 for those with `-awaited8`.
 * @param withCell the letters of the functions for which a stem cell waits
 */
function queueOf(ids: string, withCell = '') {
  const queue = new StartQueue(2, () => 0);
  const startOf = (id: string) => ({
    sandbox: sandboxId(id),
    name: functionName(id.slice(0, 1)),
    number: id.endsWith('-new') ? 2 : 1,
    hasStemCell: () => withCell.includes(id.slice(0, 1)),
    waitingCallers: () => (id.includes('-awaited') ? Number(id.split('-awaited')[1] || 1) : 0),
  });
  const add = (more: string): void => more.split(' ').forEach((id) => queue.add(startOf(id)));
  const remove = (id: string): void => queue.remove(startOf(id));
  const admit = (nowMs = 0): string => queue.admit(nowMs).join(' ');
  const sample = (id: string, ...samples: boolean[]): void =>
    samples.forEach((isRunnable) => queue.onSample(sandboxId(id), isRunnable));
  /** Ends the oldest running start until none is left. @returns the order of all starts */
  const runAll = (): string => {
    const order = [...queue.toSample, ...queue.admit(0)];
    for (const id of order) {
      remove(id);
      order.push(...queue.admit(0));
    }
    return order.join(' ');
  };
  add(ids);
  return { queue, add, remove, admit, sample, runAll };
}

describe('a handler’s third sandbox', () => {
  const QUIET = 'abcdefgh';
  const BURST = `z1-awaited8 z2-awaited8 z3-awaited8${QUIET.replaceAll(/./g, ' $&1-awaited')}`;

  /** Each start ends at once, and its sandbox serves. */
  function orderOf(withCell: string): string {
    const { queue, remove } = queueOf(BURST, withCell);
    const order = [...queue.admit(0)];
    for (const sandbox of order) {
      queue.addServing({ sandbox, name: functionName(sandbox.slice(0, 1)), number: 1 });
      remove(sandbox);
      order.push(...queue.admit(0));
    }
    return order.join(' ').replaceAll(/-awaited\d?/g, '');
  }

  test('starts after the first ones of other handlers while stem cells wait', () => {
    expect(orderOf(`${QUIET}z`)).toBe('z1 z2 a1 b1 c1 d1 e1 f1 g1 h1 z3');
  });

  test.for([
    ['once the cells are used up', ''],
    ['if the others are programs', 'z'],
    ['if it needs a fresh process', QUIET],
  ])('keeps its turn %s', ([, withCell = '']) => {
    expect(orderOf(withCell)).toMatch(/z3.* h1/);
  });
});

describe('the queue of starts', () => {
  test('runs one start more than there are cores, and the oldest of the others when one ends', () => {
    const { admit, remove } = queueOf('a1 b1 c1 d1 e1');
    expect(admit()).toBe('a1 b1 c1');
    expect(admit()).toBe('');
    remove('b1');
    expect(admit()).toBe('d1');
  });

  test('lets functions take turns', () => {
    const { runAll } = queueOf('a1 a2 a3 b1 b2 b3 c1 c2 d1');
    expect(runAll()).toBe('a1 b1 c1 d1 a2 b2 c2 a3 b3');
  });

  test('gives the next slot to a start that a caller waits for', () => {
    const { add, admit, remove } = queueOf('a1 b1 c1 d1 e1');
    admit();
    add('v1-awaited');
    remove('a1');
    expect(admit()).toBe('v1-awaited');
  });

  test('leaves every fourth slot to the other starts', () => {
    const { runAll } = queueOf(
      'a1 b1 s1-awaited t1-awaited u1-awaited v1-awaited w1-awaited x1-awaited y1-awaited',
    );
    expect(runAll().replaceAll('-awaited', '')).toBe('s1 t1 u1 a1 v1 w1 x1 b1 y1');
  });

  test('gives a third of the slots to the starts that most callers wait for, and gives them early', () => {
    const quiet = 'a1-awaited b1-awaited c1-awaited d1-awaited e1-awaited f1-awaited g1-awaited';
    const { runAll } = queueOf(
      `${quiet} m1-awaited4 z1-awaited8 z2-awaited8 z3-awaited2 z4-awaited2 z5-awaited2`,
    );
    expect(runAll().replaceAll(/-awaited\d?/g, '')).toBe('z1 z2 m1 z3 a1 b1 c1 d1 e1 f1 g1 z4 z5');
  });

  test('keeps a slot for other functions while one scales out', () => {
    const { add, admit } = queueOf('a1 a2 a3 a4');
    expect(admit()).toBe('a1 a2');
    add('b1');
    expect(admit()).toBe('b1');
  });

  test('begins a new revision at once while starts of the previous one are queued', () => {
    const { add, admit } = queueOf('a1 a2 a3 a4');
    admit();
    add('a5-new');
    expect(admit()).toBe('a5-new');
  });

  test('never begins a canceled start', () => {
    const { queue, admit, remove, runAll } = queueOf('a1 b1 c1 d1 e1 e2');
    admit();
    remove('d1');
    remove('e1');
    expect(runAll()).toBe('a1 b1 c1 e2');
    expect(queue.isEmpty).toBe(true);
  });

  test('frees the slot of a start that is idle in two consecutive samples', () => {
    const { admit, sample, remove } = queueOf('a1 b1 c1 d1 e1');
    admit();
    sample('a1', false, true, false);
    expect(admit()).toBe('');
    sample('a1', false);
    expect(admit()).toBe('d1');
    remove('a1');
    expect(admit()).toBe('');
  });

  test('counts a start again when it computes after waiting', () => {
    const { admit, sample, remove } = queueOf('a1 b1 c1 d1 e1');
    admit();
    sample('a1', false, false);
    expect(admit()).toBe('d1');
    sample('a1', true);
    remove('b1');
    expect(admit()).toBe('');
    remove('a1');
    expect(admit()).toBe('e1');
  });

  test('samples many waiting starts in turns', () => {
    const ids = Array.from({ length: 16 }, (_, i) => `a${i}`);
    const { queue, admit, sample } = queueOf(ids.join(' '));
    while (!queue.isEmpty) for (const id of admit().split(' ')) sample(id, false, false);
    const first = queue.toSample;
    for (const id of first) sample(id, false);
    expect([first, queue.toSample]).toEqual([ids.slice(0, 8), ids.slice(8)]);
  });

  test('is not blocked by starts that compute for ever', () => {
    const { admit } = queueOf('a1 b1 c1 d1 e1');
    admit();
    expect(admit(5_000)).toBe('');
    expect(admit(5_100)).toBe('d1');
  });

  test('has a spare core for the pool only while no start needs it', () => {
    const { queue, admit, remove } = queueOf('a1 a2 a3');
    admit();
    remove('a1');
    expect(queue.hasFreeCore()).toBe(false);
    admit();
    expect(queue.hasFreeCore()).toBe(false);
    remove('a2');
    expect(queue.hasFreeCore()).toBe(true);
  });
});

describe('an optional start on two cores', () => {
  const startOf = (id: string, number = 1) => ({ sandbox: sandboxId(id), name: functionName('a'), number });

  /** Sixteen sandboxes end the small scale. */
  const many = (threads: number): number[] => Array.from({ length: 16 }, () => threads);

  /** @param threads the computing threads of each serving sandbox */
  function beside(threads: number[]) {
    const queue = new StartQueue(2, (id) => threads[Number(id.slice(1))] ?? 0);
    for (const i of threads.keys()) queue.addServing(startOf(`s${i}`));
    queue.add({ isOptional: true, ...startOf('optional') });
    const admitWithin = (samples: number): string[] =>
      Array.from({ length: samples }).flatMap(() => {
        queue.sampleServing(0);
        return queue.admit(0);
      });
    return { queue, admitWithin };
  }

  test.each([[many(1)], [many(2)], [[...many(1), 0, 0]]])(
    'is held beside sandboxes that compute with %j threads',
    (threads) => {
      const { queue, admitWithin } = beside(threads);
      expect(admitWithin(100)).toEqual([]);
      expect([queue.postponed(499), queue.postponed(500)]).toEqual([[], ['optional']]);
    },
  );

  test.each([[[]], [[1]], [[0, 0]]])('begins at once beside %j', (threads) => {
    expect(beside(threads).queue.admit(0)).toEqual(['optional']);
  });

  test('begins if most sandboxes only wait, although a few use the cores', () => {
    expect(beside([1, 1, ...many(0)]).admitWithin(5)).toEqual(['optional']);
  });

  test('begins when the sandboxes become idle', () => {
    const threads = many(1);
    const { admitWithin } = beside(threads);
    admitWithin(100);
    threads.fill(0);
    expect(admitWithin(8)).toEqual(['optional']);
  });

  test('begins when a sandbox has exited', () => {
    const { queue, admitWithin } = beside(many(1));
    admitWithin(100);
    queue.removeServing(startOf('s0'));
    expect(queue.admit(0)).toEqual(['optional']);
  });

  test('begins below a small scale, but only one at a time', () => {
    const { queue, admitWithin } = beside([1, 1]);
    queue.add({ isOptional: true, ...startOf('second') });
    expect(admitWithin(100)).toEqual(['optional']);
    queue.remove(startOf('optional'));
    expect(queue.admit(0)).toEqual(['second']);
  });

  test('is held below a small scale too, if the leader sees an overload', () => {
    const { queue, admitWithin } = beside([1, 1]);
    queue.remove(startOf('optional'));
    queue.add({ isOptional: true, isOverloaded: true, ...startOf('further') });
    expect(admitWithin(100)).toEqual([]);
  });

  test('delays neither a required start nor another revision', () => {
    const { queue } = beside(many(1));
    queue.add(startOf('required'));
    queue.add({ isOptional: true, ...startOf('new', 2) });
    expect(queue.admit(0)).toEqual(['required', 'new']);
  });
});
