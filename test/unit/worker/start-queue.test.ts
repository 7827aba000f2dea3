import { describe, expect, test } from 'vitest';
import { StartQueue } from '../../../src/core/worker/start-queue.ts';
import { functionName, sandboxId } from '../../../src/lib/ids.ts';

/** A worker with two cores. The letter of a sandbox id is its function. */
function queueOf(ids: string) {
  const queue = new StartQueue(2);
  const nameOf = (id: string) => functionName(id.slice(0, 1));
  const add = (more: string): void => more.split(' ').forEach((id) => queue.add(sandboxId(id), nameOf(id)));
  const remove = (id: string): void => queue.remove(sandboxId(id), nameOf(id));
  const admit = (nowMs = 0): string => queue.admit(nowMs).join(' ');
  const sample = (id: string, ...samples: boolean[]): void =>
    samples.forEach((isRunnable) => queue.onSample(sandboxId(id), isRunnable));
  /** Ends the oldest running start until none is left. @returns the order of all starts */
  const runAll = (): string => {
    const order = [...queue.running, ...queue.admit(0)];
    for (const id of order) {
      remove(id);
      order.push(...queue.admit(0));
    }
    return order.join(' ');
  };
  add(ids);
  return { queue, add, remove, admit, sample, runAll };
}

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

  test('keeps a slot for other functions while one scales out', () => {
    const { add, admit } = queueOf('a1 a2 a3 a4');
    expect(admit()).toBe('a1 a2');
    add('b1');
    expect(admit()).toBe('b1');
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
    expect(queue.hasSpareCore()).toBe(false);
    admit();
    expect(queue.hasSpareCore()).toBe(false);
    remove('a2');
    expect(queue.hasSpareCore()).toBe(true);
  });
});
