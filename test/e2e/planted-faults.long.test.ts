/**
 * Plants faults side by side in one cluster, beside healthy functions that resemble them. Each row names the
 * built-in alerts and the shipped rules of a real Prometheus that fire, and no others may. It takes seven
 * minutes, because several rules wait for five.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Folder } from '../unit/cli/folder.ts';
import { Webhook } from '../upkeep/webhook.ts';
import { http, TestCluster, until } from './harness.ts';
import { Prometheus, PROMETHEUS_MISSING } from './prometheus.ts';

const RUN_MS = 345_000;

interface Row {
  readonly title: string;
  /** The function's name, or the id of the process that is killed. */
  readonly subject: string;
  /** The body of its handler, and code that runs at its load. */
  readonly handler?: string;
  readonly load?: string;
  readonly keys?: object;
  /** Its `n`th request. */
  readonly call?: (n: number) => Promise<unknown>;
  readonly everyMs?: number;
  /** The kinds of the built-in alerts about the subject. */
  readonly alerts: readonly string[];
  /** Rules with the function as a label, or with another label after a slash. */
  readonly rules: readonly string[];
  /** Rules that the fault reaches only near the end of the run. */
  readonly mayFire?: readonly string[];
}

const cluster = new TestCluster();
const prometheus = new Prometheus();
const receiver = new Webhook();
const folder = new Folder();

const post = (path: string, timeoutMs = 30_000): Promise<unknown> =>
  http(`${cluster.view.dataPlanes[0]?.url}/${path}`, { method: 'POST', timeoutMs });
const wait = (ms: number): string => `await new Promise((done) => setTimeout(done, ${ms}));`;

const FAULTS: readonly Row[] = [
  {
    title: 'a slow dependency: none, because only the owner knows which latency is too high',
    subject: 'slow',
    handler: wait(3_000),
    call: () => post('function/slow'),
    everyMs: 5_000,
    alerts: [],
    rules: [],
  },
  {
    title: 'a memory leak',
    subject: 'leak',
    load: 'const kept = []; setInterval(() => kept.push(Buffer.alloc(1 << 20, 1)), 400);',
    keys: { min: 1, memoryLimit: '128Mi' },
    alerts: ['crashes'],
    rules: ['BatonFunctionCrashes'],
  },
  {
    title: 'an exception on one route of three: no built-in alert, because most requests succeed',
    subject: 'route',
    handler: "if (request.url.endsWith('/0')) throw new Error('a bug');",
    call: (n) => post(`function/route/${n % 3}`),
    everyMs: 1_000,
    alerts: [],
    rules: ['BatonFunctionErrors'],
  },
  {
    title: 'an unhandled rejection: none, because callers get their responses, and the sandbox serves on',
    subject: 'rejection',
    handler: "void Promise.reject(new Error('forgotten'));",
    call: () => post('function/rejection'),
    everyMs: 5_000,
    alerts: [],
    rules: [],
  },
  {
    title: 'a blocked event loop',
    subject: 'blocked',
    handler: 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);',
    keys: { timeout: '3s' },
    call: () => post('function/blocked'),
    everyMs: 25_000,
    alerts: ['errors'],
    rules: ['BatonFunctionFailing'],
    mayFire: ['BatonFunctionErrors'],
  },
  {
    title: 'a wrong secret, at two requests a minute',
    subject: 'secret',
    handler: "if (env.PASSWORD !== 'right') throw new Error('the database refuses the password');",
    call: () => post('function/secret'),
    everyMs: 30_000,
    alerts: ['errors'],
    rules: ['BatonFunctionFailing'],
    mayFire: ['BatonFunctionErrors'],
  },
  {
    title: 'a full backlog',
    subject: 'backlog',
    handler: wait(500_000),
    keys: { timeout: '10m', async: { maxBacklog: 2, concurrency: 1 } },
    call: () => post('async-function/backlog'),
    everyMs: 2_000,
    alerts: ['backlog', 'errors'],
    rules: [
      'BatonBacklogFull',
      'BatonCallsRefused',
      'BatonFunctionErrors',
      'BatonFunctionFailing',
      'BatonProblem/backlog',
    ],
  },
  {
    title: 'a failing schedule',
    subject: 'schedule',
    handler: "throw new Error('a bug');",
    keys: { triggers: [{ every: '30s' }], async: { attempts: 1 } },
    alerts: ['dead-letters', 'errors'],
    rules: ['BatonDeadLetters', 'BatonFunctionFailing'],
    mayFire: ['BatonFunctionErrors'],
  },
  {
    title: 'a function at its max',
    subject: 'crowded',
    handler: wait(4_000),
    keys: { max: 1, concurrency: 1, queueTimeout: '3s' },
    call: () => post('function/crowded'),
    everyMs: 1_000,
    alerts: ['errors'],
    rules: [
      'BatonFunctionErrors',
      'BatonFunctionFailing',
      'BatonFunctionQueueing',
      'BatonNoCapacity/no-capacity',
    ],
  },
  { title: 'a dead worker', subject: 'w2', alerts: ['worker'], rules: ['BatonProblem/worker'] },
  { title: 'a dead data plane', subject: 'dp2', alerts: ['data-plane'], rules: ['BatonProblem/data-plane'] },
];

const control = (title: string, subject: string, row: Partial<Row>): Row => ({
  title: `healthy: ${title}`,
  subject,
  call: () => post(`function/${subject}`),
  alerts: [],
  rules: [],
  ...row,
});

const CONTROLS: readonly Row[] = [
  control('a deployment each minute, under traffic', 'deployed', {
    call: (n) =>
      n % 30 === 15
        ? deploy({ subject: 'deployed', keys: { env: { N: `${n}` } } })
        : post('function/deployed'),
    everyMs: 2_000,
  }),
  control('a scale to zero between requests', 'sleeper', {
    keys: { stableWindow: '5s', scaleToZeroGrace: '5s' },
    everyMs: 45_000,
  }),
  control('a long poll whose caller leaves, and mostly gets no event', 'poll', {
    handler: `if (!request.url.endsWith('/19')) ${wait(50_000)}`,
    call: (n) => post(`function/poll/${n % 20}`, 3_000),
    everyMs: 2_000,
  }),
  control('a quiet site with one error', 'quiet', {
    handler: "if (request.url.endsWith('/1')) throw new Error('once');",
    call: (n) => post(`function/quiet/${n}`),
    everyMs: 100_000,
  }),
];

const ROWS = [...FAULTS, ...CONTROLS];
const isProcess = ({ subject }: Row): boolean => subject === 'w2' || subject === 'dp2';

async function deploy({
  subject: name,
  load = '',
  handler = '',
  keys,
}: Pick<Row, 'subject' | 'load' | 'handler' | 'keys'>): Promise<void> {
  folder.write({
    [`${name}.js`]: `${load}\nexport default async (request, env) => { ${handler}\nreturn 'ok'; };`,
    [`${name}.yaml`]: JSON.stringify({ name, path: `${name}.js`, ...keys }),
  });
  await cluster.json('apply', '-f', folder.at(`${name}.yaml`));
}

async function keepCalling({ call, everyMs = RUN_MS }: Row): Promise<void> {
  for (let n = 0; n * everyMs < RUN_MS; n++) {
    // The faults make calls fail, and the callers of the long poll leave.
    void call?.(n).catch(() => undefined);
    await sleep(Math.min(everyMs, RUN_MS - n * everyMs));
  }
}

describe.skipIf(PROMETHEUS_MISSING !== '')(`planted faults${PROMETHEUS_MISSING}`, () => {
  /** As `kind/subject`. */
  let sent: string[] = [];
  /** The rules that have fired at any time. */
  let fired: { readonly rule: string; readonly name: string | undefined }[] = [];

  beforeAll(async () => {
    await Promise.all([
      receiver.open(),
      cluster.up('--replicas', '1', '--workers', '2', '--data-planes', '2'),
    ]);
    await prometheus.start(cluster, 5);
    await cluster.json('alerts', 'add', 'oncall', receiver.url);
    await until('health', async () => (await cluster.run('status', '--check')).code === 0);
    const { workers, dataPlanes } = cluster.view;
    cluster.kill(workers[1]?.pid ?? 0, dataPlanes[1]?.pid ?? 0);
    await until('the death of w2', async () =>
      (await cluster.status()).workers.some(({ state }) => state === 'dead'),
    );
    for (const row of ROWS) if (!isProcess(row)) await deploy(row);
    await Promise.all(ROWS.map(keepCalling));
    const alerts = receiver.messages.flatMap((message) => message.alerts);
    sent = [...new Set(alerts.map(({ id }) => id))];
    const rows = await prometheus.query('max_over_time(ALERTS{alertstate="firing"}[1h])');
    fired = rows.map(({ labels: { alertname, kind, outcome, function: name } }) => ({
      rule: [alertname, kind ?? outcome ?? []].flat().join('/'),
      name,
    }));
  }, 720_000);

  afterAll(async () => {
    await prometheus.stop();
    // It would wait for the call that blocks the backlog.
    cluster.kill(cluster.view.dataPlanes[0]?.pid ?? 0);
    await cluster.close();
    receiver.close();
    folder.remove();
  });

  it.for(ROWS.map((row) => [row.title, row] as const))(
    '%s',
    ([, { subject, alerts, rules, mayFire = [] }]) => {
      expect(sent.filter((id) => id.endsWith(`/${subject}`)).sort()).toEqual(
        alerts.map((kind) => `${kind}/${subject}`),
      );
      const own = fired.filter(({ rule, name }) =>
        name === undefined ? rules.includes(rule) : name === subject,
      );
      expect(
        [...new Set(own.map(({ rule }) => rule))].filter((rule) => !mayFire.includes(rule)).sort(),
      ).toEqual(rules);
    },
  );

  it('nothing else fires', () => {
    expect(sent.filter((id) => !ROWS.some(({ subject }) => id.endsWith(`/${subject}`)))).toEqual([]);
    const expected = new Set(FAULTS.flatMap(({ rules }) => rules));
    expect(fired.filter(({ rule, name }) => name === undefined && !expected.has(rule))).toEqual([]);
  });

  it('the alerts name the causes', async () => {
    const messages = receiver.messages
      .flatMap(({ alerts }) => alerts.map(({ message }) => message))
      .join('\n');
    expect(messages).toContain('the backlog of backlog is full');
    expect(messages).toMatch(/function leak has crashed 3 times .* memory/);
    expect((await cluster.run('logs', 'blocked')).stdout).toContain(
      'accepts connections but does not respond',
    );
  });
});
