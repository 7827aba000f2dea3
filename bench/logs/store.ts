/**
 * One function writes a line, another floods the worker, and every process restarts. `baton logs` must still
 * find the line.
 */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { BatonError } from '../../src/lib/errors.ts';
import { BenchCluster } from '../lib/cluster.ts';
import { rssMiB } from '../lib/machine.ts';
import type { Bench } from '../lib/program.ts';
import type { Row } from './row.ts';
import { uploadSource } from './source.ts';

const BATON = fileURLToPath(new URL('../../src/bin/baton.js', import.meta.url));
const LINE = 'the ledger does not balance';
const CALL_ID = '5c1e0a7d92b34f6688a1c0de';
const SANDBOXES_AT_ONCE = 25;
const WAIT_MS = 120_000;
/** Writes a MiB in 1,024 lines. */
const NOISY = `console.log('started');
const lines = ('the quick brown fox jumps over it '.repeat(31).slice(0, 1023) + '\\n').repeat(1024);
export default () => new Promise((done) => process.stdout.write(lines, () => done('ok')));`;

export async function measureStore(bench: Bench, mib: number, sandboxes: number): Promise<Row[]> {
  const keys = { worker: { logs: { maxMiB: mib } } };
  const cluster = await BenchCluster.open(bench, 'store', { replicas: 1, dataPlanes: 1, workers: 1, keys });
  const call = async (name: string, headers = {}): Promise<void> => {
    const response = await fetch(`${cluster.dataPlanes[0]?.url}/function/${name}`, { headers });
    const body = await response.text();
    if (!response.ok)
      throw new BatonError('unavailable', `${name} responded with ${response.status}: ${body}`);
  };
  const night = `export default () => console.log('${LINE}');`;
  await (
    await uploadSource(cluster.api, bench.directory, 'night', night)
  )({});
  const since = new Date().toISOString();
  await call('night', { 'x-call-id': CALL_ID });
  const until = new Date(Date.now() + 1_000).toISOString();
  const started = await startSandboxes(bench, cluster, sandboxes);
  const floodStartMs = performance.now();
  for (let written = 0; written < 10 * mib; written++) {
    if (written % mib === 0) bench.say(`${written} of ${10 * mib} MiB written`);
    await call('noisy');
  }
  const rate = Math.round((10_000 * mib) / (performance.now() - floodStartMs));
  const [worker = ''] = cluster.ids('worker');
  const floodedMiB = rssMiB(cluster.runningPid(worker));
  bench.say('restarting every process');
  for (const kind of ['worker', 'data-plane', 'replica', 'nats'] as const) await cluster.stopEach(kind);
  await cluster.startAll(bench.say);
  const search = (...args: string[]): Promise<Row> => timeSearch(bench, cluster, args);
  return [
    { name: 'sandboxes of the noisy function', value: started, unit: 'started' },
    { name: `its ${10 * mib} MiB of output`, value: rate, unit: 'MiB/s' },
    { name: 'memory of the worker after that', value: floodedMiB, unit: 'MiB' },
    { ...(await search('night', '--since', since, '--until', until)), name: 'the line by time' },
    { ...(await search('night', '--grep', 'ledger')), name: 'the line by text' },
    { ...(await search('--call-id', CALL_ID)), name: 'the line by call id, in all functions' },
  ];
}

/** Each revision starts new sandboxes. */
async function startSandboxes(bench: Bench, cluster: BenchCluster, wanted: number): Promise<number> {
  const deploy = await uploadSource(cluster.api, bench.directory, 'noisy', NOISY);
  let started = 0;
  for (let revision = 1; started < wanted; revision++) {
    const count = Math.min(SANDBOXES_AT_ONCE, wanted - started);
    await deploy({ min: count, max: count, env: { ROUND: `${revision}` } });
    const request = { function: 'noisy', sandbox: '', cursors: [], limit: 0, containsAny: [], revision };
    started += await cluster.until(`${count} sandboxes`, WAIT_MS, async () => {
      const { rows } = await cluster.api.call('getLogs', request);
      return rows.length >= count && rows.length;
    });
    bench.say(`${started} of ${wanted} sandboxes started`);
  }
  await deploy({ min: 1, max: 1 });
  return started;
}

/** Includes the start of the command line. */
async function timeSearch(bench: Bench, cluster: BenchCluster, args: readonly string[]): Promise<Row> {
  const startMs = performance.now();
  const command = [BATON, 'logs', ...args, '--dir', cluster.directory];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, command);
  const value = Math.round(performance.now() - startMs);
  if (stderr !== '') bench.say(stderr.trimEnd());
  if (!stdout.includes(LINE))
    throw new BatonError('not-found', `baton logs ${args.join(' ')} did not find the line`);
  return { name: args.join(' '), value, unit: 'ms' };
}
