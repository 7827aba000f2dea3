/** docs/reference/metrics.md against what processes export. */
import { describe, expect, it } from 'vitest';
import { nodeMetrics } from '../../../src/adapters/system/node-metrics.ts';
import { backupSeries, problemSeries } from '../../../src/api/server/metrics.ts';
import { replicaMetrics, type ReplicaFigures } from '../../../src/control-plane/monitoring/metrics.ts';
import { foundedBy } from '../../../src/core/raft/membership.ts';
import { DataPlaneMetrics } from '../../../src/data-plane/monitoring/metrics.ts';
import { Counter, SecondsHistogram } from '../../../src/data-plane/monitoring/instruments.ts';
import { processSeries } from '../../../src/lib/exposition.ts';
import { BackupState, ClusterStatus } from '../../../src/wire/gen/baton/api/v1/api.ts';
import { functionName } from '../../../src/lib/ids.ts';
import { tableRows } from './tables.ts';

interface Exported {
  readonly name: string;
  readonly type: string;
  readonly labels: string;
}

const documented = tableRows('docs/reference/metrics.md', 'Metric').map((row): Exported => ({
  name: row['Metric'] ?? '',
  type: row['Type'] ?? '',
  labels: row['Labels'] ?? '',
}));
const inOrder = (rows: readonly Exported[]): readonly Exported[] =>
  [...rows].sort((a, b) => (a.name < b.name ? -1 : 1));

const some = new Map([['some', 1]]);
/** Everything that can be there is there. */
const FIGURES: ReplicaFigures = {
  raft: { term: 3, commit: 9, refusedMessages: 0, membership: foundedBy([]) },
  appliedIndex: 9,
  functions: 1,
  refusedWork: 0,
  dropped: some,
  leader: {
    received: some,
    events: some,
    workers: 1,
    dataPlanes: 1,
    sandboxes: 1,
    ready: 1,
    endpointSeq: 1,
    deadLetters: [['some', 1]],
    processes: [
      {
        function: functionName('some'),
        name: 'jobs',
        revision: 1,
        count: 1,
        running: 1,
        hosts: 1,
        upMs: 1,
        failures: 0,
        state: 'ok',
        reason: '',
        log: '',
      },
    ],
    calls: { functions: [['some', { waiting: 1, running: 1, oldestAgeMs: 1 }]], fill: 0.5 },
    quotas: [
      {
        prefix: 'some-',
        limits: { sandboxes: 1 },
        used: { sandboxes: 1, memoryMiB: 1, cpuMillis: 1, functions: 1, queueBytes: 1 },
        reserved: {},
        waiting: [],
        isComplete: true,
      },
    ],
    reconstruction: {
      phase: 'reconciled',
      ageMs: 4_000,
      knownWorkers: 1,
      reportedWorkers: 1,
      firstWorkerMs: 1,
      allReportedMs: 2,
      reconciledMs: 3_000,
    },
  },
};

/** The metrics in a response to `GET /metrics`, each with the labels of its first sample, except a bucket's bound. */
function parse(text: string): Exported[] {
  return [...text.matchAll(/^# TYPE (\S+) (\S+)\n\1(?:_bucket)?(\{.*\})?/gm)].map(
    ([, name = '', type = '', labels = '']) => ({
      name,
      type,
      labels: Array.from(labels.matchAll(/[{,](?!le=)(\w+)="/g), ([, label]) => label).join(', '),
    }),
  );
}

describe('docs/reference/metrics.md', () => {
  it('lists what a replica that leads exports, with type and labels', () => {
    const problems =
      backupSeries({ backups: { ...BackupState.decode(new Uint8Array()), lastMs: 1 } }) +
      problemSeries(ClusterStatus.decode(new Uint8Array()));
    const exported = parse(replicaMetrics(FIGURES) + problems + processSeries(process));
    expect(inOrder(documented.filter(({ name }) => !name.startsWith('baton_data_plane_')))).toEqual(
      inOrder(exported),
    );
  });

  it('says of which of them only a leader has', () => {
    const follower = replicaMetrics({ ...FIGURES, leader: undefined });
    const all = new Set(parse(follower).map(({ name }) => name));
    const rows = tableRows('docs/reference/metrics.md', 'Metric').filter(({ Metric = '' }) =>
      /^baton_(?!data_plane_)/.test(Metric),
    );
    const leaders = rows.filter(({ Meaning = '' }) => Meaning.startsWith('leader: '));
    expect(leaders.map(({ Metric }) => Metric)).toEqual(
      rows.map(({ Metric }) => Metric).filter((name) => !all.has(name ?? '')),
    );
  });

  it('lists what a data plane exports, with type and labels', () => {
    const metrics = new DataPlaneMetrics();
    // A series with a label has no sample before its first update.
    for (const instrument of Object.values(metrics)) {
      if (instrument instanceof Counter) instrument.inc('some');
      if (instrument instanceof SecondsHistogram) instrument.observe(1, 'some');
    }
    const tables = { endpoints: 0, unconfirmed: 0, functions: 0, keys: 0, unfollowed: 0, synced: false };
    const position = { endpointSeq: 0, specIndex: 0, term: 0 };
    const exported = parse(
      metrics.render({ inFlight: 0, queued: 0, rateBuckets: 0, ...tables, ...position }),
    );
    expect(inOrder(documented.filter(({ name }) => name.startsWith('baton_data_plane_')))).toEqual(
      inOrder(exported),
    );
  });

  it('lists every series that breaks the naming rule for counters as kept for compatibility, and so does its help text', async () => {
    const text = replicaMetrics(FIGURES) + (await nodeMetrics()());
    const all = [...text.matchAll(/^# HELP (\S+) (.*)\n# TYPE \1 (\S+)/gm)].map(
      ([, name = '', help, type]) => ({ name, help, type }),
    );
    const misnamed = all.filter(({ name, type }) => name.endsWith('_total') !== (type === 'counter'));
    const kept = tableRows('docs/reference/metrics.md', 'Old name');
    expect(Object.fromEntries(misnamed.map(({ name, help }) => [name, help]))).toEqual(
      Object.fromEntries(kept.map((row) => [row['Old name'], `Kept for compatibility; use ${row['Use']}`])),
    );
  });

  it('says of each what it means', () => {
    for (const row of tableRows('docs/reference/metrics.md', 'Metric'))
      expect(row['Meaning'], row['Metric']).not.toBe('');
  });
});

describe('the metrics of a replica', () => {
  it('have the same values under the old and the new name of a counter', () => {
    const dropped = new Map([
      ['heartbeat', 50],
      ['a "quoted"\nkind', 2],
    ]);
    const lines = replicaMetrics({ ...FIGURES, refusedWork: 7, dropped }).split('\n');
    for (const suffix of ['', '_total']) {
      expect(lines).toContain(`baton_loop_refused_work${suffix} 7`);
      expect(lines).toContain(`baton_dropped_messages${suffix}{kind="heartbeat"} 50`);
      expect(lines).toContain(`baton_dropped_messages${suffix}{kind="a \\"quoted\\"\\nkind"} 2`);
    }
  });

  it('include series whose value is zero', () => {
    const lines = replicaMetrics(FIGURES).split('\n');
    expect(lines).toContain('baton_raft_refused_messages_total 0');
    expect(lines).toContain('baton_reconstruction_phase{phase="announced"} 0');
    expect(lines).toContain('baton_reconstruction_phase{phase="reconciled"} 1');
  });
});
