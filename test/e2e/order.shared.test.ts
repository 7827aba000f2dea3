/**
 * Overlapping commands: none undoes one that began later. test/sim/order adds failovers and clients that die.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { batonProgram } from '../../src/hosting/package-root.ts';
import { Folder } from '../unit/cli/folder.ts';
import { http, responsesDuring, until, type Ran } from './harness.ts';
import { sharedCluster } from './shared.ts';

const HANDLER = 'export default () => process.env.DB ?? process.env.VERSION;';
/** It exits if BREAKS is its version. With GATE, it listens only after that step. */
const SERVER = `const http = require('node:http');
const { VERSION, BREAKS, GATE, PORT } = process.env;
if (BREAKS === VERSION) process.exit(1);
const listen = () => http.createServer((_, reply) => reply.end(VERSION)).listen(PORT);
GATE ? http.get(GATE, listen) : listen();`;

const cluster = sharedCluster();
const folder = new Folder();
const names = new Set<string>();
let jobs = 0;

/** The commands of steps send it one request each. */
const gate = createServer().setMaxListeners(0);

/** A build or a release command that runs until the test ends it. */
class Step {
  hasStarted = false;
  readonly #path = `/${++jobs}`;
  #hasEnded = false;
  #response: ServerResponse | undefined;

  constructor() {
    gate.on('request', ({ url }, response) => {
      if (url !== this.#path) return;
      this.hasStarted = true;
      this.#response = response;
      if (this.#hasEnded) response.end();
    });
  }

  get url(): string {
    return `http://127.0.0.1:${(gate.address() as AddressInfo).port}${this.#path}`;
  }

  get command(): string {
    return `node -e "http.get('${this.url}', () => process.exit())"`;
  }

  async started(): Promise<void> {
    await until(`the start of step ${this.#path}`, () => this.hasStarted);
  }

  end(): this {
    this.#hasEnded = true;
    this.#response?.end();
    return this;
  }
}

type Documents = readonly { name: string; [key: string]: unknown }[];

/** Writes a project into a directory of its own, as a CI job does. */
function checkout(documents: Documents): string {
  const directory = `job-${++jobs}`;
  for (const { name } of documents) names.add(name);
  folder.write({
    [`${directory}/index.mjs`]: HANDLER,
    [`${directory}/server.cjs`]: SERVER,
    [`${directory}/baton.yaml`]: documents.map((one) => JSON.stringify(one)).join('\n---\n'),
  });
  return folder.at(directory);
}

function job(documents: Documents, ...flags: string[]): Promise<Ran> {
  return cluster.run('deploy', checkout(documents), '--yes', ...flags);
}

/** Signals a job during a step. @returns its standard error, and the signal that has ended it */
async function interrupted(documents: Documents, step: Step, signal: NodeJS.Signals) {
  const child = spawn(process.execPath, [
    batonProgram(),
    'deploy',
    checkout(documents),
    '--dir',
    cluster.dir,
    '--yes',
  ]);
  const ended = Promise.all([text(child.stderr), once(child, 'exit')]);
  try {
    await step.started();
  } finally {
    child.kill(signal);
  }
  const [stderr] = await ended;
  return { stderr, signal: child.signalCode };
}

const server = (name: string, VERSION: string, keys: object = {}) => ({
  name,
  path: '.',
  command: ['node', 'server.cjs'],
  env: { VERSION },
  ...keys,
});

/** Begins a job whose first function builds until the result is called. */
async function building([first, ...others]: Documents, ...flags: string[]): Promise<() => Promise<Ran>> {
  const build = new Step();
  const ran = job([{ name: '', ...first, build: build.command }, ...others], ...flags);
  await build.started();
  return () => (build.end(), ran);
}

const version = (name: string, VERSION: string, release?: Step) => ({
  name,
  path: 'index.mjs',
  env: { VERSION },
  release: release?.command,
});

const urlOf = (name: string): string => `${cluster.view.dataPlanes[0]?.url}/function/${name}`;

const served = async (name: string): Promise<string> => (await http(urlOf(name))).body;

const overtakenBy = (winner: string) => ({
  code: 1,
  stderr: expect.stringContaining(`overtaken by ${winner}`),
});

beforeAll(async () => {
  await once(gate.listen(0, '127.0.0.1'), 'listening');
});

afterAll(async () => {
  gate.close().closeAllConnections();
  for (const name of names) await cluster.run('delete', name);
  folder.remove();
});

it('an unchanged revert overtakes the deployment that is migrating, and the file’s other functions deploy', async () => {
  const [NAME, OTHER] = ['order-revert', 'order-other'];
  await job([version(NAME, 'good')]);
  const migration = new Step();
  const bad = job([version(NAME, 'bad', migration), version(OTHER, 'new')]);
  await migration.started();
  expect(await job([version(NAME, 'good')])).toMatchObject({
    code: 0,
    stdout: expect.stringContaining(`${NAME}, unchanged\n  generation 1, revision 1`),
  });
  migration.end();
  expect(await bad).toMatchObject(overtakenBy('the deployment of revision 1 (generation 1, '));
  expect((await bad).stderr).toMatch(/\(applied: order-other\)[^]*its release command was started/);
  expect([await served(NAME), await served(OTHER)]).toEqual(['good', 'new']);
});

it('of deployments that wait for a release command, the last one serves', async () => {
  const NAME = 'order-queue';
  const hanging = new Step();
  const ran = [job([version(NAME, '1', hanging)])];
  await hanging.started();
  for (const number of ['2', '3', '4']) {
    const build = new Step().end();
    const program = { path: '.', command: ['node', 'server.cjs'], build: build.command };
    ran.push(job([{ ...version(NAME, number, new Step().end()), ...program }]));
    await build.started();
  }
  hanging.end();
  const results = await Promise.all(ran);
  const generations = results.flatMap(({ stdout }) => /, generation (\d)/.exec(stdout)?.[1] ?? []);
  expect(generations).toEqual(generations.toSorted());
  for (const result of results.filter(({ code }) => code !== 0))
    expect(result).toMatchObject(overtakenBy('the deployment'));
  expect([results.at(-1)?.code, await served(NAME)]).toEqual([0, '4']);
});

it('a deployment begins before its build, and runs no release command after a later rollback', async () => {
  const NAME = 'order-build';
  for (const number of ['1', '2']) await job([version(NAME, number)]);
  const [build, migration] = [new Step(), new Step().end()];
  const program = { path: '.', command: ['node', 'server.cjs'], build: build.command };
  const slow = job([{ ...version(NAME, '3', migration), ...program }]);
  await build.started();
  await cluster.json('rollback', NAME);
  build.end();
  expect(await slow).toMatchObject(overtakenBy('the rollback to revision 1'));
  expect([migration.hasStarted, await served(NAME)]).toEqual([false, '1']);
});

it('a rollback whose revision does not start overtakes nothing', async () => {
  const NAME = 'order-failed';
  for (const number of ['1', '2']) await job([server(NAME, number)]);
  folder.write({ 'breaks.env': 'BREAKS=1' });
  await cluster.json('secret', 'set', NAME, '--from-env-file', folder.at('breaks.env'));
  const finish = await building([server(NAME, 'fix')]);
  expect(await cluster.run('rollback', NAME)).toMatchObject({ code: 1 });
  expect([(await finish()).code, await served(NAME)]).toEqual([0, 'fix']);
});

it('a write through the API that sends back what it has read overtakes nothing', async () => {
  const NAME = 'order-write';
  await job([server(NAME, '1')]);
  const finish = await building([server(NAME, '2', { compress: false })]);
  const read = await http(`${cluster.view.replicas[0]?.http}/v1/functions/${NAME}`);
  const { spec, generation } = JSON.parse(read.body) as { spec: object; generation: number };
  for (const query of ['', `?ifGeneration=${generation}`])
    expect(JSON.parse((await cluster.put(NAME, spec, 0, query)).body)).toMatchObject({ unchanged: true });
  expect([(await finish()).code, await served(NAME)]).toEqual([0, '2']);
});

it('an edit of access refuses only the earlier job that would undo it', async () => {
  const [SITE, NAME] = ['order-site', 'order-access'];
  const api = (VERSION: string, access?: string) => ({ ...version(NAME, VERSION), access });
  await job([api('1', 'public')]);
  const reopening = await building([server(SITE, '1'), api('1', 'public')]);
  const silent = await building([server(SITE, '1'), api('2')]);
  expect(await job([api('1', 'key')])).toMatchObject({ code: 0 });
  expect(await reopening()).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('and chose its access'),
  });
  expect([(await silent()).code, (await http(urlOf(NAME))).status]).toEqual([0, 401]);
});

it('a deployment without a project file chooses no setting that it only keeps', async () => {
  const NAME = 'order-kept';
  await job([version(NAME, '1')]);
  const finish = await building([server(NAME, '2', { traffic: 0, compress: false })]);
  const handler = join(checkout([]), 'index.mjs');
  await cluster.json('deploy', handler, '--name', NAME, '--env', 'VERSION=3', '--yes');
  expect([(await finish()).code, await served(NAME)]).toEqual([0, '3']);
});

it('an overtaken preview leaves no secret behind, even if its code is the same', async () => {
  const [SITE, NAME] = ['order-front', 'order-secret'];
  const project = [server(SITE, '1'), { ...version(NAME, '1'), secrets: ['DB'] }];
  const flags = (database: string) => ['--preview', 'order-a', '--env', `DB=${database}`];
  const finish = await building(project, ...flags('first'));
  expect(await job(project, ...flags('second'))).toMatchObject({ code: 0 });
  expect((await finish()).stderr).toContain('and chose its secrets');
  expect(await job(project, '--preview', 'order-a')).toMatchObject({ code: 0 });
  expect(await served(`${NAME}--order-a`)).toBe('second');
  await cluster.json('preview', 'delete', 'order-a');
});

it('the deletion of a preview wins over its first build, and not over the next', async () => {
  const project = [server('order-orphan', '1')];
  const finish = await building(project, '--preview', 'order-b');
  await cluster.json('preview', 'delete', 'order-b', '--if-exists');
  expect(await finish()).toMatchObject(overtakenBy('its deletion'));
  expect(await job(project, '--preview', 'order-b')).toMatchObject({ code: 0 });
  await cluster.json('preview', 'delete', 'order-b');
});

it('a deletion also wins without --if-exists, although it finds no preview', async () => {
  const finish = await building([server('order-unknown', '1')], '--preview', 'order-c');
  expect(await cluster.run('preview', 'delete', 'order-c')).toMatchObject({ code: 1 });
  expect(await finish()).toMatchObject(overtakenBy('its deletion'));
});

it('a signal cancels a deployment in its build or its trial, and the command names those that took effect', async () => {
  const [FIRST, NAME] = ['order-first', 'order-signal'];
  await job([server(NAME, '1')]);
  const [build, start] = [new Step(), new Step()];
  expect(await interrupted([server(NAME, '2', { build: build.command })], build, 'SIGINT')).toEqual({
    stderr: expect.stringContaining('canceled: nothing was deployed'),
    signal: 'SIGINT',
  });
  const finish = await building([server(NAME, 'earlier')]);
  const project = [version(FIRST, '1'), server(NAME, '3', { env: { VERSION: '3', GATE: start.url } })];
  expect(await interrupted(project, start, 'SIGTERM')).toEqual({
    stderr: expect.stringContaining(
      `the deployment of ${FIRST} was registered, and takes effect; nothing else`,
    ),
    signal: 'SIGTERM',
  });
  start.end();
  expect([(await finish()).code, await served(NAME)]).toEqual([0, 'earlier']);
});

it('a fix does not wait for the trial of a job that has vanished', async () => {
  const NAME = 'order-vanished';
  const keys = { release: 'node -v', startTimeout: '10m', stopFirst: true };
  const start = new Step();
  await interrupted(
    [server(NAME, '1', { ...keys, env: { VERSION: '1', GATE: start.url } })],
    start,
    'SIGKILL',
  );
  expect([(await job([server(NAME, 'fix', keys)])).code, await served(NAME)]).toEqual([0, 'fix']);
});

it('the canary of a function without requests shares the verdict on the rest of its project', async () => {
  const [SITE, NIGHTLY] = ['order-busy', 'order-nightly'];
  const release = async (site: object, nightly: string): Promise<Ran> => {
    const project = [{ ...version(SITE, ''), ...site }, version(NIGHTLY, nightly)];
    const urls = Array<string>(4).fill(urlOf(SITE));
    return (await responsesDuring(urls, () => job(project, '--canary', '50', '--step', '1s'))).result;
  };
  const isCompleted = {
    code: 0,
    stdout: expect.stringMatching(/nightly: canary revision \d completed: it had no request/),
  };
  await job([version(SITE, '1'), version(NIGHTLY, '1')]);
  expect(await release(version(SITE, '2'), '2')).toMatchObject(isCompleted);
  expect(await release(version(SITE, '2'), '3')).toMatchObject(isCompleted);
  folder.write({ 'failing.mjs': 'export default () => new Response(null, { status: 500 });' });
  expect(await release({ path: folder.at('failing.mjs') }, '4')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(
      `${NIGHTLY}: canary revision 4 was rolled back at 50%: it had no request`,
    ),
  });
  expect([await served(SITE), await served(NIGHTLY)]).toEqual(['2', '3']);
});

it('a signal stops a release command that has begun, and nothing is registered', async () => {
  const NAME = 'order-migration';
  const migration = new Step();
  const { stderr } = await interrupted([version(NAME, '1', migration)], migration, 'SIGINT');
  expect(stderr).toMatch(/was interrupted|is being stopped/);
  expect((await http(urlOf(NAME))).status).toBe(404);
  expect(await job([version(NAME, '2', new Step().end())])).toMatchObject({ code: 0 });
});
