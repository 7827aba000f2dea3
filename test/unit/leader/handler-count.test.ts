import { describe, expect, it } from 'vitest';
import type { SpecParts } from '../../fixtures/functions.ts';
import { Stage } from './stage.ts';

/** Has a worker on each of these hosts. */
function staged(...hosts: string[]): Stage {
  const stage = new Stage();
  for (const [at, host] of hosts.entries()) stage.worker(`w${at + 1}`, { host });
  return stage.reconstructed();
}

function putMany(stage: Stage, prefix: string, count: number, scale: number): void {
  for (let i = 0; i < count; i++) stage.put(`${prefix}${i}`, scale);
}

function counted(stage: Stage): number | undefined {
  stage.run(5_100);
  return stage.leader.handlerCount()?.perWorker;
}

describe('the leader’s count of handlers', () => {
  it('divides those at zero among the workers that accept sandboxes', () => {
    const stage = staged('a', 'b', 'c');
    putMany(stage, 'cold', 12, 0);
    expect(counted(stage)).toBe(4);
    stage.cordon('w3', true);
    expect(counted(stage)).toBe(6);
  });

  it('adds those that the loss of a host would leave at zero', () => {
    const stage = staged('a', 'b');
    putMany(stage, 'single', 6, 1);
    putMany(stage, 'spread', 4, 2);
    putMany(stage, 'cold', 2, 0);
    expect(counted(stage)).toBe(3 + 2);
  });

  it('omits running ones if no other host could take them', () => {
    const stage = staged('a', 'a');
    putMany(stage, 'single', 6, 1);
    expect(counted(stage)).toBe(0);
  });

  it('counts a function with several revisions once', () => {
    const stage = staged('a');
    stage.put('shop', 0);
    stage.put('shop', 0, { sandbox: { entry: 'next.js' } }, 50, 'next');
    expect(counted(stage)).toBe(1);
  });

  it.for<[string, SpecParts]>([
    ['a program', { sandbox: { runtime: 'program', command: ['./server'] } }],
    ['a handler with a selector', { scaling: { selector: [{ name: 'disk', value: 'ssd' }] } }],
    ['a cloned handler', { sandbox: { clone: true } }],
    ['a handler with its own Node', { sandbox: { interpreter: 'bin/node' } }],
    [
      'a handler with a variable that Node reads at its boot',
      { sandbox: { env: [{ name: 'LANG', value: 'C' }] } },
    ],
  ])('omits %s', ([, parts]) => {
    const stage = staged('a');
    stage.put('plain', 0, { sandbox: { env: [{ name: 'NODE_ENV', value: 'test' }] } });
    stage.put('other', 0, parts);
    expect(counted(stage)).toBe(1);
  });

  it('omits a preview', () => {
    const stage = staged('a');
    putMany(stage, 'shop', 2, 0);
    stage.settings('shop1', { preview: { name: 'pr-7', expiresMs: Number.MAX_SAFE_INTEGER } });
    expect(counted(stage)).toBe(1);
  });

  it('comes with the most workers on one host', () => {
    const stage = staged('a', 'b', 'b', 'b', 'c', 'c');
    counted(stage);
    expect(stage.leader.handlerCount()?.workersPerHost).toBe(3);
  });
});
