/**
 * Specifies the claim of a release command, the one-off command that runs before a deployment. The replicated
 * claim names its sandbox, so that the command does not run twice, even after a failover.
 */
import { describe, expect, it } from 'vitest';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import type { ClaimTask, ProposedCommand } from '../../../src/core/model/metadata.ts';
import { functionName, sandboxId, workerId } from '../../../src/lib/ids.ts';
import {
  decodeMetadataCommand,
  decodeMetadataSnapshot,
  encodeMetadataCommand,
  encodeMetadataSnapshot,
} from '../../../src/wire/metadata-codec.ts';

const name = functionName('shop');

function claim(nonce: string, sandbox: string, follows = '', more: Partial<ClaimTask> = {}): ClaimTask {
  const release = { follows, atMs: 1_000, untilMs: 2_000 };
  const place = { sandbox: sandboxId(sandbox), worker: workerId('w1') };
  return { kind: 'claim-task', requestId: { base: 0, nonce }, name, digest: 1, ...place, release, ...more };
}

const end = (sandbox: string): ProposedCommand => ({
  kind: 'end-release',
  requestId: { base: 0, nonce: `end-${sandbox}` },
  name,
  sandbox: sandboxId(sandbox),
});

const apply = (state: MetadataState, command: ProposedCommand) =>
  state.apply(state.appliedIndex + 1, decodeMetadataCommand(encodeMetadataCommand(command))).outcome;

describe('the claim of a release command', () => {
  it('names the first sandbox for every retry, also after a snapshot', () => {
    const state = new MetadataState();
    apply(state, claim('a', 'first'));
    const restored = MetadataState.restore(decodeMetadataSnapshot(encodeMetadataSnapshot(state.snapshot())));
    expect(restored.hash()).toBe(state.hash());
    expect(apply(restored, claim('a', 'second'))).toEqual({
      kind: 'claimed',
      sandbox: 'first',
      worker: 'w1',
    });
    expect(restored.tables.releases.of(name)?.sandbox).toBe('first');
  });

  it('is refused for other code under the same request id', () => {
    const state = new MetadataState();
    apply(state, claim('a', 'first'));
    expect(apply(state, claim('a', 'second', '', { digest: 2 }))?.kind).toBe('request-id-reused');
  });

  it('is rejected while another claim is open, unless it names that one as its predecessor', () => {
    const state = new MetadataState();
    apply(state, claim('a', 'first'));
    expect(apply(state, claim('b', 'second'))?.kind).toBe('out-of-order');
    expect(apply(state, claim('c', 'third', 'first'))?.kind).toBe('claimed');
  });

  it('is closed only by the end of its own sandbox', () => {
    const state = new MetadataState();
    apply(state, claim('a', 'first'));
    apply(state, end('other'));
    expect(state.tables.releases.list()).toHaveLength(1);
    apply(state, end('first'));
    expect(state.tables.releases.hash()).toEqual([0, 0, 0, 0]);
  });

  it('removes other claims that have timed out', () => {
    const state = new MetadataState();
    apply(state, claim('a', 'first'));
    apply(
      state,
      claim('b', 'second', '', {
        name: functionName('other'),
        release: { follows: '', atMs: 2_001, untilMs: 3_000 },
      }),
    );
    expect(state.tables.releases.list().map((row) => row.name)).toEqual(['other']);
  });
});
