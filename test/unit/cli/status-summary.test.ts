/** `baton status` at a terminal: health first, then problems, then the parts of the cluster. */
import { describe, expect, it } from 'vitest';
import { problemsOf, type LocalProcesses } from '../../../src/api/resources/problems/health.ts';
import {
  ClusterStatus,
  DataPlane,
  Event,
  FunctionScale,
  Reconstruction,
  Replica,
  Worker,
} from '../../../src/wire/gen/baton/api/v1/api.ts';
import { message, outputOf, SCREEN } from './screen.ts';

const replica = (id: string, changes: Partial<Replica> = {}): Replica =>
  message(Replica, {
    ...{ id, role: id === 'r1' ? 'leader' : 'follower', term: 2, appliedIndex: 100, stateHash: 'abc' },
    ...{ voter: true, reachable: ['r1', 'r2', 'r3'], version: '0.2.0', ...changes },
  });
const worker = (id: string, changes: Partial<Worker> = {}): Worker =>
  message(Worker, {
    id,
    state: 'alive',
    sandboxes: 1,
    allocatedMemoryMib: 64,
    memoryMib: 2048,
    driver: 'process',
    version: '0.2.0',
    ...changes,
  });
const plane = (id: string, live = true): DataPlane =>
  message(DataPlane, { id, live, url: `http://${id}:8080`, version: '0.2.0' });
const fn = (name: string, ready: number, starting: number, desired: number): FunctionScale =>
  message(FunctionScale, { name, ready, starting, desired, generation: 1 });

const HEALTHY = message(ClusterStatus, {
  cluster: 'shop',
  leader: 'r1',
  term: 2,
  commitIndex: 100,
  replicas: ['r1', 'r2', 'r3'].map((id) => replica(id)),
  dataPlanes: [plane('dp1'), plane('dp2')],
  workers: [worker('w2'), worker('w1')],
  functions: [fn('hello', 2, 0, 2)],
  reconstruction: message(Reconstruction, { phase: 'reconciled', cause: 'timeout', ageMs: 9_000 }),
});
const NO_LEADER = { leader: '', reconstruction: undefined, dataPlanes: [], workers: [], functions: [] };

const withR3 = (changes: Partial<Replica>): Partial<ClusterStatus> => ({
  replicas: [replica('r1'), replica('r2'), replica('r3', changes)],
});
const withW2 = (changes: Partial<Worker>): Partial<ClusterStatus> => ({
  workers: [worker('w1'), worker('w2', changes)],
});
const status = (changes: Partial<ClusterStatus>, ...flags: string[]): Promise<string> =>
  outputOf({ getStatus: { ...HEALTHY, ...changes } }, SCREEN, 'status', ...flags);
const problems = (changes: Partial<ClusterStatus>, local?: LocalProcesses): string[] =>
  problemsOf({ ...HEALTHY, ...changes }, local, { events: [], nowMs: 0 }).map(
    ({ tone, text }) => `${tone}: ${text}`,
  );

it('names a database outside a volume, and the cluster stays healthy', async () => {
  const unsavedDatabases = { paths: ['data/a.db'] };
  const functions = Array.from({ length: 12 }, (_, i) => ({ ...fn(`f${i}`, 1, 0, 1), unsavedDatabases }));
  const text = await status({ functions }, '--check');
  expect(text).toMatch(/is healthy.*Unsaved data +function f0 .* data\/a\.db .*2 more functions/s);
  expect(JSON.parse(await status({ functions: functions.slice(0, 1) }, '--json'))).toMatchObject({
    health: 'healthy',
    functions: [{ name: 'f0', unsavedDatabases }],
  });
});

describe('the summary', () => {
  it('of a healthy cluster opens with its health, and shows the versions', async () => {
    expect(await status({})).toMatchInlineSnapshot(`
      "Cluster shop is healthy: 3 replicas, 2 data planes, 2 workers, 1 function

      Leader  r1 for 9s (term 2), elected after a heartbeat timeout

      REPLICA  ROLE      TERM  APPLIED  VERSION
      r1       leader    2     100      0.2.0
      r2       follower  2     100      0.2.0
      r3       follower  2     100      0.2.0

      DATA PLANE  LIVE  IN FLIGHT  URL              VERSION
      dp1         yes   0          http://dp1:8080  0.2.0
      dp2         yes   0          http://dp2:8080  0.2.0

      WORKER  STATE  SANDBOXES  MEMORY     VERSION
      w1      alive  1          64/2048Mi  0.2.0
      w2      alive  1          64/2048Mi  0.2.0

      FUNCTION  READY  GENERATION
      hello     2/2    1
      "
    `);
  });

  it('of a degraded cluster lists the problems first', async () => {
    const text = await status({
      ...withR3({ role: 'unreachable', version: '' }),
      ...withW2({ cordoned: true }),
    });
    expect(text.split('\n\n').slice(0, 4).join('\n\n')).toMatchInlineSnapshot(`
      "Cluster shop is degraded: 2 problems

        ! replica r3 is unreachable
          check the process and its gRPC address
        ! worker w2 is cordoned
          after maintenance: baton uncordon w2

      Leader  r1 for 9s (term 2), elected after a heartbeat timeout

      REPLICA  ROLE         TERM  APPLIED  VERSION
      r1       leader       2     100      0.2.0
      r2       follower     2     100      0.2.0
      r3       unreachable  -     -        -"
    `);
  });

  it('of a cluster without a leader calls it unhealthy', async () => {
    expect(await status(NO_LEADER)).toMatch(/^Cluster shop is unhealthy: 1 problem\n\n {2}! no leader: /);
  });

  it('names few of many workers with one version, and lists those with another first', async () => {
    const workers = Array.from({ length: 300 }, (_, i) =>
      worker(`w${i + 1}`, i === 299 ? { version: '' } : {}),
    );
    expect(problems({ workers })).toEqual([
      expect.stringMatching(
        /^warning: processes run different versions: 0\.2\.0 \(r1, .{0,80} more\), unknown \(w300\)$/,
      ),
    ]);
    expect(await status({ workers })).toMatch(/VERSION\nw300 .* -\nw1 /);
  });

  it('shows the next certificate expiry, which becomes a problem when it is near', async () => {
    const DAY_MS = 86_400_000;
    const expiring = (kind: string, days: number, fromMs = 0): Partial<ClusterStatus> => {
      const expiresMs = fromMs + days * DAY_MS;
      return {
        earliestCertificate: {
          owner: 'dp1',
          kind,
          subject: 'shop',
          expiresMs,
          warnMs: expiresMs - 30 * DAY_MS,
        },
      };
    };
    expect(await status(expiring('process', 60.5, Date.now()))).toMatch(
      /is healthy[^]*\nNext expiry +the certificate of dp1 expires in 60d, on /,
    );
    expect(problems(expiring('authority', 12))).toEqual([
      'warning: the certificate authority "shop" of dp1 expires in 12d, on 1970-01-13 00:00 UTC',
    ]);
    expect(problems(expiring('caller', -1))).toEqual([
      'bad: the caller certificate "shop" of dp1 expired on 1969-12-31 00:00 UTC',
    ]);
  });

  it('cuts long tables but keeps the rows with a problem; -o wide shows all', async () => {
    const workers = Array.from({ length: 30 }, (_, i) => worker(`w${i + 1}`, { cordoned: i === 29 }));
    expect(await status({ workers })).toMatch(/\nw30 +alive, cordoned.*\n(w\d .*\n){9}… and 20 more/);
    expect((await status({ workers }, '-o', 'wide')).match(/^w\d+ /gm)).toHaveLength(30);
  });

  it('has colors if the terminal has', async () => {
    const text = await outputOf({ getStatus: HEALTHY }, { ...SCREEN, hasColor: true }, 'status');
    expect(text).toContain('\u001b[1;32mhealthy\u001b[0m');
  });

  it('is not printed to a pipe, or with -o json or -o yaml', async () => {
    const piped = (...flags: string[]): Promise<string> =>
      outputOf({ getStatus: HEALTHY }, undefined, 'status', ...flags);
    expect(await piped()).toMatch(
      /^shop: leader r1, term 2, commit 100, reconciled\nterm 2 for 9 s .*\n\nREPLICAS\n/,
    );
    for (const format of ['json', 'yaml'])
      expect(await status({}, '-o', format)).toBe(await piped('-o', format));
  });
});

it('shows the stored version, and a failed check at a terminal, in a pipe and in JSON', async () => {
  const problem = { kind: 'disk', severity: 'critical', message: 'the disk is full', hint: 'make room' };
  const getStatus = { ...HEALTHY, storedVersion: '0.4', problems: [problem] };
  expect(await status(getStatus)).toMatch(
    /is unhealthy: 1 problem[^]*Stored version +0\.4, so replicas cannot be/,
  );
  expect(await outputOf({ getStatus }, undefined, 'status')).toContain(
    '\nunhealthy: the disk is full — make room\n',
  );
  expect(JSON.parse(await status(getStatus, '--json'))).toMatchObject({
    health: 'unhealthy',
    storedVersion: '0.4',
    problems: [{ severity: 'critical', message: 'the disk is full', hint: 'make room' }],
  });
});

describe('a problem', () => {
  it('of a cluster that has not started names the replicas that are missing', () => {
    const empty = (id: string): Replica => replica(id, { role: 'follower', term: 0, voter: false });
    const first = (...replicas: Replica[]): string | undefined => problems({ ...NO_LEADER, replicas })[0];
    expect(first(empty('r1'), empty('r2'), replica('r3', { role: 'unreachable' }))).toBe(
      'bad: no leader: the running replicas have no data, and wait for r3',
    );
    expect(first(empty('r1'), empty('r2'), empty('r3'))).toBe('bad: no leader: no replica has any data');
    expect(first(empty('r1'), empty('r2'), replica('r3'))).toBe(
      'bad: no leader: r1 has lost its data; r2 has lost its data',
    );
    expect(first(empty('r1'), replica('r2'), replica('r3'))).toContain('running sandboxes keep serving');
  });

  it('is a clock of the cluster that differs from this machine’s', () => {
    expect(problems({ wallMs: 7_200_000 })).toEqual([
      "warning: the clock of the cluster is 2h ahead of this machine's",
    ]);
  });

  it.each<[string, Partial<ClusterStatus>]>([
    ['warning: replica r3 is unreachable', withR3({ role: 'unreachable', appliedIndex: 0, version: '' })],
    ['warning: replica r3 is 60 entries behind', withR3({ appliedIndex: 40, stateHash: 'old' })],
    ['warning: replica r3 is rejoining without a vote', withR3({ voter: false, appliedIndex: 0 })],
    [
      'warning: replica r2 is not connected to the leader',
      { replicas: [replica('r1', { reachable: ['r1', 'r3'] }), replica('r2'), replica('r3')] },
    ],
    ['bad: the state of replica r3 differs from that of the majority', withR3({ stateHash: 'x' })],
    [
      'warning: processes run different versions: 0.2.0 (r1, r2, dp1, dp2, w2, w1), 0.1.0 (r3)',
      withR3({ version: '0.1.0' }),
    ],
    ['warning: worker w2 is missing heartbeats', withW2({ state: 'silent' })],
    ['warning: worker w2 is dead', withW2({ state: 'dead', cordoned: true })],
    ['warning: worker w2 is cordoned', withW2({ cordoned: true })],
    ['warning: worker w2 is draining', withW2({ cordoned: true, draining: true })],
    ['bad: no worker can start sandboxes', { workers: [] }],
    [
      'warning: data plane dp2 is not reporting to the leader',
      { dataPlanes: [plane('dp1'), plane('dp2', false)] },
    ],
    ['bad: no data plane is live', { dataPlanes: [] }],
    [
      'warning: functions a, b are failing: no sandbox is ready',
      { functions: [fn('a', 0, 0, 1), fn('b', 0, 1, 2)] },
    ],
    ['warning: function a is below the desired scale', { functions: [fn('a', 1, 0, 3)] }],
    [
      'warning: the leader is rebuilding its state: 1 of 2 workers have reported',
      {
        reconstruction: message(Reconstruction, {
          phase: 'known-workers',
          reportedWorkers: 1,
          knownWorkers: 2,
        }),
      },
    ],
  ])('is reported once: %s', (expected, changes) => {
    expect(problems(changes)).toEqual([expected]);
  });

  it('is not a cold start, an idle function or a follower that is one heartbeat behind', () => {
    const functions = [fn('cold', 0, 1, 1), fn('idle', 0, 0, 0)];
    expect(problems({ functions, ...withR3({ appliedIndex: 99, stateHash: 'old' }) })).toEqual([]);
  });

  it.each([
    ['a', 5_000, 'degraded'],
    ['a', 600_000, 'healthy'],
    ['b', 5_000, 'healthy'],
  ])('is a start of a that retries a recent failure: %s failed %i ms ago, %s', async (name, msAgo, state) => {
    const rows = [message(Event, { kind: 'start-failed', function: name, wallMs: Date.now() - msAgo })];
    const replies = { getStatus: { ...HEALTHY, functions: [fn('a', 0, 1, 1)] }, listEvents: { rows } };
    expect(await outputOf(replies, SCREEN, 'status')).toContain(`Cluster shop is ${state}:`);
    expect(JSON.parse(await outputOf(replies, undefined, 'status', '--json'))).toMatchObject({
      health: state,
    });
  });

  it('that stops calls comes before the others', () => {
    expect(problems({ ...withR3({ voter: false }), dataPlanes: [] })[0]).toBe('bad: no data plane is live');
  });

  it('of a local cluster is also a process that is stopped, or unknown to the leader', () => {
    const processes = (pids: Record<string, number>): LocalProcesses['nats'] =>
      Object.entries(pids).map(([id, pid]) => ({ id, pid }));
    const local = {
      nats: processes({ n1: 1, n2: 0 }),
      replicas: processes({ r1: 2, r2: 3, r3: 0 }),
      dataPlanes: processes({ dp1: 4, dp2: 5, dp3: 6 }),
      workers: processes({ w1: 7, w2: 0 }),
    };
    expect(problems({ ...withR3({ role: 'unreachable' }), ...withW2({ state: 'dead' }) }, local)).toEqual([
      'warning: NATS server n2 is not running',
      'warning: replica r3 is not running',
      'warning: data plane dp3 is not reporting to the leader',
      'warning: worker w2 is not running',
    ]);
  });
});

it('shows the used memory of a worker’s host, and its reserve of stem cells, at a terminal, in a pipe and as JSON', async () => {
  const memory = { usedMemoryMib: 700, hostMemoryMib: 4_096, reserveCells: 20, reserveMemoryMib: 320 };
  const replies = { getStatus: { ...HEALTHY, ...withW2(memory) } };
  for (const screen of [SCREEN, undefined])
    expect(await outputOf(replies, screen, 'status')).toMatch(/^w2 .* 700\/4096Mi +20 \(320Mi\)/m);
  expect(JSON.parse(await outputOf(replies, undefined, 'status', '--json'))).toMatchObject({
    workers: [{ id: 'w1' }, { id: 'w2', ...memory }],
  });
});
