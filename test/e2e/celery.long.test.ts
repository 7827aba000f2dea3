/**
 * A running job of a real Celery worker survives the stop of its process. Needs redis-server, and pip's
 * registry.
 */
import { spawn } from 'node:child_process';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { Sandbox } from '../../src/api/client/client.ts';
import { Obstacle } from '../../src/lib/waiting.ts';
import { isOnPath } from '../../src/os/machine.ts';
import { freeRange } from '../fixtures/free-range.ts';
import { Folder } from '../unit/cli/folder.ts';
import { TestCluster, until } from './harness.ts';

const WAIT_MS = 60_000;

/** The job ends two seconds after its worker's shutdown has begun. */
const TASKS = `import multiprocessing, os, time
from celery import Celery, signals
app = Celery(broker=os.environ["BROKER"])
stopping = multiprocessing.RawValue("b", 0)

@signals.worker_shutting_down.connect
def on_shutdown(**_): stopping.value = 1

@app.task
def job(name):
    print(f"began {name}")
    while not stopping.value: time.sleep(0.1)
    time.sleep(2)
    print(f"completed {name}")
`;

it.runIf(isOnPath('redis-server'))(
  'a job survives a restart, a deployment and a drain',
  { timeout: 600_000 },
  async () => {
    const cluster = new TestCluster();
    const folder = new Folder();
    onTestFinished(() => cluster.close().finally(() => folder.remove()), WAIT_MS);
    const { from: port } = await freeRange(1);
    const redis = spawn('redis-server', ['--bind', '127.0.0.1', '--port', `${port}`, '--save', ''], {
      stdio: 'ignore',
    });
    onTestFinished(() => void redis.kill());
    vi.stubEnv('BATON_TEST_REGISTRIES', '1');
    onTestFinished(() => void vi.unstubAllEnvs());
    await cluster.up('--replicas', '1', '--data-planes', '1', '--workers', '2');
    folder.write({
      'jobs/tasks.py': TASKS,
      'jobs/requirements.txt': 'celery[redis]>=5,<6\n',
      'jobs/Procfile': 'worker: celery -A tasks worker --concurrency 1\n',
    });
    const deploy = (variable: string): Promise<unknown> =>
      cluster.json('deploy', folder.at('jobs'), '--scale', 'worker=1', '--env', variable);
    const logged = (pattern: string): Promise<string> =>
      until(
        pattern,
        async () => {
          const { stdout } = await cluster.run('logs', 'jobs');
          return new RegExp(pattern).exec(stdout)?.[0] ?? new Obstacle(stdout);
        },
        WAIT_MS,
      );
    const drain = async (): Promise<unknown> => {
      const rows = await cluster.json<Sandbox[]>('get', 'sandboxes');
      return cluster.json('drain', rows.find(({ process }) => process === 'worker')?.worker ?? '');
    };
    await deploy(`BROKER=redis://localhost:${port}`);

    const stops = {
      restart: () => cluster.json('restart', 'jobs'),
      deployment: () => deploy('VERSION=2'),
      drain,
    };
    for (const [name, stop] of Object.entries(stops)) {
      const queued = await cluster.run(
        'run',
        'jobs',
        '--',
        `celery -A tasks call tasks.job --args '["${name}"]'`,
      );
      expect(queued.code, queued.stderr).toBe(0);
      await logged(`began ${name}`);
      await stop();
      expect(await logged(`completed ${name}|WorkerLostError`)).toBe(`completed ${name}`);
    }
  },
);
