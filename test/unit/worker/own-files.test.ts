/** Functions may write to the directory that they run in: one that spoils it starts again all the same. */
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { create as pack } from 'tar';
import { expect, it, onTestFinished, vi } from 'vitest';
import { processExit } from '../../../src/core/model/messages/exit.ts';
import { ArtifactCache } from '../../../src/sandbox/artifacts/artifact-cache.ts';
import { FileArtifactStore } from '../../../src/adapters/artifact-file/artifact-file.ts';
import { MemoryBroker } from '../../../src/adapters/memory-bus/broker.ts';
import { systemClock } from '../../../src/os/clock.ts';
import type { Task } from '../../../src/core/model/task.ts';
import { BatonError } from '../../../src/lib/errors.ts';
import { clusterId, replicaId, sandboxId, workerId } from '../../../src/lib/ids.ts';
import type { SandboxExit, SandboxDriver } from '../../../src/ports/sandbox-driver.ts';
import { subjects } from '../../../src/wire/subjects.ts';
import { encodeCommand } from '../../../src/wire/worker-codec.ts';
import { workerDefaults } from '../../../src/worker/config.ts';
import { Worker } from '../../../src/worker/worker.ts';
import { createSandbox, functionRecord } from '../../fixtures/functions.ts';
import { quiet } from '../system/quiet-logger.ts';

const [cluster, id, nonce] = [clusterId('c'), workerId('w1'), 7];

let exit: (exit: SandboxExit) => void;
const story: string[] = [];
/** Runs a program that removes its own source once it is up. */
const driver: SandboxDriver = {
  name: 'process',
  isolation: '',
  isolates: false,
  needsArtifacts: true,
  prepare: () => Promise.resolve(),
  async start({ sandbox, artifactDir }) {
    const source = join(artifactDir, 'main.py');
    if (!existsSync(source)) {
      story.push(`${sandbox} failed`);
      exit({ sandbox, ...processExit(2), log: '' });
      throw new BatonError('trial-failed', 'no main.py');
    }
    rmSync(source);
    story.push(`${sandbox} started`);
    return { address: `unix:/${sandbox}`, pid: 1, stages: [] };
  },
  drain: () => undefined,
  kill: () => undefined,
  onExit: (handler) => (exit = handler),
  pause: () => Promise.resolve('it cannot pause'),
  resume: () => Promise.reject(new Error('nothing is paused')),
  onLog: () => undefined,
  close: () => Promise.resolve(),
};

async function startWorker() {
  story.length = 0;
  const checkForDamage = vi.fn<() => void>();
  const directory = mkdtempSync(join(tmpdir(), 'baton-own-files-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  mkdirSync(join(directory, 'source'));
  writeFileSync(join(directory, 'source/main.py'), '');
  const store = new FileArtifactStore(join(directory, 'artifacts'));
  const { digest: artifact } = await store.put(
    pack({ cwd: join(directory, 'source'), gzip: true }, ['main.py']),
  );
  const fetch = (): never => {
    throw new Error('nothing is fetched');
  };
  const broker = new MemoryBroker(systemClock, quiet);
  const state = { fence: { epoch: 1, term: 1 }, cordoned: false, draining: false, incarnationMs: 4e12 };
  const worker = new Worker(
    {
      ...workerDefaults,
      cluster,
      id,
      capacity: { cpuMillis: 1_000, memoryMiB: 1_000, sandboxes: 10 },
      drainGraceMs: 0,
    },
    {
      clock: systemClock,
      bus: broker.connect('w1'),
      driver,
      artifacts: Object.assign(new ArtifactCache(join(directory, 'unpacked'), store, { fetch }), {
        checkForDamage,
      }),
      state: { load: () => Promise.resolve(state), save: () => Promise.resolve() },
      logger: quiet,
      nonce,
      onFatal: (error) => {
        throw error;
      },
    },
  );
  await worker.start();
  onTestFinished(() => worker.stop());
  const leader = broker.connect('leader');
  const record = functionRecord(7, { sandbox: { artifact } });
  const start = async (seq: number, task?: Task): Promise<void> => {
    const command = { ...createSandbox(`s-${seq}`, record), ...(task && { task }) };
    const incarnation = { ms: state.incarnationMs + 1, nonce };
    const envelope = encodeCommand({ fence: state.fence, incarnation, seq, command });
    leader.publish(subjects(cluster).command(id, replicaId('r1')), envelope);
    await vi.waitFor(() => expect(story).toHaveLength(seq));
  };
  return { start, record, checkForDamage };
}

it('a function that removes its own files fails once, and starts again from whole ones', async () => {
  const { start, checkForDamage } = await startWorker();
  for (const seq of [1, 2, 3]) await start(seq);
  expect(story).toEqual(['s-1 started', 's-2 failed', 's-3 started']);
  expect(checkForDamage).toHaveBeenCalledOnce();
});

it.each([0, 1])(
  'the code of a background process is checked only if it fails: exit %i',
  async (exitStatus) => {
    const { start, record, checkForDamage } = await startWorker();
    const { name, uid, number, spec } = createSandbox('s-1', record);
    await start(1, {
      kind: 'process',
      name: 'job',
      function: name,
      uid,
      number,
      secretsStamp: 0,
      resources: spec.resources,
      command: 'job',
      graceMs: 0,
    });
    exit({ sandbox: sandboxId('s-1'), ...processExit(exitStatus), log: '', exitStatus });
    expect(checkForDamage).toHaveBeenCalledTimes(exitStatus);
  },
);
