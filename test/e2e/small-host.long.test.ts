/**
 * A host with the minimum of docs/operate/hosts.md: 1 GiB of memory and 5 GiB of disk. The commands run on it
 * too. BATON_TEST_DEPLOYMENTS shortens the test (11 at least).
 */
import { randomBytes } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { Agent, get } from 'node:https';
import { basename, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it, onTestFailed, onTestFinished } from 'vitest';
import { LAST_RELEASE, previousProgram } from '../../cluster/testbed/previous-release.ts';
import { tlsDirectory } from '../../src/hosting/host/paths.ts';
import { batonProgram } from '../../src/hosting/package-root.ts';
import { limits } from '../../src/lib/limits.ts';
import { Obstacle } from '../../src/lib/waiting.ts';
import { textOf } from '../../src/os/kernel-files.ts';
import { examineHost } from '../../src/sandbox/jail/checks/host.ts';
import { filesIn } from '../../src/tls/files.ts';
import { TestHosts, type TestHost } from '../setup/hosts.ts';
import { MemoryCgroup } from '../../cluster/testbed/memory-limit.ts';
import { anonymousMiBOf, canMakeSmallMachine, SmallDisk } from '../setup/small-machine.ts';
import { until, type StatusView } from './harness.ts';

const DEPLOYMENTS = Number(process.env['BATON_TEST_DEPLOYMENTS'] ?? 100);
/** After these, the disk is short. */
const FILLING_DEPLOYMENTS = 60;
const CODE_BYTES = 50_000_000;
const DISK_MIB = 5_120;
const BURST_MS = 20_000;
const IDLE_MS = 60_000;
const HOUR_MS = 3_600_000;
/** The error of a deployment whose trial the kernel has killed. */
const FULL_HOST_ERROR = /^app0: exit code 1: .*the host was full, so repeating the command may succeed/s;
const { canIsolate } = await examineHost({ runtime: 'crun' });

/** Responds with the size of its data, and the number of its code. */
const serverOf = (number: number): string => `import { statSync } from 'node:fs';
import { createServer } from 'node:http';
createServer((request, response) => response.end(statSync('data.bin').size + ' ${number}')).listen(process.env.PORT);`;

/** Keeps `MIB` of memory from its first request on. */
const HOLDER = `let held;
export default async (request, env) => {
  held ??= Buffer.alloc(Number(env.MIB) * 2 ** 20, 1);
  await new Promise((done) => setTimeout(done, 200));
  return new Response(String(held.length));
};`;

const print = (name: string, figures: unknown): void =>
  void process.stdout.write(`${name}: ${JSON.stringify(figures)}\n`);

function memoryOf(host: TestHost): Record<string, number> {
  const pids = Object.entries({ supervisor: host.pid ?? 0, ...host.pids() });
  return Object.fromEntries(pids.map(([name, pid]) => [name, anonymousMiBOf(serverPid(name, pid))]));
}

/** NATS is the first child of its script. */
const serverPid = (name: string, pid: number): number =>
  name === 'nats' ? Number.parseInt(textOf(`/proc/${pid}/task/${pid}/children`), 10) : pid;

async function stop(host: TestHost, cgroup: MemoryCgroup): Promise<void> {
  await host.stop();
  await until('an empty cgroup', () => cgroup.isEmpty(), 60_000);
  cgroup.remove();
}

describe.runIf(canIsolate && canMakeSmallMachine).each([
  ['one function', 1],
  ['ten functions', 10],
])('a small host with %s', (_title, functions) => {
  let hosts: TestHosts;
  let host: TestHost;
  let cgroup: MemoryCgroup;
  let disk: SmallDisk;
  let pids: object;
  let sampler: NodeJS.Timeout;
  let codeNumber = 0;
  const peakMiB: Record<string, number> = {};

  beforeAll(async () => {
    hosts = new TestHosts();
    cgroup = new MemoryCgroup(basename(hosts.dir), 1_024);
    host = hosts.add({ prefix: cgroup.prefix, isolation: 'jail' });
    disk = new SmallDisk(host.dir, DISK_MIB);
    await host.init();
    pids = host.pids();
    sampler = setInterval(() => {
      for (const [name, usedMiB] of Object.entries({ all: cgroup.anonymousMiB(), ...memoryOf(host) }))
        peakMiB[name] = Math.max(peakMiB[name] ?? 0, usedMiB);
    }, 100);
  }, 300_000);

  afterAll(async () => {
    clearInterval(sampler);
    await stop(host, cgroup);
    disk.remove();
    await hosts.close();
  }, 180_000);

  /** @returns the directory, with code that no deployment has had */
  function writeCode(): string {
    const directory = join(hosts.dir, 'code');
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, 'server.mjs'), serverOf(++codeNumber));
    writeFileSync(join(directory, 'data.bin'), randomBytes(CODE_BYTES));
    return directory;
  }

  const invokeApp = async (): Promise<string> => (await host.baton('invoke', 'app0')).stdout.trim();

  /** @returns its error; empty if it succeeded */
  async function deploy(name: string, directory: string): Promise<string> {
    const { code, stderr } = await host.baton(
      'deploy',
      directory,
      '--name',
      name,
      '--',
      'node',
      'server.mjs',
    );
    return code === 0 ? '' : `${name}: exit code ${code}: ${stderr}`;
  }

  /** @returns the number of responses by status, or by error */
  async function burst(
    name: string,
    callers: number,
    during: Promise<unknown>,
  ): Promise<Record<string, number>> {
    const ca = textOf(filesIn(tlsDirectory(host.paths, 'worker')).ca);
    const agent = new Agent({ ca, keepAlive: true });
    const call = (): Promise<string> =>
      new Promise((resolve) => {
        get(`https://${host.address}:8080/function/${name}`, { agent }, (response) =>
          response.resume().on('close', () => resolve(String(response.statusCode))),
        ).on('error', ({ message }) => resolve(message));
      });
    const counts: Record<string, number> = {};
    const over = new AbortController();
    void Promise.allSettled([during, delay(BURST_MS)]).then(() => over.abort());
    const caller = async (): Promise<void> => {
      while (!over.signal.aborted) {
        const outcome = await call();
        counts[outcome] = (counts[outcome] ?? 0) + 1;
      }
    };
    await Promise.all(Array.from({ length: callers }, caller));
    agent.destroy();
    return counts;
  }

  async function expectNoneKilled(): Promise<void> {
    const now: Record<string, number | undefined> = host.pids();
    const killed = Object.entries(pids).flatMap(([name, pid]) => (now[name] === pid ? [] : [name]));
    print('peak anonymous MiB', peakMiB);
    print('killed processes', killed);
    expect(killed).toEqual([]);
    const isHealthy = async (): Promise<true | Obstacle> => {
      const status = await host.json<StatusView>('status');
      return status.health === 'healthy' || new Obstacle(JSON.stringify(status.problems));
    };
    await until('health', isHealthy, 150_000);
  }

  it(
    'takes deployments of 50 MB, and its disk levels off',
    async () => {
      onTestFailed(() => void process.stdout.write(hosts.logs()));
      const failures: string[] = [];
      const usedMiB: number[] = [];
      const beganMs = performance.now();
      const deployNext = async (): Promise<void> => {
        const failure = await deploy(`app${usedMiB.length % functions}`, writeCode());
        if (failure !== '') failures.push(failure);
        usedMiB.push(disk.usedMiB());
      };
      const filling = Math.min(DEPLOYMENTS, FILLING_DEPLOYMENTS);
      for (let count = 0; count < filling; count++) await deployNext();
      // The artifacts of removed revisions stay for a fixed time, in which a faster machine takes more
      // deployments.
      const removingMs = performance.now() + limits.retiredArtifactMs;
      while (DEPLOYMENTS > filling && performance.now() < removingMs) await deployNext();
      const levelMiB = Math.max(...usedMiB);
      for (let count = filling; count < DEPLOYMENTS; count++) await deployNext();
      const seconds = Math.round((performance.now() - beganMs) / 1_000);
      print('deployments', { count: usedMiB.length, seconds, failures });
      print(
        'disk MiB after every fifth',
        usedMiB.filter((_used, index) => index % 5 === 4),
      );
      expect(failures).toEqual([]);
      // Without removals, the last 40 would add 6,000 MB.
      expect(Math.max(...usedMiB)).toBeLessThan(levelMiB + 500);
      expect(Math.max(...usedMiB)).toBeLessThan(DISK_MIB - 512);
      await host.json('rollback', 'app0');
      expect(await invokeApp()).toContain(String(CODE_BYTES));
      await expectNoneKilled();
    },
    HOUR_MS,
  );

  async function expectRepeatable(failure: string, oldResponse: string, directory: string): Promise<void> {
    print('deployment during the burst', failure);
    expect(failure).toMatch(FULL_HOST_ERROR);
    expect(await invokeApp()).toBe(oldResponse);
    expect(await deploy('app0', directory)).toBe('');
  }

  it.each([
    ['the memory that they reserve', 40, /^200$/],
    ['far more than they reserve', 300, /^(?:200|50[234])$/],
  ])(
    'survives a burst at ten times its capacity, of functions that use %s, and a deployment meanwhile',
    async (_use, usedMiB, allowed) => {
      onTestFailed(() => void process.stdout.write(hosts.logs()));
      const oldResponse = await invokeApp();
      expect(oldResponse).toContain(String(CODE_BYTES));
      const directory = writeCode();
      const name = `holds${usedMiB}`;
      const file = join(hosts.dir, 'holder.mjs');
      writeFileSync(file, HOLDER);
      await host.json('deploy', file, '--name', name, '--env', `MIB=${usedMiB}`, '--set', 'concurrency=1');
      const [worker] = await host.json<{ readonly memoryMib: number }[]>('get', 'workers');
      const callers = 10 * Math.ceil((worker?.memoryMib ?? 0) / 64);
      const deployment = delay(BURST_MS / 4).then(() => deploy('app0', directory));
      const responses = await burst(name, callers, deployment);
      print(`burst of ${usedMiB} MiB each`, { capacityMiB: worker?.memoryMib, callers, responses });
      expect(responses['200']).toBeGreaterThan(0);
      expect(Object.keys(responses).filter((outcome) => !allowed.test(outcome))).toEqual([]);
      // The burst has lasted as long as the deployment, whose trial the kernel may therefore have killed.
      const failure = await deployment;
      if (failure !== '') await expectRepeatable(failure, oldResponse, directory);
      await host.json('delete', name);
      expect(await invokeApp()).toContain(String(CODE_BYTES));
      // If the trial was skipped for lack of room, the old code serves until the new one has started.
      await expect.poll(invokeApp, { interval: 500 }).toBe(`${CODE_BYTES} ${codeNumber}`);
      await expectNoneKilled();
    },
    600_000,
  );
});

it.runIf(canIsolate && canMakeSmallMachine)(
  'an idle host needs at most 1.05 times the memory of the last release',
  async () => {
    const programs = [batonProgram(), previousProgram(LAST_RELEASE)];
    const hosts = new TestHosts();
    const both = programs.map((program, index) => {
      const cgroup = new MemoryCgroup(`${basename(hosts.dir)}-${index}`, 1_024);
      return { cgroup, host: hosts.add({ program, prefix: cgroup.prefix, isolation: 'jail' }) };
    });
    onTestFinished(async () => {
      for (const { host, cgroup } of both) await stop(host, cgroup);
      await hosts.close();
    }, 180_000);
    for (const { host } of both) await host.init();
    await delay(IDLE_MS);
    const [own = 0, last = 0] = both.map(({ host, cgroup }) => {
      const memory = memoryOf(host);
      print('idle anonymous MiB', memory);
      // systemd replaces the supervisor.
      return cgroup.anonymousMiB() - (memory['supervisor'] ?? 0);
    });
    print('idle', { node: process.version, own, last, ratio: Number((own / last).toFixed(2)) });
    expect(own / last).toBeLessThanOrEqual(1.05);
  },
  600_000,
);
