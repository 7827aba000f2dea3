/** A worker's cache of paused sandboxes (PC1 to PC4). */
import { describe, expect, it } from 'vitest';
import type { CreateSandbox, WorkerCommand } from '../../../src/core/model/messages/command.ts';
import type { SandboxSpec } from '../../../src/core/model/function.ts';
import { WorkerCore } from '../../../src/core/worker/worker-core.ts';
import { functionName, functionUid, revisionId, sandboxId, type Digest } from '../../../src/lib/ids.ts';
import { functionSpec } from '../../fixtures/functions.ts';

const FENCE = { epoch: 1, term: 1 };
const INCARNATION = { ms: 1, nonce: 1 };
const KEPT_MS = 3_600_000;

class Holder {
  nowMs = 0;
  #seq = 0;
  readonly core = new WorkerCore(
    {
      incarnation: INCARNATION,
      capacity: { cpuMillis: 1_000, memoryMiB: 300, sandboxes: 10 },
      driver: '',
      isolation: '',
      isolates: false,
      labels: [],
      heartbeatMs: 1_000,
      trialLifetimeMs: 1_000,
      fence: FENCE,
      cordoned: false,
      draining: false,
      artifacts: [],
    },
    (statuses) => [statuses],
  );

  #command(command: WorkerCommand): void {
    this.core.onCommand({ fence: FENCE, incarnation: INCARNATION, seq: ++this.#seq, command }, this.nowMs);
  }

  /** Each reserves a third of the worker's memory. */
  create(id: string, revision: number, spec: Partial<SandboxSpec> = {}, trial = false): CreateSandbox {
    const resources = { cpuMillis: 1, memoryMiB: 100 };
    const create: CreateSandbox = {
      kind: 'create',
      sandbox: sandboxId(id),
      revision: revisionId(revision),
      uid: functionUid(1),
      name: functionName('hello'),
      number: 1,
      generation: 1,
      spec: functionSpec({ sandbox: { keepPausedMs: KEPT_MS, resources, ...spec } }).sandbox,
      isLimited: false,
      trial,
      owner: undefined,
      artifactSources: [],
    };
    this.#command(create);
    return create;
  }

  /** Starts or resumes it, and pauses it. */
  use(id: string, revision: number, bootMs = 1_000): this {
    const { sandbox } = this.create(id, revision);
    this.core.onStarted(sandbox, { address: id, pid: 1, stages: [{ name: 'boot', micros: bootMs * 1_000 }] });
    this.#command({ kind: 'drain', sandbox, graceMs: 1_000, pause: true });
    this.core.onPaused(sandbox, this.nowMs);
    this.effects();
    return this;
  }

  /** Starts it as a clone. */
  clone(id: string, template: string, trial = false): this {
    const { sandbox } = this.create(id, trial ? 0 : 1, { clone: true, keepPausedMs: 0 }, trial);
    const started = {
      address: id,
      pid: 1,
      stages: [],
      template: { id: sandboxId(template), pid: 2, bootMs: 500 },
    };
    this.core.onCloned(sandbox, started.template, this.nowMs);
    this.core.onStarted(sandbox, started);
    return this;
  }

  adopt(id: string): void {
    const [sandbox, revision, uid] = [sandboxId(id), revisionId(1), functionUid(1)];
    this.#command({ kind: 'adopt', sandbox, revision, uid, owner: undefined });
  }

  forget(digest: Digest): void {
    this.#command({ kind: 'forget-artifacts', digests: [digest] });
  }

  effects(): string[] {
    this.core.tick(this.nowMs);
    return this.core.takeEffects().flatMap((effect) => {
      if (effect.kind === 'resume') return `resume ${effect.paused} as ${effect.create.sandbox}`;
      if (effect.kind === 'start') return `start ${effect.create.sandbox}`;
      if (effect.kind === 'forget-artifacts') return 'remove the code';
      return 'sandbox' in effect ? `${effect.kind} ${effect.sandbox}` : [];
    });
  }
}

it('code that the leader gives up stays for a starting and a paused sandbox, and goes with the last one', () => {
  const holder = new Holder().use('a', 1);
  const { spec } = holder.create('b', 2);
  holder.forget(spec.artifact);
  holder.core.onGone(sandboxId('b'), 'exited', '');
  expect(holder.effects()).toEqual(['start b']);
  holder.core.onGone(sandboxId('a'), 'exited', '');
  expect(holder.effects()).toEqual(['remove the code']);
});

describe('a template', () => {
  const TEMPLATE = sandboxId('t');

  it('is reported as paused, and is never resumed', () => {
    const holder = new Holder().clone('a', 't').clone('b', 't');
    expect(holder.effects()).toEqual(['start a', 'start b']);
    expect(holder.core.sandboxes.get(TEMPLATE)).toMatchObject({
      state: 'paused',
      isTemplate: true,
      revision: 1,
      pid: 2,
    });
  });

  it('is evicted when running sandboxes need its memory', () => {
    const holder = new Holder().clone('a', 't').clone('b', 't').clone('c', 't');
    expect(holder.effects()).toContain('drain t');
    expect(holder.core.sandboxes.has(TEMPLATE)).toBe(false);
  });

  it('stays on a full host while a clone uses its pages, and is free memory after that', () => {
    const holder = new Holder().clone('a', 't');
    const at = (availableMiB: number): [number | undefined, string[]] => {
      holder.core.onReading({ host: { totalMiB: 10_000, availableMiB, sandboxesMiB: 200 } }, holder.nowMs);
      return [holder.core.room?.freeMiB, holder.effects()];
    };
    holder.core.onReading({ sandbox: { id: TEMPLATE, usedMiB: 150 } }, holder.nowMs);
    expect(at(900)).toEqual([700, ['start a']]);
    holder.core.onGone(sandboxId('a'), 'drained', '');
    expect(at(1_200)).toEqual([1_150, []]);
    expect(at(900)).toEqual([850, ['drain t']]);
  });

  it('stays for its clones on a measured host, although it exceeds the worker’s capacity', () => {
    const holder = new Holder();
    holder.core.onReading({ host: { totalMiB: 10_000, availableMiB: 5_000, sandboxesMiB: 0 } }, holder.nowMs);
    expect(holder.clone('a', 't').clone('b', 't').clone('c', 't').effects()).not.toContain('drain t');
  });

  it('ends an hour after its last fork', () => {
    const holder = new Holder().clone('a', 't');
    holder.nowMs += 3_000_000;
    holder.clone('b', 't').nowMs += 3_000_000;
    expect(holder.effects()).not.toContain('drain t');
    holder.nowMs += 600_000;
    expect(holder.effects()).toEqual(['drain t']);
  });

  it('gets the revision of its trial, and outlives that sandbox', () => {
    const holder = new Holder().clone('a', 't', true);
    holder.adopt('a');
    holder.core.onGone(sandboxId('a'), 'exit 1', '');
    expect(holder.core.sandboxes.get(TEMPLATE)).toMatchObject({ revision: 1, trial: false });
  });

  it('ends with a trial that is not adopted', () => {
    const holder = new Holder().clone('a', 't', true);
    holder.core.onGone(sandboxId('a'), 'killed', '');
    expect(holder.effects()).toEqual(['start a', 'drain t']);
  });
});

describe('a create', () => {
  it('resumes a paused sandbox of its revision once', () => {
    const holder = new Holder().use('a', 1);
    holder.create('b', 1);
    holder.create('c', 1);
    expect(holder.effects()).toEqual(['resume a as b', 'start c']);
  });

  it.each([
    ['of another revision', 2, {}],
    ['with another specification under the same revision id', 1, { entry: 'other.mjs' }],
  ])('does not resume one %s', (_, revision, spec) => {
    const holder = new Holder().use('a', 1);
    holder.create('b', revision, spec);
    expect(holder.effects()).toEqual(['start b']);
  });

  it('starts a new sandbox under the same id if the resume fails', () => {
    const holder = new Holder().use('a', 1);
    holder.core.onResumeFailed(holder.create('b', 1));
    expect(holder.effects()).toEqual(['resume a as b', 'start b']);
    expect([...holder.core.sandboxes.values()]).toMatchObject([
      { id: 'b', state: 'starting', resumes: undefined },
    ]);
  });
});

describe('when a start needs memory, the paused sandbox that is drained is', () => {
  const evicted = (holder: Holder): string[] => {
    holder.create('new', 9);
    return holder.effects().filter((effect) => effect !== 'start new');
  };

  it('the one that boots fastest', () => {
    expect(evicted(new Holder().use('a', 1).use('b', 2, 100).use('c', 3))).toEqual(['drain b']);
  });

  it('the one that was used least often', () => {
    const holder = new Holder().use('a', 1).use('a2', 1).use('b', 2).use('c', 3).use('c2', 3);
    expect(evicted(holder)).toEqual(['drain b']);
  });

  it('the one that was used longest ago, even if it boots more slowly', () => {
    const holder = new Holder().use('a', 1, 2_000);
    holder.nowMs = 600_000;
    expect(evicted(holder.use('b', 2).use('c', 3))).toEqual(['drain a']);
  });

  it('the largest, by measured use', () => {
    const holder = new Holder().use('a', 1).use('b', 2).use('c', 3);
    for (const [id, usedMiB] of Object.entries({ a: 30, b: 30, c: 200 }))
      holder.core.onReading({ sandbox: { id: sandboxId(id), usedMiB } }, holder.nowMs);
    expect(evicted(holder)).toEqual(['drain c']);
  });
});

describe('a paused sandbox is drained', () => {
  it('when a running one grows beyond its reservation', () => {
    const holder = new Holder().use('a', 1);
    const { sandbox } = holder.create('b', 2);
    expect(holder.effects()).toEqual(['start b']);
    holder.core.onReading({ sandbox: { id: sandbox, usedMiB: 250 } }, holder.nowMs);
    expect(holder.effects()).toEqual(['drain a']);
  });

  it('when the host has less than a tenth of its memory available, and no other while it shuts down', () => {
    const holder = new Holder().use('a', 1).use('b', 2, 100);
    const at = (availableMiB: number): string[] => {
      holder.core.onReading({ host: { totalMiB: 10_000, availableMiB, sandboxesMiB: 128 } }, holder.nowMs);
      return holder.effects();
    };
    expect([at(1_000), at(950), at(950)]).toEqual([[], ['drain b'], []]);
    holder.core.onGone(sandboxId('b'), 'drained', '');
    expect(at(950)).toEqual(['drain a']);
  });

  it('after keepPausedMs, without a leader', () => {
    const holder = new Holder().use('a', 1);
    expect(holder.core.nextDueMs).toBe(KEPT_MS);
    holder.nowMs = KEPT_MS;
    expect(holder.effects()).toEqual(['drain a']);
  });

  it('when its worker stops, which waits for its exit', () => {
    const holder = new Holder().use('a', 1);
    holder.core.leave();
    expect([holder.effects(), holder.core.isEmpty]).toEqual([['drain a'], false]);
    holder.core.onGone(sandboxId('a'), 'drained', '');
    expect(holder.core.isEmpty).toBe(true);
  });
});
