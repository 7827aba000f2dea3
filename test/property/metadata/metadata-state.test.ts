/**
 * Specifies the replicated state machine over random sequences of commands. It must agree with a simple
 * reference implementation, and a replica that was restored from a snapshot must behave like one that has
 * applied the whole log.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import { mainRevision } from '../../../src/core/model/function.ts';
import type { MetadataCommand, MetadataOutcome, FunctionCommand } from '../../../src/core/model/metadata.ts';
import {
  decodeMetadataCommand,
  decodeMetadataSnapshot,
  encodeMetadataCommand,
  encodeMetadataSnapshot,
} from '../../../src/wire/metadata-codec.ts';
import { put, remove } from '../../unit/metadata/commands.ts';

const BOUNDS = { functions: 3, requestIds: 5 };
const NAMES = ['a', 'b', 'c', 'd'];

type Step =
  | { readonly do: 'no-op' }
  | {
      readonly do: 'put' | 'delete';
      readonly name: string;
      /**
       * The distance of the request id's base behind the commit index. It may exceed the table of remembered
       * requests, or be negative.
       */
      readonly age: number;
      readonly nonce: string;
      readonly ifGeneration: number | undefined;
      readonly version: number;
      /** The time on the proposing leader's clock. */
      readonly createdMs: number;
    };

const mutation = fc.record({
  do: fc.constantFrom('put' as const, 'put' as const, 'delete' as const),
  name: fc.constantFrom(...NAMES),
  age: fc.integer({ min: -1, max: 9 }),
  nonce: fc.constantFrom('x', 'y', 'z'),
  ifGeneration: fc.constantFrom(undefined, undefined, undefined, 0, 1, 2),
  version: fc.constantFrom(1, 2),
  createdMs: fc.nat(9),
});
const step: fc.Arbitrary<Step> = fc.oneof(
  { weight: 12, arbitrary: mutation },
  { weight: 1, arbitrary: fc.constant<Step>({ do: 'no-op' }) },
);

function commandOf(s: Step, index: number): { readonly kind: 'no-op' } | FunctionCommand {
  if (s.do === 'no-op') return { kind: 'no-op' };
  const options = {
    request: [Math.max(0, index - 1 - s.age), s.nonce] as const,
    ifGeneration: s.ifGeneration,
  };
  const { version, createdMs } = s;
  return s.do === 'put' ? put(s.name, { ...options, version, createdMs }) : remove(s.name, options);
}

interface Known {
  readonly name: string;
  readonly uid: number;
  readonly generation: number;
  readonly specIndex: number;
  /** The specification and the number of the revision that has all traffic. */
  readonly spec: string;
  readonly revision: number;
}

/** The reference implementation. It uses lists without indexes, and remembers whole commands. */
class Reference {
  functions: Known[] = [];
  requests: {
    readonly key: string;
    readonly command: string;
    readonly index: number;
    outcome: MetadataOutcome;
  }[] = [];
  evicted = 0;

  apply(index: number, command: FunctionCommand): MetadataOutcome {
    const key = `${command.requestId.base}-${command.requestId.nonce}`;
    const text = JSON.stringify({ ...command, deployment: 'whoever proposes it' });
    const seen = this.requests.find((request) => request.key === key);
    if (seen !== undefined) return seen.command === text ? seen.outcome : { kind: 'request-id-reused' };
    if (this.evicted > 0 && command.requestId.base <= this.evicted) return { kind: 'request-expired' };
    const outcome = this.#execute(index, command) as MetadataOutcome;
    this.requests.push({ key, command: text, index, outcome });
    if (this.requests.length > BOUNDS.requestIds) this.evicted = this.requests.shift()?.index ?? 0;
    return outcome;
  }

  #execute(index: number, command: FunctionCommand): unknown {
    const { name } = command;
    const current = this.functions.find((known) => known.name === name);
    const generation = current?.generation ?? 0;
    if (command.ifGeneration !== undefined && command.ifGeneration !== generation)
      return { kind: 'generation-mismatch', generation };
    const others = this.functions.filter((known) => known !== current);
    if (command.kind !== 'put-function') {
      if (current === undefined) return { kind: 'not-found' };
      this.functions = others;
      return { kind: 'deleted', uid: current.uid, specIndex: index };
    }
    if (current === undefined && others.length === BOUNDS.functions) return { kind: 'too-many-functions' };
    const spec = JSON.stringify(command.spec);
    const uid = current?.uid ?? index;
    if (current?.spec === spec) {
      const { specIndex, revision } = current;
      return { kind: 'put', uid, generation, specIndex, revision, unchanged: true };
    }
    const revision = (current?.revision ?? 0) + 1;
    this.functions = [...others, { name, uid, generation: generation + 1, specIndex: index, spec, revision }];
    return { kind: 'put', uid, generation: generation + 1, specIndex: index, revision };
  }
}

const throughBytes = (command: ReturnType<typeof commandOf>): MetadataCommand =>
  command.kind === 'no-op' ? command : decodeMetadataCommand(encodeMetadataCommand(command));

describe('any sequence of commands', () => {
  it('gives the same outcomes and functions as the reference implementation', async () => {
    const outcomes = new Map<string, number>();
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60, size: 'max' }), (steps) => {
        const state = new MetadataState(BOUNDS);
        const reference = new Reference();
        for (const [i, s] of steps.entries()) {
          const command = commandOf(s, i + 1);
          const expected = command.kind === 'no-op' ? undefined : reference.apply(i + 1, command);
          expect(state.apply(i + 1, throughBytes(command)).outcome).toEqual(expected);
          outcomes.set(expected?.kind ?? 'no-op', (outcomes.get(expected?.kind ?? 'no-op') ?? 0) + 1);
        }
        const functions = reference.functions.toSorted((a, b) => (a.name < b.name ? -1 : 1));
        expect(
          state.list().map((record) => {
            const { name, uid, generation, specIndex } = record;
            const { number: revision, spec } = mainRevision(record);
            return { name, uid, generation, specIndex, spec: JSON.stringify(spec), revision };
          }),
        ).toEqual(functions);
        expect(state.snapshot().requests.map(({ index }) => index)).toEqual(
          reference.requests.map(({ index }) => index),
        );
      }),
      { seed: 51, numRuns: 150 },
    );
    // Every kind of outcome was seen, and often.
    expect(outcomes.size).toBe(8);
    expect(Math.min(...outcomes.values())).toBeGreaterThan(20);
  });

  it('gives the same results on a replica that is restored from a snapshot at any point', async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40, size: 'max' }), fc.nat(40), (steps, at) => {
        const state = new MetadataState(BOUNDS);
        let restored = new MetadataState(BOUNDS);
        for (const [i, s] of steps.entries()) {
          if (i === at) {
            const bytes = encodeMetadataSnapshot(state.snapshot());
            restored = MetadataState.restore(decodeMetadataSnapshot(bytes), BOUNDS);
          }
          const command = commandOf(s, i + 1);
          const result = state.apply(i + 1, command);
          expect(restored.apply(i + 1, throughBytes(command))).toEqual(result);
          expect(restored.hash()).toBe(state.hash());
        }
        expect(restored.snapshot()).toEqual(state.snapshot());
        expect(Buffer.from(encodeMetadataSnapshot(restored.snapshot()))).toEqual(
          Buffer.from(encodeMetadataSnapshot(state.snapshot())),
        );
      }),
      { seed: 52, numRuns: 100 },
    );
  });
});
