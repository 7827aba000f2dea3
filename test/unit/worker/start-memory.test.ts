/** A worker holds starts while its host lacks the memory for them. */
import { describe, expect, it } from 'vitest';
import { roomOf } from '../../../src/core/worker/host-room.ts';
import { killScoreOf } from '../../../src/core/worker/kill-score.ts';
import { StartQueue, type Start } from '../../../src/core/worker/start-queue.ts';
import { functionName, sandboxId, type SandboxId } from '../../../src/lib/ids.ts';

const DEFAULTS = { resources: { cpuMillis: 50, memoryMiB: 64 } };

/** A host with eight cores, whose sandboxes allocate their memory as they become ready. */
class Host {
  nowMs = 0;
  readonly used = new Map<SandboxId, number>();
  readonly queue: StartQueue;
  readonly #starts = new Map<SandboxId, Start>();

  constructor(freeMiB: number) {
    this.queue = new StartQueue(8, () => 0, {
      freeMiB: () => [...this.used.values()].reduce((left, usedMiB) => left - usedMiB, freeMiB),
      usedMiB: (sandbox) => this.used.get(sandbox),
    });
  }

  /** The first letter of an id is its function. */
  add(ids: string, more: Partial<Start> = { isOptional: true }): this {
    for (const id of ids.split(' ')) {
      const start = {
        sandbox: sandboxId(id),
        name: functionName(id[0] ?? ''),
        number: 1,
        spec: DEFAULTS,
        ...more,
      };
      this.#starts.set(start.sandbox, start);
      this.queue.add(start);
    }
    return this;
  }

  admit(afterMs = 0): string {
    this.nowMs += afterMs;
    return this.queue.admit(this.nowMs).join(' ');
  }

  ready(ids: string, usedMiB: number): this {
    for (const id of ids.split(' ')) {
      const start = this.#starts.get(sandboxId(id));
      if (start === undefined) throw new Error(`no start ${id}`);
      this.used.set(start.sandbox, usedMiB);
      this.queue.addServing(start);
      this.queue.remove(start, this.nowMs);
    }
    return this;
  }

  lacking(afterMs = 0): string {
    this.nowMs += afterMs;
    return this.queue.lackingMemory(this.nowMs).join(' ');
  }
}

describe('a burst', () => {
  it('of unknown size begins with as many starts as large applications would fit', () => {
    expect(new Host(900).add('a1 a2 a3 a4').admit()).toBe('a1 a2');
  });

  it('of small sandboxes runs freely once the first one is measured', () => {
    const host = new Host(500).add('a1 a2 a3 a4 a5 a6');
    expect(host.admit()).toBe('a1');
    expect(host.ready('a1', 20).admit()).toBe('a2 a3 a4 a5 a6');
  });

  it('leaves room for new sandboxes to double, and then fills the host', () => {
    const host = new Host(700).add('a1 a2 a3 a4 a5', { isOptional: true, sizeMiB: 200 });
    expect(host.admit()).toBe('a1 a2 a3');
    host.ready('a1 a2 a3', 100);
    expect([host.admit(1_000), host.admit(1_000)]).toEqual(['', 'a4 a5']);
  });

  it('follows a sandbox that grows while it serves', () => {
    const host = new Host(500).add('a1');
    host.ready(host.admit(), 20).used.set(sandboxId('a1'), 300);
    expect(host.add('a2').admit(2_000)).toBe('');
  });

  it('reports the starts that will not fit, once that has lasted', () => {
    const host = new Host(450).add('a1 a2 a3 a4', { isOptional: true, sizeMiB: 200 });
    expect([host.admit(), host.lacking(), host.lacking(500)]).toEqual(['a1 a2', '', 'a3 a4']);
  });

  it('reports none on a guess, while its first sandbox starts', () => {
    const host = new Host(450).add('a1 a2 a3');
    expect([host.admit(), host.lacking(), host.lacking(1_000)]).toEqual(['a1', '', '']);
  });
});

describe('on a full host, a required start', () => {
  it('begins at once if no other one runs', () => {
    expect(new Host(-50).add('a1', {}).admit()).toBe('a1');
  });

  it('waits for the one before it', () => {
    const host = new Host(100).add('a1 b1', {});
    expect([host.admit(), host.ready('a1', 20).admit()]).toEqual(['a1', 'b1']);
  });

  it('waits only a few seconds for one that hangs', () => {
    const host = new Host(100).add('a1 b1', {});
    expect([host.admit(), host.admit(2_000), host.admit(1_000)]).toEqual(['a1', '', 'b1']);
  });
});

it.each([
  ['a server keeps a reserve', { totalMiB: 2_048, availableMiB: 500, sandboxesMiB: 1_000 }, 372, 468],
  [
    'a busy laptop has room for small sandboxes',
    { totalMiB: 16_384, availableMiB: 300, sandboxesMiB: 60 },
    240,
    268,
  ],
  [
    'only essential starts count on swap',
    { totalMiB: 16_384, availableMiB: 32, sandboxesMiB: 0, swapMiB: 900 },
    0,
    900,
  ],
  [
    'the limit of the jails applies',
    { totalMiB: 1_024, availableMiB: 400, sandboxesMiB: 412, jailsLeftMiB: 100 },
    36,
    100,
  ],
])('%s', (_case, host, freeMiB, lastMiB) => {
  expect(roomOf(host)).toMatchObject({ freeMiB, lastMiB });
});

it('the kernel kills further sandboxes first, then a newcomer, and a function’s only sandbox last', () => {
  const scores = [
    { isFurther: true, isOptional: true, ageMs: 600_000 },
    { isFurther: true, isOptional: false, ageMs: 600_000 },
    { isFurther: false, isOptional: false, ageMs: 1_000 },
    { isFurther: false, isOptional: true, ageMs: 600_000 },
  ].map(killScoreOf);
  expect(scores).toEqual([...new Set(scores)].sort((a, b) => b - a));
});
