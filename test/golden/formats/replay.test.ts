/**
 * Old logs replay with the rules of their recorded cluster version (test/fixtures/replay-rules). Those
 * versions are stored data, so this file states them as numbers.
 */
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import type { FunctionRecord } from '../../../src/core/model/function.ts';
import {
  decodeMetadataCommand,
  decodeMetadataSnapshot,
  encodeMetadataSnapshot,
} from '../../../src/wire/metadata-codec.ts';

interface Log {
  /** In base64. */
  readonly entries: readonly string[];
  /** As release 0.11 computed it. */
  readonly stateHash: string;
}

interface Replayed {
  /** The kind of each command's outcome. */
  readonly outcomes: readonly (string | undefined)[];
  readonly record: FunctionRecord | undefined;
}

/** By rule and cluster version. */
const LOGS = JSON.parse(
  readFileSync(new URL('../../fixtures/replay-rules/written/logs.json', import.meta.url), 'utf8'),
) as Record<string, Record<number, Log>>;

/**
 * Compares the hash with that of 0.11, also for a replica that restarts from a snapshot before each entry.
 */
function replay(rule: string, clusterVersion: number): Replayed {
  const { entries = [], stateHash } = LOGS[rule]?.[clusterVersion] ?? {};
  const state = new MetadataState();
  let restarted = new MetadataState();
  const outcomes = entries.map((entry, at) => {
    const command = decodeMetadataCommand(Buffer.from(entry, 'base64'));
    restarted = MetadataState.restore(decodeMetadataSnapshot(encodeMetadataSnapshot(restarted.snapshot())));
    restarted.apply(at + 1, command);
    return state.apply(at + 1, command).outcome?.kind;
  });
  expect([state.hash(), restarted.hash()]).toEqual([stateHash, stateHash]);
  return { outcomes, record: state.list()[0] };
}

describe('a deployment of new code that changes the subject of a stream trigger', () => {
  const trigger = { source: 'events', stream: 'ORDERS', subject: 'paid' };

  it('stores the trigger as it is at version 7', () => {
    expect(replay('triggerLineage', 7).record?.settings?.triggers).toEqual([trigger]);
  });

  it('adds the revision and the position of the replaced trigger at version 8', () => {
    expect(replay('triggerLineage', 8).record?.settings?.triggers).toEqual([
      { ...trigger, since: 2, position: expect.stringContaining('placed') },
    ]);
  });
});

describe('the preview shop--pr-1', () => {
  it('belongs to the prefix shop- at version 8: it shares its host, and uses its quota', () => {
    const { outcomes } = replay('previewOwners', 8);
    expect([outcomes[1], outcomes[3]]).toEqual(['put', 'over-quota']);
  });

  it('is outside the prefix shop- at version 9: it closes its host, and uses no quota', () => {
    const { outcomes } = replay('previewOwners', 9);
    expect([outcomes[1], outcomes[3]]).toEqual(['host-closed', 'put']);
  });
});

describe('a second deployment', () => {
  it('stores no settled routes at version 9', () => {
    expect(replay('settledRoutes', 9).record).not.toHaveProperty('settled');
  });

  it('stores the replaced routes as settled at version 10', () => {
    const { record } = replay('settledRoutes', 10);
    const routes = [{ revision: record?.revisions[0]?.id, percent: 100 }];
    expect(record?.settled).toEqual({ specIndex: 0, routes });
  });
});

describe('a split of the traffic between existing revisions', () => {
  it('keeps the settled routes at version 11', () => {
    const { record } = replay('chosenRoutes', 11);
    const routes = [{ revision: record?.revisions[0]?.id, percent: 100 }];
    expect(record?.settled).toEqual({ specIndex: 0, routes });
  });

  it('replaces the settled routes at version 12', () => {
    const { record } = replay('chosenRoutes', 12);
    expect(record?.settled).toMatchObject({ specIndex: 2, routes: [{ percent: 70 }, { percent: 30 }] });
  });
});
