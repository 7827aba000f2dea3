/** The time to exit of sandboxes with `stopFirst`. The tests mostly wait, so they run side by side. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { callInLoops, http, TestCluster, until } from './harness.ts';

/** A sandbox then has 14 s to exit. A quarter is about 5 s. */
const QUEUE_TIMEOUT = 'queueTimeout=21s';
const SAVE_MS = 7_000;
const WORK_MS = 16_000;
const WAIT_MS = 60_000;
const KILL = /was killed.*exit at SIGTERM, or raise its timeout.*queueTimeout/;

/** Without `SAVE_MS`, a timer keeps the first version running, as a database pool does. */
const AT_SIGTERM = `process.on('SIGTERM', () => {
  console.log('SIGTERM');
  if (process.env.VERSION !== '1') process.exit(0);
  else if (process.env.SAVE_MS === undefined) setInterval(() => {}, 1000);
  else setTimeout(() => (console.log('saved'), process.exit(0)), Number(process.env.SAVE_MS));
});`;
const SOURCES = {
  program: `import { createServer } from 'node:http';
    createServer((_, response) => response.end(process.env.VERSION)).listen(process.env.PORT, process.env.HOST);
    ${AT_SIGTERM}`,
  handler: `export default (request, env, ctx) => {
      const work = () => new Promise((resolve) => setTimeout(resolve, ${WORK_MS}));
      if (request.method === 'POST') ctx.waitUntil(work().then(() => console.log('invoiced')));
      return env.VERSION;
    };
    ${AT_SIGTERM}`,
  /** A POST ends when a GET has arrived. The first version never responds to that. */
  poll: `let onPoll;
    export default async (request, env) => {
      console.log(request.method);
      if (request.method === 'POST') await new Promise((resolve) => (onPoll = resolve));
      else if (env.VERSION === '1') await new Promise(() => onPoll());
      return env.VERSION;
    };`,
};
type Kind = keyof typeof SOURCES;

vi.setConfig({ maxConcurrency: 10, testTimeout: 120_000 });

const cluster = new TestCluster();

async function deploy(name: string, kind: Kind, version: number, ...flags: string[]): Promise<void> {
  const directory = join(cluster.dir, kind);
  const keys = ['--stop-first', '--timeout', '10m', '--set', QUEUE_TIMEOUT, '--env', `VERSION=${version}`];
  const code =
    kind === 'program' ? [directory, '--', process.execPath, 'main.mjs'] : [join(directory, 'main.mjs')];
  const ran = await cluster.run('deploy', '--name', name, ...keys, ...flags, ...code);
  expect(ran.code, ran.stderr).toBe(0);
}

const visit = (name: string, method = 'GET') =>
  http(`${cluster.view.dataPlanes[0]?.url}/function/${name}`, { method, timeoutMs: WAIT_MS });

const logOf = async (name: string): Promise<string> => (await cluster.run('logs', name)).stdout;

const untilLogged = (name: string, line: RegExp) =>
  until(`${line} in the log of ${name}`, async () => line.test(await logOf(name)), WAIT_MS);

/** Sends visitors during the work, and returns the responses of those that were not served. */
async function failuresDuring(name: string, work: () => Promise<unknown>): Promise<string[]> {
  const { load, responses } = callInLoops(2, 200, () => visit(name));
  try {
    await work();
  } finally {
    await load.stop();
  }
  return responses.filter((response) => !response.startsWith('200 '));
}

async function untilKillIsNamed(name: string): Promise<void> {
  await untilLogged(name, KILL);
  const events = async (): Promise<string> => (await cluster.run('events', '--function', name)).stdout;
  await until(`the event of ${name}`, async () =>
    /killed .*SIGTERM.*queueTimeout and timeout/.test(await events()),
  );
}

/** Only the function of the drain runs on w2. */
beforeAll(async () => {
  await cluster.up('--data-planes=1', '--workers=2');
  for (const [kind, source] of Object.entries(SOURCES)) {
    mkdirSync(join(cluster.dir, kind));
    writeFileSync(join(cluster.dir, kind, 'main.mjs'), source);
  }
  await cluster.json('cordon', 'w1');
  await deploy('drained', 'program', 1);
  await cluster.json('uncordon', 'w1');
  await cluster.json('cordon', 'w2');
});
afterAll(() => cluster.close());

describe.concurrent('a handover', () => {
  describe.each(['program', 'handler'] as const)('of a %s that never exits', (kind) => {
    it('serves all visitors', async () => {
      const name = `visited-${kind}`;
      await deploy(name, kind, 1);
      expect(await failuresDuring(name, () => deploy(name, kind, 2))).toEqual([]);
      await untilKillIsNamed(name);
    });

    it('ends without any', async () => {
      const name = `alone-${kind}`;
      await deploy(name, kind, 1);
      await deploy(name, kind, 2);
      await untilKillIsNamed(name);
      expect((await visit(name)).body).toBe('2');
    });

    it('serves one who arrives after an idle stop has begun', async () => {
      const name = `idle-${kind}`;
      await deploy(name, kind, 1, '--set', 'stableWindow=1s', '--set', 'scaleToZeroGrace=0s');
      await untilLogged(name, /SIGTERM/);
      expect(await visit(name)).toMatchObject({ status: 200, body: '1' });
      await untilKillIsNamed(name);
    });
  });

  it('in a drain serves all visitors', async () => {
    expect(await failuresDuring('drained', () => cluster.json('drain', 'w2'))).toEqual([]);
    await untilKillIsNamed('drained');
    // Its next sandbox would delay the end of the cluster.
    await cluster.json('delete', 'drained');
  });

  it('waits for the work of waitUntil, even beyond the time of a program', async () => {
    await deploy('invoices', 'handler', 1, '--env', 'SAVE_MS=0');
    await visit('invoices', 'POST');
    await deploy('invoices', 'handler', 2);
    expect(await logOf('invoices')).toMatch(/invoiced.*SIGTERM.*saved/s);
  });

  it('waits for a program that saves its state at SIGTERM', async () => {
    await deploy('ledger', 'program', 1, '--env', `SAVE_MS=${SAVE_MS}`);
    expect(await failuresDuring('ledger', () => deploy('ledger', 'program', 2))).toEqual([]);
    expect(await logOf('ledger')).toMatch(/saved/);
  });

  it('does not wait for the handler of a GET that went to the successor, in spite of a limit', async () => {
    await deploy('polled', 'poll', 1, '--concurrency', '2');
    const write = visit('polled', 'POST');
    await untilLogged('polled', /POST/);
    const deployed = deploy('polled', 'poll', 2, '--concurrency', '2');
    await until(
      'the wait',
      async () => /polled.*waiting for/.test((await cluster.run('status')).stdout),
      WAIT_MS,
    );
    const [polled, written] = await Promise.all([visit('polled'), write, deployed]);
    expect([written.body, polled.body]).toEqual(['1', '2']);
    expect(await logOf('polled')).not.toMatch(KILL);
  });
});

it('a handover serves all visitors if the leader is killed while a program does not exit', async () => {
  await deploy('orphaned', 'program', 1);
  const { leader } = await cluster.status();
  const failures = await failuresDuring('orphaned', async () => {
    const deployed = deploy('orphaned', 'program', 2);
    await untilLogged('orphaned', /SIGTERM/);
    cluster.kill(cluster.view.replicas.find(({ id }) => id === leader)?.pid ?? 0);
    await deployed;
  });
  expect(failures).toEqual([]);
  expect((await visit('orphaned')).body).toBe('2');
  await untilKillIsNamed('orphaned');
});
