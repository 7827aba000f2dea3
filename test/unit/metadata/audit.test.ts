/** Specifies the replicated audit log, and the authors of revisions. */
import { describe, expect, it } from 'vitest';
import { planProposal } from '../../../src/core/metadata/cluster-version.ts';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import type { AuditRecord } from '../../../src/core/model/cluster/audit.ts';
import type { AddAudit, Audited, ProposedCommand } from '../../../src/core/model/metadata.ts';
import { functionName, replicaId } from '../../../src/lib/ids.ts';
import { limits } from '../../../src/lib/limits.ts';
import {
  decodeMetadataCommand,
  decodeMetadataSnapshot,
  encodeMetadataCommand,
  encodeMetadataSnapshot,
} from '../../../src/wire/metadata-codec.ts';
import { artifactOf, put, remove } from './commands.ts';

const AUTHOR = { token: 'ci', commit: 'abcdef0', dirty: true, message: 'Round prices' };
const TOKEN = { name: 'ci', role: 'view', prefix: '', hash: artifactOf(1), createdMs: 1 } as const;

let requests = 0;
const newId = () => ({ base: 0, nonce: `audit-${++requests}` });
const recordOf = (wallMs: number, token = 'ci'): AuditRecord => ({
  ...{ wallMs, token, action: 'deploy', object: 'shop' },
  ...{ isFunction: true, revision: 0, detail: '' },
});
const add = (records: AuditRecord[]): AddAudit => ({
  kind: 'add-audit',
  requestId: newId(),
  records,
  isRestored: false,
});
const createToken = () =>
  ({ kind: 'create-token', requestId: newId(), token: TOKEN, audit: recordOf(1) }) as const;

function deployment(): ProposedCommand & Audited {
  const command = put('shop');
  return { ...command, deployment: { ...command.deployment, author: AUTHOR }, audit: recordOf(1) };
}

/** Applies the commands as a leader proposes them when the oldest replica has the version `oldest`. */
function apply(
  state: MetadataState,
  oldest: number,
  ...commands: (ProposedCommand & Audited)[]
): MetadataState {
  const members = [8, oldest].map((version) => ({ id: replicaId('r'), version, isReachable: true }));
  for (const command of commands) {
    const bytes = encodeMetadataCommand(planProposal(command, state, members).entry);
    state.apply(state.appliedIndex + 1, decodeMetadataCommand(bytes));
  }
  return state;
}

const after = (...commands: (ProposedCommand & Audited)[]): MetadataState =>
  apply(new MetadataState(), 8, ...commands);

describe('a command with an audit record', () => {
  it('adds that record once, and stores the author with the revision', () => {
    const command = deployment();
    const state = after(command, { ...command, audit: recordOf(2) });
    expect(state.tables.audit.records).toEqual([{ ...recordOf(1), revision: 1 }]);
    expect(state.get(functionName('shop'))?.revisions[0]?.author).toEqual(AUTHOR);
  });

  it('adds no record if it is rejected or changes nothing', () => {
    const command = deployment();
    const state = after(
      command,
      { ...command, requestId: newId() },
      { ...remove('other'), audit: recordOf(2) },
    );
    expect(state.tables.audit.records).toHaveLength(1);
  });

  it('is recorded from the start in a new cluster', () => {
    expect(after(createToken()).tables.audit.records).toHaveLength(1);
  });
});

describe('the audit log', () => {
  it('survives a snapshot with the same hash', () => {
    const state = after(deployment(), add([recordOf(2)]));
    const copy = MetadataState.restore(decodeMetadataSnapshot(encodeMetadataSnapshot(state.snapshot())));
    expect([copy.hash(), copy.tables.audit.records]).toEqual([state.hash(), state.tables.audit.records]);
    expect(copy.records()).toEqual(state.records());
  });

  it('is restored from a backup only once, ahead of the new cluster’s own records', () => {
    const backup = () =>
      [...after(add([recordOf(1), recordOf(2)])).backup()].map((entry) => ({ ...entry, requestId: newId() }));
    const state = after(add([recordOf(9)]), ...backup(), ...backup());
    expect(state.tables.audit.records.map(({ wallMs }) => wallMs)).toEqual([1, 2, 9]);
  });

  it('keeps the records of other tokens when one token fills it', () => {
    const flood = Array.from({ length: limits.auditRecords / 1_000 + 1 }, (_, batch) =>
      add(Array.from({ length: 1_000 }, (_one, at) => recordOf(1_000 * batch + at, 'noisy'))),
    );
    const state = after(add([recordOf(0, 'quiet')]), ...flood);
    const { records } = state.tables.audit;
    expect([records.length, records[0]?.token, records[1]?.wallMs]).toEqual([
      limits.auditRecords,
      'quiet',
      1_001,
    ]);
    expect(MetadataState.restore(state.snapshot()).hash()).toBe(state.hash());
  });
});
