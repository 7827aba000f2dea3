/**
 * Runs the same probes under the originals of the two adapters, and in a cluster. The originals come from npm
 * and PyPI; AWS's client for Node compiles an addon, with cmake and g++. `--update` records their results for
 * the unit tests.
 */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, cpSync, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import type { Readable } from 'node:stream';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import {
  expectedInNode,
  invoker,
  NODE_PROBES,
  probePath,
  pythonResults,
  workerResults,
  type Results,
} from '../fixtures/originals/probes.ts';
import { runtimeClient } from '../fixtures/originals/runtime-api.ts';
import { callerOf, folder, project, type Call } from '../unit/packaging/served.ts';
import { TestCluster, until } from './harness.ts';

const WORKERD = 'workerd@1.20261211.1';
/** The clients of AWS's runtimes for Node 22 and 24. */
const NODE_CLIENTS = ['ric3@npm:aws-lambda-ric@3.3.0', 'ric4@npm:aws-lambda-ric@4.0.2'];
const PYTHON_CLIENT = 'awslambdaric==4.2.3';
const TOOLS = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'baton-tests', 'originals');
const installed = (path: string): string => join(TOOLS, 'node_modules', path);

/** Lambda sets these, and not its runtime client. */
const variablesOf = (name: string): Record<string, string> => ({
  AWS_LAMBDA_FUNCTION_NAME: name,
  AWS_LAMBDA_FUNCTION_VERSION: '$LATEST',
  AWS_LAMBDA_FUNCTION_MEMORY_SIZE: '1024',
  AWS_LAMBDA_LOG_GROUP_NAME: `/aws/lambda/${name}`,
  AWS_LAMBDA_LOG_STREAM_NAME: 'stream',
  AWS_LAMBDA_LOG_LEVEL: 'INFO',
});
const JSON_EVENTS = ['--set', 'lambda.event=json', '--env', 'AWS_LAMBDA_LOG_LEVEL=INFO'];

/** The Worker can reach only loopback, where it calls itself. */
const WORKERD_CONFIG = `using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  services = [
    (name = "main", worker = (
      modules = [(name = "index.mjs", esModule = embed "index.mjs"), (name = "table.bin", data = embed "table.bin")],
      compatibilityDate = "2026-01-01",
      globalOutbound = "loopback",
    )),
    (name = "loopback", network = (allow = ["127.0.0.1/32"])),
  ],
  sockets = [(name = "http", address = "127.0.0.1:0", http = (), service = "main")],
);`;

const cluster = new TestCluster();
const run = promisify(execFile);

beforeAll(async () => {
  await install();
  await cluster.up('--replicas', '1', '--workers', '1', '--data-planes', '1');
}, 900_000);
afterAll(() => cluster.close());

async function install(): Promise<void> {
  mkdirSync(TOOLS, { recursive: true });
  writeFileSync(join(TOOLS, 'package.json'), '{}');
  // The addon is compiled against this Node's own headers, without a download.
  const options = {
    cwd: TOOLS,
    env: { ...process.env, npm_config_nodedir: dirname(dirname(process.execPath)) },
  };
  await run(
    'npm',
    ['install', '--ignore-scripts', '--no-audit', '--no-fund', WORKERD, ...NODE_CLIENTS],
    options,
  );
  const addon = installed('ric4/rapid-client.node');
  if (!existsSync(addon))
    for (const script of ['preinstall', 'postinstall'])
      await run('npm', ['run', script], { ...options, cwd: installed('ric4'), maxBuffer: 64 * 1_048_576 });
  // The addon only sends HTTP requests, and has the same interface in both. The older one would also need
  // autoconf.
  copyFileSync(addon, installed('ric3/dist/rapid-client.node'));
  await run('python3', ['-m', 'pip', 'install', '--upgrade', '--target', 'python', PYTHON_CLIENT], options);
}

function copyOf(probes: string): string {
  const directory = folder();
  cpSync(probePath(probes), directory, { recursive: true });
  return directory;
}

async function deployed(directory: string, name: string, ...flags: string[]): Promise<Call> {
  await cluster.json('deploy', directory, '--name', name, '--yes', ...flags);
  return callerOf(`${cluster.view.dataPlanes[0]?.url}/function/${name}`);
}

const record = (name: string, results: Results): Promise<void> =>
  expect(`${JSON.stringify(results, null, 2)}\n`).toMatchFileSnapshot(probePath(`${name}.json`));

it('a Worker gets the same results as under workerd', async () => {
  const directory = copyOf('worker');
  writeFileSync(join(directory, 'config.capnp'), WORKERD_CONFIG);
  const { stdout: program } = await run(process.execPath, ['-p', 'require("workerd").default'], {
    cwd: TOOLS,
  });
  const workerd = spawn(program.trim(), ['serve', 'config.capnp', '--control-fd', '3'], {
    cwd: directory,
    stdio: ['ignore', 'ignore', 'ignore', 'pipe'],
  });
  onTestFinished(() => void workerd.kill('SIGKILL'));
  const [listening] = (await once(workerd.stdio[3] as Readable, 'data')) as [Buffer];
  const { port } = JSON.parse(listening.toString()) as { port: number };
  const original = await workerResults(callerOf(`http://127.0.0.1:${port}`));
  await record('worker', original);
  expect(await workerResults(await deployed(directory, 'worker'))).toEqual(original);
});

it('handlers in Node get the same results as under AWS’s clients', { timeout: 300_000 }, async () => {
  const directory = copyOf('node');
  const under = async (client: string): Promise<Results> => {
    const original: Results = {};
    for (const probe of NODE_PROBES) {
      const handler = `index.${probe}`;
      const variables = { ...variablesOf('node'), _HANDLER: handler, LAMBDA_TASK_ROOT: directory };
      const invoke = await runtimeClient(
        [process.execPath, installed(client), handler],
        directory,
        variables,
      );
      original[probe] = await invoke({});
    }
    return original;
  };
  const node22 = await under('ric3/bin/index.mjs');
  const node24 = await under('ric4/index.mjs');
  await record('node-22', node22);
  await record('node-24', node24);
  const results: Results = {};
  for (const probe of NODE_PROBES) {
    const call = await deployed(directory, 'node', '--set', `lambda.handler=index.${probe}`, ...JSON_EVENTS);
    results[probe] = await invoker(call)({});
  }
  expect(results).toEqual(expectedInNode(node22, node24));
});

it('a handler in Python gets the same results as under AWS’s client', async () => {
  const directory = copyOf('python');
  const { stdout: python } = await run('python3', ['-c', 'import sys; print(sys.executable)']);
  const command = [python.trim(), '-B', '-m', 'awslambdaric', 'lambda_function.lambda_handler'];
  const variables = { ...variablesOf('python'), PYTHONPATH: join(TOOLS, 'python') };
  const original = await pythonResults(await runtimeClient(command, directory, variables));
  await record('python', original);
  expect(await pythonResults(invoker(await deployed(directory, 'python', ...JSON_EVENTS)))).toEqual(original);
});

// Lambda itself enforces the timeout, so no client shows it.
it.each([
  ['index.mjs', `export const handler = (event) => event.rawQueryString ? new Promise(() => {}) : 'ready';`],
  [
    'app.py',
    'import time\ndef handler(event, context):\n    time.sleep(600 if event["rawQueryString"] else 0)\n    return "ready"',
  ],
])('a handler in %s ends at its timeout, and a new sandbox takes the next call', async (file, code) => {
  const name = `slow-${file.split('.')[1]}`;
  const call = await deployed(project({ [file]: code }), name, '--timeout', '1s');
  for (let round = 0; round < 3; round++) {
    expect((await call('/?hang')).status).toBe(504);
    expect(await call('/')).toMatchObject({ status: 200, text: 'ready' });
  }
  expect((await cluster.run('describe', name)).stdout).not.toContain('exited unexpectedly');
  await until('the log', async () =>
    (await cluster.run('logs', name)).stdout.includes('Task timed out after 1 seconds'),
  );
});
