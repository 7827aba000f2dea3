/** A SQLite database outside a volume refuses deployments, and is named by all other commands. */
import { afterEach, describe, expect, it } from 'vitest';
import { writtenToWire } from '../../src/api/resources/documents/document.ts';
import type { WrittenDocument } from '../../src/api/resources/documents/spec.ts';
import { unsavedDatabaseTexts } from '../../src/api/resources/problems/status-texts.ts';
import type { WrittenFile } from '../../src/core/model/functions/volume.ts';
import { sandboxId } from '../../src/lib/ids.ts';
import type { WrittenHandler } from '../../src/ports/sandbox-driver.ts';
import { SimulatedDriver } from '../../src/sandbox/simulated/simulated.ts';
import { gistOf, type JsonMessage } from '../upkeep/webhook.ts';
import { CallCluster } from './calls/cluster.ts';
import { ARTIFACT } from './clients.ts';
import type { SimReply } from './sim-sandboxes.ts';

type Keys = Partial<WrittenDocument>;

const name = 'app';
const DATABASE = { path: 'var/stock.db', kind: 'sqlite', isChanged: true };
const REFUSAL = { code: 'trial-failed', fields: { databases: DATABASE.path } };
const NAMED = { discardedDatabases: { paths: [DATABASE.path] } };

let cluster: CallCluster;
let workers: WrittenHandler[];
let alerts: string[];
let mutations = 0;

const mutation = () => ({ name, requestId: `0-change${++mutations}`, ifGeneration: undefined });

function put(VERSION: string, keys: Keys = {}, trial = true) {
  const document = { name, artifact: ARTIFACT, entry: 'index.mjs', min: 1, env: { VERSION } };
  return { function: writtenToWire({ ...document, ...keys }), trial, ...mutation() };
}

const deploy = (...given: Parameters<typeof put>) => cluster.api('putFunction', put(...given));

const setSecret = (value: string, stage = false) =>
  cluster.api('setSecrets', {
    secrets: [{ key: 'A', asFile: false, value: Buffer.from(value) }],
    stage,
    trial: true,
    ...mutation(),
  });

const sandboxesOf = (version: string): string[] =>
  Array.from(cluster.world.sandboxes.served.values(), ({ body }) => JSON.parse(body) as SimReply)
    .filter((reply) => reply.version === version)
    .map(({ sandbox }) => sandbox);

async function report(sandboxes: readonly string[], file: WrittenFile = DATABASE): Promise<void> {
  expect(sandboxes).not.toEqual([]);
  for (const sandbox of sandboxes) for (const worker of workers) worker(sandboxId(sandbox), [file]);
  await cluster.sleep(200);
}

/** Lets the sandboxes of this version write the file. */
const write = (version: string, file?: WrittenFile): Promise<void> => report(sandboxesOf(version), file);

async function play(script: () => Promise<void>): Promise<void> {
  workers = [];
  Reflect.set(SimulatedDriver.prototype, 'onWritten', (handler: WrittenHandler) => workers.push(handler));
  cluster = new CallCluster(1, { startMs: 1_000 });
  alerts = [];
  cluster.world.callWebhook = (_url, payload) => {
    alerts.push(gistOf(JSON.parse(payload?.body ?? '') as JsonMessage));
    return Promise.resolve(undefined);
  };
  await cluster.run(async () => {
    await cluster.sleep(4_000);
    await script();
  });
  expect(cluster.world.violations).toEqual([]);
}

afterEach(() => void Reflect.deleteProperty(SimulatedDriver.prototype, 'onWritten'));

describe('a deployment', () => {
  it('is refused if it would stop the sandbox, and passes without a trial', () =>
    play(async () => {
      await deploy('a');
      await write('a');
      const before = sandboxesOf('a');
      await expect(deploy('b')).rejects.toMatchObject(REFUSAL);
      const canary = { percents: [10] };
      await expect(cluster.api('putFunction', { ...put('b'), canary })).rejects.toMatchObject(REFUSAL);
      expect((await deploy('a')).discardedDatabases).toBeUndefined();
      expect((await deploy('b', { traffic: 10 })).discardedDatabases).toBeUndefined();
      await expect(deploy('b'), 'a revision in use').rejects.toMatchObject(REFUSAL);
      expect(sandboxesOf('a')).toEqual(before);
      expect(await deploy('c', {}, false)).toMatchObject(NAMED);
      expect((await deploy('d')).discardedDatabases).toBeUndefined();
    }));

  it('passes and names the file if it mounts the path', () =>
    play(async () => {
      await deploy('a');
      await write('a');
      expect(await deploy('b', { volumes: ['scratch:var:temporary'] })).toMatchObject(NAMED);
    }));

  it('passes beside other files, and beside a tagged revision until it takes the tag', () =>
    play(async () => {
      await deploy('a');
      await write('a', { path: 'guess.db', kind: 'sqlite' });
      await deploy('b', { traffic: 0, tag: 'next' });
      await write('b');
      expect((await deploy('c')).discardedDatabases).toBeUndefined();
      await expect(deploy('d', { traffic: 0, tag: 'next' })).rejects.toMatchObject(REFUSAL);
    }));

  it('of unchanged code is refused if its staged secrets would replace the sandbox', () =>
    play(async () => {
      await deploy('a');
      await write('a');
      expect((await setSecret('new', true)).discardedDatabases).toBeUndefined();
      await expect(deploy('a')).rejects.toMatchObject(REFUSAL);
      expect(await deploy('a', {}, false)).toMatchObject(NAMED);
    }));

  it('is refused for a background process', () =>
    play(async () => {
      const instances: string[] = [];
      cluster.world.sandboxes.commandOf = (sandbox) => {
        instances.push(sandbox);
        return { takesMs: undefined };
      };
      const keys = { web: false, min: 0, processes: { bot: { command: 'bot', count: 1 } } };
      await deploy('a', keys);
      await cluster.sleep(10_000);
      await report(instances);
      await expect(deploy('b', keys)).rejects.toMatchObject(REFUSAL);
      expect(await cluster.api('restartFunction', { name })).toMatchObject(NAMED);
    }));

  it('is refused by a new leader', () =>
    play(async () => {
      await deploy('a');
      await write('a');
      await cluster.api('transferLeadership', { to: '' });
      await expect(deploy('b')).rejects.toMatchObject(REFUSAL);
    }));

  it('with stopFirst is refused if the sandbox writes while it finishes its work', () =>
    play(async () => {
      const keys = { stopFirst: true, timeoutMs: 120_000 };
      await deploy('a', keys);
      const before = sandboxesOf('a');
      const plan = [{ takesMs: 50_000 }];
      const response = cluster.send('/function/app', { method: 'POST', plan, patienceMs: 90_000 });
      await cluster.sleep(1_000);
      const outcome = deploy('b', keys).catch((error: unknown) => error);
      await cluster.sleep(20_000);
      await write('a');
      expect(await outcome).toMatchObject(REFUSAL);
      expect((await response).status).toBe(200);
      await cluster.sleep(10_000);
      expect(sandboxesOf('a')).toEqual(before);
    }));
});

it.each<Keys>([{}, { stopFirst: true }])('with %j, the other commands name the file', (keys) =>
  play(async () => {
    await deploy('a', keys);
    await deploy('b', keys);
    await write('b');
    const tagging = { traffic: {}, tags: { live: 2 }, ...mutation() };
    expect((await cluster.api('routeFunction', tagging)).discardedDatabases).toBeUndefined();
    expect(await cluster.api('rollbackFunction', mutation())).toMatchObject(NAMED);
    await write('a');
    const traffic = { traffic: { 2: 100 }, tags: {}, ...mutation() };
    expect(await cluster.api('routeFunction', traffic)).toMatchObject(NAMED);
    await write('b');
    expect(await cluster.api('restartFunction', { name })).toMatchObject(NAMED);
    await cluster.sleep(5_000);
    expect((await cluster.api('restartFunction', { name })).discardedDatabases).toBeUndefined();
    await write('b');
    expect(await setSecret('one')).toMatchObject(NAMED);
    await write('b');
    expect((await setSecret('one')).discardedDatabases).toBeUndefined();
  }),
);

it('a rollback that fails after the sandbox has stopped names the file in its error', () =>
  play(async () => {
    const keys = { stopFirst: true };
    await deploy('a', keys);
    await expect(deploy('exits', keys, false)).rejects.toThrow('still serves');
    await deploy('b', keys);
    await write('b');
    await expect(cluster.api('rollbackFunction', { to: 2, ...mutation() })).rejects.toThrow(DATABASE.path);
  }));

it('the status names the file and one alert is sent, also after the sandbox has stopped', () =>
  play(async () => {
    await cluster.api('addReceiver', {
      name: 'chat',
      url: 'https://hooks.example/chat',
      requestId: '0-chat',
    });
    const lines = async (): Promise<string[]> => {
      const status = await cluster.api('getStatus', { allProblems: true });
      expect(status.problems).toEqual([]);
      return unsavedDatabaseTexts(status);
    };
    const named = [expect.stringContaining(`function app writes the SQLite database ${DATABASE.path}`)];
    await deploy('a', { min: 0, stableWindowMs: 6_000, scaleToZeroGraceMs: 1_000 });
    await write('a');
    expect(await lines()).toEqual(named);
    await cluster.sleep(200_000);
    expect(sandboxesOf('a')).toEqual([]);
    expect(await lines()).toEqual(named);
    expect((await deploy('b')).discardedDatabases).toBeUndefined();
    expect(await lines()).toEqual([]);
    await cluster.sleep(60_000);
    expect(alerts).toEqual(['firing database/app']);
  }));
