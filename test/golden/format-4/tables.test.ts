/**
 * The snapshot and the log of release 0.4 (test/fixtures/format-4) fill and change each table that the
 * release added.
 */
import { expect, it } from 'vitest';
import { MetadataState } from '../../../src/core/metadata/metadata-state.ts';
import { decodeMetadataSnapshot } from '../../../src/wire/metadata-codec.ts';
import { FORMAT_4 } from '../../fixtures/format-4/written.ts';
import { openLog } from '../stored.ts';

const { dataDir, reported } = FORMAT_4;

/** After the snapshot, and after the log. */
async function states(): Promise<{ before: MetadataState; after: MetadataState }> {
  const { snapshot, state } = await openLog(dataDir);
  return { before: MetadataState.restore(decodeMetadataSnapshot(snapshot)), after: state };
}

it("has the cluster's version", async () => {
  const { before, after } = await states();
  expect(before.clusterVersion).toBe(8);
  expect(after.clusterVersion).toBe(before.clusterVersion);
});

it('deletes one quota, and one limit of the other', async () => {
  const { before, after } = await states();
  const limits = { sandboxes: 4, memoryMiB: 1_024, functions: 1, queueBytes: 1_048_576 };
  expect(before.tables.quotas.list()).toEqual([
    { prefix: 'former-', limits: { functions: 5 } },
    { prefix: 'shop-', limits: { ...limits, cpuMillis: 2_000 } },
  ]);
  expect(after.tables.quotas.list()).toEqual([{ prefix: 'shop-', limits }]);
});

it('counts the preview against the quota of shop-, as release 0.4 did', async () => {
  const { after } = await states();
  expect(after.tables.quotas.reservedOf('shop-').functions).toBe(1);
  expect(reported.quotas.rows).toMatchObject([{ functions: { reserved: 1 } }]);
});

it('continues the audit list', async () => {
  const { before, after } = await states();
  const rows = after.tables.audit.records.map(
    ({ isFunction: _isFunction, revision: _revision, ...row }) => row,
  );
  expect(before.tables.audit.records).not.toEqual([]);
  expect(reported.audit.rows).toMatchObject(rows);
});

it('removes a worker and a data plane from the names of processes', async () => {
  const { before, after } = await states();
  const present = ({ tables }: MetadataState): string[] =>
    tables.processes
      .list()
      .flatMap(({ id, isRemoved }) => (isRemoved ? [] : id))
      .toSorted();
  expect(present(before)).toEqual(['dp1', 'dp2', 'w1', 'w2']);
  expect(present(after)).toEqual(['dp1', 'w1']);
});

it('disables the ACME account, and replaces the uploaded certificate', async () => {
  const { before, after } = await states();
  const ids = ({ tables }: MetadataState): string[] =>
    [...tables.https.certificates.all()].map(({ fingerprint }) => fingerprint).toSorted();
  expect(before.tables.https.account).toMatchObject({ email: 'ops@example.com', isEnabled: true });
  expect(after.tables.https.account).toEqual({ ...before.tables.https.account, isEnabled: false });
  expect(ids(after)).toEqual(reported.certificates.rows.map(({ id }) => id).toSorted());
  expect(ids(before).filter((id) => ids(after).includes(id))).toHaveLength(1);
});

it('has the authors of revisions', async () => {
  const { after } = await states();
  const held = after.tables.functions.records().find(({ name }) => name === 'held');
  expect(held?.revisions.map(({ author }) => author)).toMatchObject([
    { token: 'root', dirty: false, message: 'Add the job' },
    { token: 'root', dirty: false, message: 'Add the job' },
    { token: 'root', dirty: true, message: 'Add a schedule' },
  ]);
});
