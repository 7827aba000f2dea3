/** A new cluster of one release, and that release's command line. */
import { execFile, spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { documentFromWire } from '../../src/api/client/client.ts';
import { assert } from '../../src/lib/assert.ts';
import { BatonError } from '../../src/lib/errors.ts';
import { BenchCluster, JAILS } from '../lib/cluster.ts';
import type { Bench } from '../lib/program.ts';
import type { Release } from '../lib/releases.ts';
import type { Probed } from './probe.ts';
import type { Project } from './projects.ts';

const PROBE = new URL('probe.js', import.meta.url).href;
const UNITS = ['B', 'KiB', 'MiB'];
const PREFETCH_MS = 120_000;

export interface Deployment extends Probed {
  readonly ms: number;
  readonly artifactBytes: number;
  readonly sentBytes: number;
  /** The largest growth of one process' directory. */
  readonly replicaBytes: number;
  readonly workerBytes: number;
  /** The highest peak of a process of the cluster so far. */
  readonly clusterMemoryMiB: number;
}

function peakMiB(pid: number): number {
  return Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1_024;
}

export class Deployer {
  readonly cluster: BenchCluster;
  readonly release: Release;
  readonly #cache: string;
  /** The last artifact of each project. */
  readonly #deployed = new Map<Project, string>();

  private constructor(cluster: BenchCluster, release: Release, cache: string) {
    this.cluster = cluster;
    this.release = release;
    this.#cache = cache;
  }

  /** Of earlier deployments, the build cache keeps only the work copies and interpreters. */
  static async open(bench: Bench, release: Release): Promise<Deployer> {
    const cache = join(bench.directory, `cache-${release.name}`);
    for (const entry of existsSync(cache) ? readdirSync(cache) : [])
      rmSync(join(cache, entry, 'facts'), { force: true });
    const plan = { ...JAILS, workers: 2, tls: true, program: release.program };
    return new Deployer(await BenchCluster.open(bench, release.name, plan), release, cache);
  }

  async close(): Promise<void> {
    await this.cluster.close();
    rmSync(this.cluster.directory, { recursive: true, force: true });
  }

  /** @returns the output of the command */
  deploy(
    project: Pick<Project, 'directory' | 'env'>,
    ...flags: string[]
  ): Promise<Record<'stdout' | 'stderr', string>> {
    const { directory, signal } = this.cluster;
    const words = ['deploy', project.directory, '--dir', directory, '--start-timeout', '60s', ...flags];
    const env = { ...process.env, ...project.env, BATON_BUILD_CACHE: this.#cache };
    return promisify(execFile)(process.execPath, ['--import', PROBE, this.release.program, ...words], {
      env,
      signal,
    });
  }

  /** @param text the function must respond with it afterwards */
  async measure(project: Project, text: string): Promise<Deployment> {
    const replicaGrowth = this.#watchDisks('replica');
    const workerGrowth = this.#watchDisks('worker');
    // Only downloads need these certificates, and each start of Node would read them.
    const offline = { ...project, env: { ...project.env, NODE_EXTRA_CA_CERTS: '' } };
    // Otherwise this deployment's syncs would also write the files of the previous step.
    spawnSync('sync', ['-f', this.cluster.directory]);
    const beganMs = performance.now();
    const { stdout, stderr } = await this.deploy(offline);
    const ms = performance.now() - beganMs;
    const body = await this.call(project.name);
    if (body !== text)
      throw new BatonError('damaged', `${project.name} responds with "${body}", not "${text}"`);
    const document = await this.documentOf(project);
    const replaced = this.#deployed.get(project);
    this.#deployed.set(project, String(document['artifact']));
    // Workers remove the tree of a replaced revision after its last sandbox.
    const isOnlyNewTree = (tree: string): boolean =>
      existsSync(tree) &&
      (replaced === undefined ||
        tree.endsWith(replaced) ||
        !readdirSync(dirname(tree)).some((name) => name.includes(replaced)));
    const artifactBytes = Number(document['artifactBytes']);
    // An image in a registry has no such line.
    const [line, sent = artifactBytes, unit = 'B'] = /; sent ([\d.]+) (\w+) of/.exec(stderr) ?? [];
    if (line !== undefined)
      await this.cluster.until('only this revision on both workers', PREFETCH_MS, () =>
        this.treesOf(String(document['artifact'])).every(isOnlyNewTree),
      );
    return {
      ...(JSON.parse(stdout.slice(stdout.lastIndexOf('\n'))) as Probed),
      ms,
      artifactBytes,
      sentBytes: Math.round(Number(sent) * 1_024 ** UNITS.indexOf(unit)),
      replicaBytes: replicaGrowth(),
      workerBytes: workerGrowth(),
      clusterMemoryMiB: Math.max(...Object.values(this.cluster.pids()).map(peakMiB)),
    };
  }

  async call(name: string): Promise<string> {
    const response = await fetch(`${this.cluster.dataPlanes[0]?.url}/function/${name}/`);
    if (response.ok) return response.text();
    throw new BatonError('unavailable', `${name} responds with ${response.status}: ${await response.text()}`);
  }

  async documentOf({ name }: { readonly name: string }): Promise<Record<string, unknown>> {
    const { spec } = await this.cluster.api.call('getFunction', { name });
    assert(spec !== undefined, 'a function has a specification');
    return documentFromWire(spec);
  }

  /** The directory in which each worker unpacks an artifact. */
  treesOf(artifact: string): readonly string[] {
    return this.cluster
      .ids('worker')
      .map((id) => join(this.cluster.directory, id, 'state/unpacked', artifact));
  }

  /** @returns a function for the largest growth since this call */
  #watchDisks(kind: 'replica' | 'worker'): () => number {
    const bytesOf = (id: string): number => {
      const { stdout } = spawnSync('du', ['-sxk', join(this.cluster.directory, id)], { encoding: 'utf8' });
      return Number.parseInt(stdout, 10) * 1_024;
    };
    const before = this.cluster.ids(kind).map((id) => ({ id, bytes: bytesOf(id) }));
    return () => Math.max(0, ...before.map(({ id, bytes }) => bytesOf(id) - bytes));
  }
}
