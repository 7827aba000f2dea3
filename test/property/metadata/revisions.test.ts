/**
 * Specifies the records of functions over random deployments, routes, tags and deletions. Every record must
 * be consistent, and replicas must agree whether they replay the log or start from a snapshot, also of format
 * 1.
 */
import { strictEqual } from 'node:assert';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { canonical } from '../../../src/core/model/canonical.ts';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import type { RememberedRequest } from '../../../src/core/metadata/request-table.ts';
import type { FunctionRecordOfFormat1 } from '../../../src/core/model/functions/format-1.ts';
import type { FunctionRecord, Revision } from '../../../src/core/model/function.ts';
import type {
  DeleteFunction,
  MetadataOutcome,
  FunctionCommand,
  PutFunctionOfFormat1,
} from '../../../src/core/model/metadata.ts';
import { functionUid, type FunctionName, type FunctionUid, type RevisionId } from '../../../src/lib/ids.ts';
import { hashLane } from '../../../src/lib/lanes.ts';
import {
  decodeMetadataCommand,
  decodeMetadataSnapshot,
  encodeMetadataCommand,
  encodeMetadataSnapshot,
} from '../../../src/wire/metadata-codec.ts';
import { put, putOfFormat1, remove, route, type Mutation } from '../../unit/metadata/commands.ts';
import { encodeCommandOfFormat1, encodeSnapshotOfFormat1 } from '../../unit/wire/format-1.ts';

const name = fc.constantFrom('a', 'b');
const version = fc.integer({ min: 1, max: 4 });
const tag = fc.constantFrom('x', 'y');
const deletion = name.map((of) => remove(of));

/** Percentages by revision number, which add up to 100 as the API requires. */
const percentages = fc
  .tuple(
    fc.uniqueArray(fc.integer({ min: 1, max: 7 }), { minLength: 3, maxLength: 3 }),
    fc.nat(50),
    fc.nat(50),
  )
  .map(([[a = 0, b = 0, c = 0], some, more]) => ({ [a]: 100 - some - more, [b]: some, [c]: more }));

const deployment = fc
  .record({
    name,
    version,
    percent: fc.constantFrom(0, 1, 10, 33, 50, 100),
    tag: fc.oneof(fc.constant(''), tag),
    keep: fc.integer({ min: 2, max: 4 }),
    epoch: fc.constantFrom(0, 1),
    createdMs: fc.nat(9),
  })
  .map(({ name: of, ...options }) => put(of, options));

const routing = fc
  .record(
    {
      name,
      routes: fc.oneof(percentages, fc.constant('back' as const)),
      tags: fc.dictionary(tag, fc.nat(7), { maxKeys: 2 }),
    },
    { requiredKeys: ['name'] },
  )
  .map(({ name: of, ...options }) => route(of, options));

/** Each command has its own request id. metadata-state.test.ts covers repeated ids. */
const history: fc.Arbitrary<FunctionCommand[]> = fc.array(
  fc.oneof(
    { weight: 12, arbitrary: deployment },
    { weight: 8, arbitrary: routing },
    { weight: 1, arbitrary: deletion },
  ),
  { maxLength: 40, size: 'max' },
);

const sum = (numbers: readonly number[]): number => numbers.reduce((total, one) => total + one, 0);

/** Returns the inconsistencies within one record. */
function faultsOf({ routes, tags, revisions, previous }: FunctionRecord): string[] {
  const ids = new Set(revisions.map(({ id }) => id));
  const isRising = (list: readonly (string | number)[]): boolean =>
    list.every((one, i) => i === 0 || (list[i - 1] ?? one) < one);
  const faults = {
    'traffic does not add up to 100': sum(routes.map(({ percent }) => percent)) !== 100,
    'a share is no whole percent': routes.some(({ percent }) => !Number.isInteger(percent) || percent < 1),
    'a routed or tagged revision is not retained': [...routes, ...tags].some(
      ({ revision }) => !ids.has(revision),
    ),
    'a rollback target is not retained, or already serves': previous.some(
      (id) => !ids.has(id) || id === routes[0]?.revision,
    ),
    'routes are not sorted by share and then by the latest revision': !isRising(
      routes.map(({ percent, revision }) => -percent * 1e12 - revision),
    ),
    'tags are not in order of their names': !isRising(tags.map((one) => one.name)),
    'revisions are not in order of their numbers': !isRising(revisions.map((revision) => revision.number)),
  };
  return Object.entries(faults).flatMap(([fault, isThere]) => (isThere ? [fault] : []));
}

/** Remembers every revision of every function, to detect a changed revision or a reused number. */
class Chronicle {
  readonly #revisions = new Map<RevisionId, Revision>();
  /** The latest revision number of each function. */
  readonly #latest = new Map<FunctionUid, number>();

  faultsOf({ uid, revisions }: FunctionRecord): string[] {
    const faults: string[] = [];
    for (const revision of revisions) {
      const known = this.#revisions.get(revision.id);
      if (known === revision) continue;
      if (known !== undefined) faults.push(`revision ${revision.id} has changed`);
      if (revision.number <= (this.#latest.get(uid) ?? 0)) faults.push(`number ${revision.number} is reused`);
      this.#revisions.set(revision.id, revision);
      this.#latest.set(uid, revision.number);
    }
    return faults;
  }
}

describe('any sequence of deployments, routes, tags and deletions', () => {
  it('leaves routes that add up to 100 and name retained revisions, and never changes a revision or reuses its number', async () => {
    const outcomes = new Map<string, number>();
    await fc.assert(
      fc.property(history, (commands) => {
        const state = new MetadataState();
        const chronicle = new Chronicle();
        for (const [i, command] of commands.entries()) {
          const before = state.get(command.name);
          const { outcome, change } = state.apply(i + 1, command);
          const after = state.get(command.name);
          expect(change?.record, 'data planes hear of each change, and of nothing else').toBe(
            after === before ? undefined : after,
          );
          const next = (before?.generation ?? 0) + (change === undefined ? 0 : 1);
          expect(after?.generation ?? next, 'rises with each change').toBe(next);
          expect(after && [...faultsOf(after), ...chronicle.faultsOf(after)]).toEqual(after && []);
          const kept = state.list().flatMap(({ revisions }) => revisions);
          expect(state.artifacts()).toEqual(new Set(kept.map(({ spec }) => spec.sandbox.artifact)));
          const said = outcome?.kind === 'put' && outcome.unchanged === true ? 'unchanged' : outcome?.kind;
          outcomes.set(said ?? '', (outcomes.get(said ?? '') ?? 0) + 1);
        }
      }),
      { seed: 53, numRuns: 100 },
    );
    expect([...outcomes.keys()].sort()).toEqual(['deleted', 'no-revision', 'not-found', 'put', 'unchanged']);
    expect(Math.min(...outcomes.values())).toBeGreaterThan(20);
  });

  it('takes effect once, even if another leader proposes each request again with its own epoch, time and limit', async () => {
    const deployed = { epoch: 9, createdMs: 1_234, keep: 1 };
    await fc.assert(
      fc.property(history, (commands) => {
        const state = new MetadataState();
        for (const command of commands) {
          const { outcome } = state.apply(state.appliedIndex + 1, command);
          const hash = state.hash();
          const again = command.kind === 'put-function' ? { ...command, deployment: deployed } : command;
          expect(state.apply(state.appliedIndex + 1, again)).toEqual({ outcome, change: undefined });
          expect(state.hash()).toBe(hash);
        }
      }),
      { seed: 54, numRuns: 50 },
    );
  });
});

type CommandOfFormat1 = PutFunctionOfFormat1 | DeleteFunction;

/** Builds the snapshots that a replica of format 1 wrote. Its commands here have no preconditions. */
class ReplicaOfFormat1 {
  readonly #functions = new Map<FunctionName, FunctionRecordOfFormat1>();
  readonly #requests: RememberedRequest[] = [];
  #specIndex = 0;

  apply(index: number, command: CommandOfFormat1): void {
    const { requestId: id, ...content } = command;
    const asked = { ...content, kind: command.kind === 'put-function-1' ? 'put-function' : command.kind };
    const outcome = this.#execute(index, command);
    if (outcome.kind !== 'not-found') this.#specIndex = index;
    this.#requests.push({ id, index, fingerprint: hashLane(canonical(asked)), outcome });
  }

  #execute(specIndex: number, command: CommandOfFormat1): MetadataOutcome {
    const of = command.kind === 'put-function-1' ? command.spec.name : command.name;
    const current = this.#functions.get(of);
    this.#functions.delete(of);
    if (command.kind === 'put-function-1') {
      const uid = current?.uid ?? functionUid(specIndex);
      const generation = (current?.generation ?? 0) + 1;
      this.#functions.set(of, { uid, generation, specIndex, spec: command.spec });
      return { kind: 'put', uid, generation, specIndex };
    }
    return current === undefined ? { kind: 'not-found' } : { kind: 'deleted', uid: current.uid, specIndex };
  }

  snapshot(index: number): Uint8Array {
    return encodeSnapshotOfFormat1({
      index,
      specIndex: this.#specIndex,
      functions: [...this.#functions.values()],
      requests: this.#requests,
      evictedIndex: 0,
      tokens: [],
      restoring: [],
      dataKeys: [],
      secrets: [],
    });
  }
}

const historyOfFormat1 = fc.array(
  fc.oneof(
    { weight: 5, arbitrary: fc.record({ name, version }).map((one) => putOfFormat1(one.name, one)) },
    { weight: 1, arbitrary: deletion },
  ),
  { maxLength: 12, size: 'max' },
);

/** Encodes the command as the log stores it. */
const logged = (command: Mutation): Uint8Array =>
  command.kind === 'put-function-1' ? encodeCommandOfFormat1(command) : encodeMetadataCommand(command);

describe('replicas', () => {
  it('have the same state and outcomes whether they replay the log or start from a snapshot, also of format 1', async () => {
    await fc.assert(
      fc.property(historyOfFormat1, history, fc.nat(52), (old, recent, at) => {
        const replayed = new MetadataState();
        const format1 = new ReplicaOfFormat1();
        let restored = new MetadataState();
        const restore = (bytes: Uint8Array): void => {
          restored = MetadataState.restore(decodeMetadataSnapshot(bytes));
          strictEqual(restored.hash(), replayed.hash());
          expect(restored.snapshot()).toEqual(replayed.snapshot());
        };
        for (const [i, command] of [...old, ...recent].entries()) {
          const oldOne = old[i];
          if (i === at)
            restore(i <= old.length ? format1.snapshot(i) : encodeMetadataSnapshot(replayed.snapshot()));
          if (oldOne !== undefined) format1.apply(i + 1, oldOne);
          const bytes = logged(command);
          expect(restored.apply(i + 1, decodeMetadataCommand(bytes))).toEqual(
            replayed.apply(i + 1, decodeMetadataCommand(bytes)),
          );
          strictEqual(restored.hash(), replayed.hash());
        }
        expect(restored.snapshot()).toEqual(replayed.snapshot());
      }),
      { seed: 55, numRuns: 80 },
    );
  });
});
