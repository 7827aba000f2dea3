/** The revision and the position that a deployment gives its triggers. */
import { beforeEach, expect, it } from 'vitest';
import { parseFunctionDocument } from '../../../src/api/resources/documents/spec.ts';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import { backupEntries } from '../../../src/core/metadata/restore.ts';
import { CURRENT_VERSION } from '../../../src/core/model/capabilities.ts';
import { positionOf, type Trigger } from '../../../src/core/model/functions/trigger.ts';
import { streamWarnings } from '../../../src/core/triggers/changes.ts';

const NIGHTLY = { cron: '0 3 * * *', path: '/nightly' };
const orders = (subject: string): Trigger => ({ source: 'shop', stream: 'ORDERS', subject });
let state: MetadataState;
let recorded: { clusterVersion?: number };

function deploy(
  code: string,
  triggers: readonly Trigger[],
  percent = 100,
  setKeys?: string,
): readonly Trigger[] {
  const { name, spec } = parseFunctionDocument({ name: 'f', artifact: code.repeat(64), entry: 'a.js' });
  state.apply(state.appliedIndex + 1, {
    ...recorded,
    kind: 'put-function',
    requestId: { base: 0, nonce: `${state.appliedIndex}` },
    ifGeneration: undefined,
    name,
    spec: { ...spec, sandbox: { ...spec.sandbox, setKeys } },
    percent,
    origin: '',
    tag: '',
    settings: { triggers },
    deployment: { epoch: 1, createdMs: 0, keep: 10 },
  });
  return state.get(name)?.settings?.triggers ?? [];
}

beforeEach(() => {
  state = new MetadataState();
  recorded = { clusterVersion: CURRENT_VERSION };
  deploy('a', []);
});

it('ties a trigger to the code that it came with, until earlier code is deployed with it', () => {
  expect(deploy('b', [NIGHTLY], 10)).toEqual([{ ...NIGHTLY, since: 2 }]);
  expect(deploy('c', [NIGHTLY], 10)).toEqual([{ ...NIGHTLY, since: 2 }]);
  expect([...backupEntries(state.list())].at(-1)?.completes?.settings).toEqual({ triggers: [NIGHTLY] });
  expect(deploy('a', [NIGHTLY])).toEqual([{ ...NIGHTLY, since: 1 }]);
});

it('does not tie a trigger for the serving code, nor a new time for a known path', () => {
  expect(deploy('a', [NIGHTLY])).toEqual([NIGHTLY]);
  const later = { ...NIGHTLY, cron: '0 4 * * *' };
  expect(deploy('b', [later])).toEqual([later]);
});

it('does not count another list of set keys as new code', () => {
  expect(deploy('a', [NIGHTLY], 100, 'max')).toEqual([NIGHTLY]);
});

it('adds nothing in a log from before the rule', () => {
  state = new MetadataState();
  recorded = {};
  deploy('a', []);
  expect(deploy('b', [NIGHTLY])).toEqual([NIGHTLY]);
});

it('keeps the position of a stream trigger with a new subject, and warns of one that begins again', () => {
  const paid = deploy('a', [orders('orders.paid')]);
  const wide = deploy('a', [orders('orders.*')]);
  expect(wide.map(positionOf)).toEqual(paid.map(positionOf));
  expect(streamWarnings(paid, wide, 0)).toEqual([expect.stringContaining('continues at its position')]);
  const both = deploy('a', [orders('orders.*'), orders('orders.paid')]);
  expect(new Set(both.map(positionOf)).size).toBe(2);
  expect(streamWarnings(wide, both, 0)).toEqual([expect.stringContaining('begins at the first message')]);
  expect(streamWarnings(wide, [], 3)).toEqual([expect.stringContaining('waiting calls (3)')]);
});
