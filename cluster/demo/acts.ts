/** The steps of the demo; each returns its measurements. */
import { spawnSync } from 'node:child_process';
import { Agent } from 'node:http';
import { systemClock } from '../../src/os/clock.ts';
import { until } from '../../src/lib/waiting.ts';
import { getJson } from '../../src/hosting/local/readiness.ts';
import { distribution, round, type Distribution } from '../testbed/latencies.ts';
import type { Sample } from '../testbed/load.ts';
import { call } from '../testbed/request.ts';
import type { Stage } from './stage.ts';

interface FunctionRow {
  readonly name: string;
  readonly ready: number;
  readonly desired: number;
}

interface StatusView {
  readonly replicas: readonly {
    readonly id: string;
    readonly appliedIndex: number;
    readonly stateHash: string;
  }[];
  readonly functions: readonly FunctionRow[];
}

const COLD_FUNCTIONS = 6;
const HAS_PYTHON = spawnSync('python3', ['--version']).status === 0;
/** Paths by name. */
const EXAMPLES = { hello: 'hello.ts', stream: 'stream.js', ...(HAS_PYTHON && { python: 'python' }) };

export async function deployExamples(stage: Stage): Promise<{ deployMs: number }> {
  const times: number[] = [];
  if (!HAS_PYTHON) stage.say('       skipping python: python3 is not installed');
  for (const [name, path] of Object.entries(EXAMPLES)) {
    const beganMs = performance.now();
    const { generation } = await stage.deploy(path, name);
    times.push(performance.now() - beganMs);
    stage.say(
      `       ${name}, generation ${generation}, in ${Math.round(times.at(-1) ?? 0)} ms (includes one trial start)`,
    );
  }
  return { deployMs: round(Math.max(...times)) };
}

/** Functions that are deployed without a trial, so that they have no sandbox, and then called. */
export async function coldAndWarm(stage: Stage): Promise<{ cold: Distribution; warm: Distribution }> {
  const names = Array.from({ length: COLD_FUNCTIONS }, (_, i) => `cold-${i + 1}`);
  await Promise.all(names.map((name) => stage.deploy('hello.ts', name, '--no-trial')));
  const cold: number[] = [];
  for (const [i, name] of names.entries()) {
    const urls = stage.urls(name);
    const { status, ms } = await call(urls[i % urls.length] ?? '');
    if (status === 200) cold.push(ms);
  }
  const warm: number[] = [];
  let failures = 0;
  const agent = new Agent({ keepAlive: true });
  for (const name of Object.keys(EXAMPLES)) {
    for (const url of stage.urls(name)) {
      const path = name === 'stream' ? `${url}?lines=3&every=1` : url;
      for (let i = 0; i < 20; i++) {
        const { status, ms } = await call(path, { agent });
        if (status !== 200) failures++;
        else if (name === 'hello') warm.push(ms);
      }
    }
  }
  agent.destroy();
  stage.promise(
    'every cold request succeeded',
    cold.length === names.length,
    `${cold.length} of ${names.length}`,
  );
  stage.promise(
    'every warm request succeeded, through both data planes',
    failures === 0,
    `${failures} failures`,
  );
  const result = { cold: distribution(cold), warm: distribution(warm) };
  stage.say(`       cold p50 ${result.cold.p50} ms, warm p50 ${result.warm.p50} ms`);
  return result;
}

/** Slow requests, more at once than one sandbox should get. */
export async function scaleOut(stage: Stage): Promise<{ scaleOutTo: number; scaleOutMs: number }> {
  await stage.deploy('stream.js', 'busy', '--concurrency', '2', '--max', '6');
  const beganMs = performance.now();
  const load = stage.traffic('/function/busy?lines=4&every=60', 6, 5);
  const reached = await stage.cluster
    .until('scale-out of busy', 15_000, async () => {
      const { functions } = (await stage.cluster.baton('status')) as StatusView;
      const ready = functions.find(({ name }) => name === 'busy')?.ready ?? 0;
      return ready >= 3 && ready;
    })
    .catch(() => 0);
  const scaleOutMs = round(performance.now() - beganMs);
  await load.stop();
  const failures = load.samples.filter(({ failure }) => failure !== '');
  stage.promise(
    'a function under load gets more sandboxes',
    reached >= 3,
    `${reached} after ${Math.round(scaleOutMs)} ms`,
  );
  stage.promise(
    'no request failed during the scale-out',
    failures.length === 0,
    `${failures.length} of ${load.samples.length}`,
  );
  return { scaleOutTo: reached, scaleOutMs };
}

export interface Failover {
  readonly newLeaderMs: number;
  readonly firstColdStartMs: number;
  readonly registrationMs: number;
  readonly warmRequests: number;
  readonly warmFailures: number;
  readonly warmP50Ms: number;
  readonly warmMaxMs: number;
  readonly catchUpMs: number;
}

/** kill -9 of the leader under constant warm load. */
export async function failover(
  stage: Stage,
): Promise<{ failover: Failover; samples: readonly Sample[]; killAtMs: number }> {
  await stage.deploy('hello.ts', 'never-started', '--no-trial');
  const leader = await stage.cluster.until('a leader', 5_000, () => stage.cluster.leader());
  const others = stage.cluster.ids('replica').filter((id) => id !== leader.id);
  const artifact = await helloSpec(stage, stage.cluster.httpOf(leader.id) ?? '');
  const beganMs = performance.now();
  const load = stage.traffic('/function/hello', 3, 10);
  await stage.cluster.pause(1_500);
  stage.say(`       kill -9 of the leader ${leader.id} (pid ${leader.pid}, term ${leader.term}) under load`);
  const killedMs = performance.now();
  const killing = stage.cluster.kill(leader.id);
  const since = (): number => round(performance.now() - killedMs);
  const hasSuccessor = async (): Promise<number | false> =>
    ((await stage.cluster.leader(others))?.term ?? 0) > leader.term && since();
  const [elected, cold, registered] = await Promise.all([
    until(systemClock, hasSuccessor, { what: 'a new leader', everyMs: 2, timeoutMs: 10_000 }),
    call(stage.urls('never-started')[0] ?? '', { timeoutMs: 20_000 }).then(({ status }) => ({
      status,
      ms: since(),
    })),
    register(stage, stage.cluster.httpOf(others[0] ?? '') ?? '', artifact).then(({ status, body }) => ({
      status,
      body,
      ms: since(),
    })),
    killing,
  ]);
  await stage.cluster.until(
    'a thousand warm requests',
    20_000,
    () => load.samples.length >= 1_200 && since() > 2_000,
  );
  await load.stop();
  const failures = load.samples.filter(({ failure }) => failure !== '');
  const catchUpMs = await bringBack(stage, leader.id);
  const latencies = distribution(load.samples.map(({ ms }) => ms));
  stage.promise(
    'no warm request failed',
    failures.length === 0,
    `${failures.length} of ${load.samples.length}${failures[0] === undefined ? '' : ` (${failures[0].failure})`}`,
  );
  stage.promise('a new leader is elected promptly', elected <= 1_000, `after ${elected} ms`);
  stage.promise(
    'a function that never ran starts under the new leader',
    cold.status === 200,
    `after ${cold.ms} ms`,
  );
  stage.promise(
    'a registration is acknowledged',
    registered.status === 200,
    `after ${registered.ms} ms${registered.status === 200 ? '' : `: ${registered.body}`}`,
  );
  return {
    samples: load.samples,
    killAtMs: killedMs - beganMs,
    failover: {
      newLeaderMs: elected,
      firstColdStartMs: cold.ms,
      registrationMs: registered.ms,
      warmRequests: load.samples.length,
      warmFailures: failures.length,
      warmP50Ms: latencies.p50,
      warmMaxMs: latencies.max,
      catchUpMs,
    },
  };
}

async function helloSpec(stage: Stage, http: string): Promise<object> {
  const fn = (await getJson(`${http}/v1/functions/hello`, stage.cluster.config.tokens.api)) as
    { spec: object } | undefined;
  stage.promise(
    'the API returns the deployed function',
    fn !== undefined,
    fn === undefined ? 'no response' : 'GET /v1/functions/hello',
  );
  return fn?.spec ?? {};
}

function register(stage: Stage, http: string, spec: object): Promise<{ status: number; body: string }> {
  return call(`${http}/v1/functions/after-the-kill?trial=false`, {
    method: 'PUT',
    headers: {
      'content-type': 'application/json',
      authorization: `Bearer ${stage.cluster.config.tokens.api}`,
    },
    body: JSON.stringify({ ...spec, name: 'after-the-kill' }),
  });
}

export async function bringBack(stage: Stage, id: string): Promise<number> {
  const beganMs = performance.now();
  await stage.cluster.start(id);
  const caughtUp = await stage.cluster
    .until('equal state on all replicas', 15_000, async () => {
      const { replicas } = (await stage.cluster.baton('status')) as StatusView;
      return replicas.length === 3 && new Set(replicas.map(({ stateHash }) => stateHash)).size === 1;
    })
    .catch(() => false);
  const ms = round(performance.now() - beganMs);
  stage.promise(`${id} restarted with the same state as the others`, caughtUp, `after ${Math.round(ms)} ms`);
  return ms;
}

export async function scaleToZero(stage: Stage): Promise<{ scaleToZeroMs: number }> {
  const beganMs = performance.now();
  const isIdle = await stage.cluster
    .until('scale to zero', 40_000, async () => {
      const { functions } = (await stage.cluster.baton('status')) as StatusView;
      await stage.cluster.pause(200);
      return functions.every(({ ready }) => ready === 0);
    })
    .catch(() => false);
  const ms = round(performance.now() - beganMs);
  stage.promise('idle functions scale to zero', isIdle, `after ${Math.round(ms)} ms`);
  return { scaleToZeroMs: ms };
}
