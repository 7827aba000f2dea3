/**
 * `npm test`. V8 needs much of the logic tests' CPU to optimize their code, and does that again in each process. So the tests of clusters
 * get one process, and the rest another. One run of Vitest cannot assign files to processes. With arguments, such as a filter, it is one run.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';

const VITEST = [
  ...['node_modules/vitest/vitest.mjs', 'run', '--project=logic*', '--project=failover'],
  ...['--reporter=minimal', '--reporter=./test/setup/progress.ts'],
];
/** Simulated clusters and their cores: about half of the time. */
const CLUSTERS = [
  'test/sim/',
  ...['dispatch', 'fleet', 'metadata', 'raft', 'recovery'].map((name) => `test/property/${name}/`),
  ...['control-plane', 'data-plane', 'leader'].map((name) => `test/unit/${name}/`),
];

async function run(args: readonly string[], variables: NodeJS.ProcessEnv = {}): Promise<void> {
  const env = { ...process.env, ...variables };
  const child = spawn(process.execPath, [...VITEST, ...args], { stdio: 'inherit', env });
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => child.kill(signal));
  await once(child, 'exit');
  if (child.exitCode !== 0) process.exitCode = 1;
}

const given = process.argv.slice(2);
if (given.length > 0) await run(given);
else {
  // Projects ignore --exclude.
  const others = readdirSync('test', { recursive: true, encoding: 'utf8' })
    .map((path) => `test/${path}`)
    .filter((path) => path.endsWith('.test.ts') && !CLUSTERS.some((folder) => path.startsWith(folder)));
  await Promise.all([CLUSTERS, others].map((filters) => run(filters, { VITEST_MAX_WORKERS: '1' })));
  console.log(process.exitCode === 1 ? 'npm test failed: see both reports above.' : 'Both parts passed.');
}
