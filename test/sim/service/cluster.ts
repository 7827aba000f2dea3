/**
 * The simulated cluster of a scenario, with the programs of its functions and its faults. It records both in
 * the history.
 */
import type { WrittenDocument } from '../../../src/api/resources/documents/spec.ts';
import { headerOf } from '../../../src/data-plane/http/headers.ts';
import type { HeaderList } from '../../../src/ports/http-front.ts';
import type { StartRequest } from '../../../src/ports/sandbox-driver.ts';
import type { UpstreamRequest } from '../../../src/ports/upstream.ts';
import { CallCluster } from '../calls/cluster.ts';
import type { Scripted } from '../sim-http.ts';
import { versionOf, type SimReply } from '../sim-sandboxes.ts';
import {
  AppHistory,
  CONCURRENCY,
  during,
  span,
  TIMES,
  type Fault,
  type History,
  type Run,
} from './history.ts';
import { nameOf, type Feature, type Flaw, type Scenario } from './scenario.ts';

export const SESSION_HEADER = 'x-session';
export const SECRET_KEY = 'TOKEN';
const SANDBOX_HEADER = 'x-sandbox';
const WORKER_MIB = 65_536;
const MEASURED_HOST_MIB = 1_500;
/** The memory that a sandbox uses, by the number of slots on such a host. */
const MEASURED_MIB = [0, 900, 550, 390];
const REQUEST_MS = 900;
const DRAINED_MS = 20_000;
const LOST_MS = 80_000;
const REPLICA_DOWN_MS = 5_000;

export class ServiceCluster extends CallCluster {
  readonly history: History;
  readonly #runs = new Map<string, Run>();

  constructor(scenario: Scenario) {
    const { seed, features, apps, steps } = scenario;
    super(seed, {
      // Further replicas cost time, and matter only in a failover.
      replicas: steps.some(({ killMs }) => killMs !== undefined) ? 3 : 1,
      workers: features.includes('twoWorkers') ? 2 : 1,
      dataPlanes: features.includes('twoDataPlanes') ? 2 : 1,
      startMs: 300,
    });
    const histories = apps.map((keys, app) => new AppHistory(nameOf(app), keys));
    this.history = { scenario, apps: histories, faults: [], killsMs: [], leftMs: Infinity, endMs: Infinity };
    const { sandboxes } = this.world;
    this.world.streamGraceMs = TIMES.graceMs;
    if (this.has('slowExit')) sandboxes.drainMs = TIMES.slowExitMs;
    if (this.has('measured') && !this.has('quota'))
      sandboxes.host = {
        totalMiB: MEASURED_HOST_MIB,
        onKill: (name) => {
          this.history.killsMs.push(this.nowMs);
          this.world.tell(`the kernel kills a sandbox of ${name}`);
        },
      };
    sandboxes.failedLoad = (name, _worker, request) => this.#load(this.#appOf(name), request);
    sandboxes.onRunning = (address, isRunning) => (isRunning ? this.#begin(address) : this.#end(address));
    sandboxes.script = (name, request) => this.#respond(this.#appOf(name), request);
  }

  get nowMs(): number {
    return this.world.nowMs;
  }

  has(feature: Feature): boolean {
    return this.history.scenario.features.includes(feature);
  }

  /** The sandbox that has sent this response. */
  senderOf(headers: HeaderList): Run | undefined {
    return this.#runs.get(headerOf(headers, SANDBOX_HEADER) ?? '');
  }

  keysOf(app: AppHistory, version: string): Partial<WrittenDocument> {
    const { slots } = this.history.scenario;
    const isDeclared = !this.has('quota') && !this.has('measured');
    return {
      env: { VERSION: version, MIB: `${MEASURED_MIB[slots]}` },
      target: 10,
      min: app.min,
      timeoutMs: app.timeoutMs,
      startTimeoutMs: TIMES.startTimeoutMs,
      ...(isDeclared && { resources: { memoryMiB: Math.floor(WORKER_MIB / (slots + 0.5)) } }),
      ...(!app.has('kept') && { stableWindowMs: 10_000, scaleToZeroGraceMs: 2_000 }),
      ...(app.has('max') && { max: 1 }),
      ...(app.has('stopFirst') ? { stopFirst: true } : app.has('paused') && { keepPausedMs: 600_000 }),
      ...(app.has('sessions') && { affinityHeader: SESSION_HEADER }),
      ...(app.has('concurrency') && { concurrency: CONCURRENCY }),
      ...(app.has('program') && { runtime: 'program', entry: '', command: ['serve'] }),
    };
  }

  /** The killed replica returns after another one has taken over. */
  async killLeader(): Promise<void> {
    const leader = this.world.leader();
    if (leader === undefined || this.#isOpen('failover')) return;
    this.world.tell(`the leader ${leader.id} is killed`);
    leader.process?.kill();
    await this.#lasting('failover', '', async () => {
      await this.until('a new leader', () => this.world.leader() !== undefined);
      await this.sleep(REPLICA_DOWN_MS);
    });
    this.world.startReplica(leader);
  }

  /** Drains or kills the worker of the function's latest sandbox, and brings it back later. */
  async removeWorker(app: AppHistory, kind: 'drain' | 'loss'): Promise<void> {
    const worker = this.world.workers.find(({ id }) => id === app.runs.at(-1)?.worker);
    if (worker === undefined || this.#isOpen('drain') || this.#isOpen('loss')) return;
    if (kind === 'drain' && !this.has('twoWorkers')) return;
    await this.#lasting(kind, worker.id, async () => {
      if (kind === 'loss') worker.process?.kill();
      else await this.api('drainWorker', { worker: worker.id });
      await this.sleep(kind === 'loss' ? LOST_MS : DRAINED_MS);
      if (kind === 'loss') this.world.startWorker(worker);
      else await this.api('setCordon', { worker: worker.id, on: false });
      this.world.tell(`${worker.id} is back`);
    });
  }

  #isOpen(kind: Fault['kind']): boolean {
    return this.history.faults.some((fault) => fault.kind === kind && fault.toMs === Infinity);
  }

  async #lasting(kind: Fault['kind'], worker: string, work: () => Promise<void>): Promise<void> {
    const fault: Fault = { kind, worker, ...span(this.nowMs, Infinity) };
    this.history.faults.push(fault);
    await work();
    fault.toMs = this.nowMs;
  }

  #appOf(name: string): AppHistory {
    return this.history.apps.find((app) => app.name === name) as AppHistory;
  }

  /** A secret's value begins with its flaw. */
  #load(app: AppHistory, { spec, number, secrets = [] }: StartRequest): Promise<never> | undefined {
    const version = versionOf(spec);
    const ofCode = during(app.defects, this.nowMs).filter((defect) => defect.version === version);
    const once = during(app.defects, this.nowMs).find((defect) => defect.flaw === 'failsOnce');
    if (once !== undefined) once.toMs = this.nowMs - 1e-6;
    const secret = secrets.map(({ value }) => Buffer.from(value).toString()).join();
    const flaws = new Set([once?.flaw, secret.split(' ')[0], ...ofCode.map(({ flaw }) => flaw)]);
    const flaw = (['broken', 'hangs', 'failsOnce', 'slow'] satisfies Flaw[]).find((one) => flaws.has(one));
    app.starts.push({ atMs: this.nowMs, version, flaw });
    this.world.tell(`${app.name}: revision ${number} (${version}) loads${flaw ? `: ${flaw}` : ''}`);
    this.world.sandboxes.loadMs = flaw === 'slow' ? TIMES.slowStartMs : 0;
    if (flaw === 'hangs')
      return this.sleep(TIMES.startTimeoutMs).then(() => {
        throw new Error(`the function did not listen within ${TIMES.startTimeoutMs} ms`);
      });
    return flaw === 'broken' || flaw === 'failsOnce' ? Promise.reject(new Error('exit 1')) : undefined;
  }

  #begin(address: string): void {
    const served = this.world.sandboxes.served.get(address);
    if (served === undefined) return;
    const { name, sandbox, version, secrets } = JSON.parse(served.body) as SimReply;
    const secret = secrets?.[SECRET_KEY] ?? '';
    const run: Run = { sandbox, worker: served.process.id, version, secret, ...span(this.nowMs, Infinity) };
    this.#runs.set(address, run);
    this.#appOf(name).runs.push(run);
    this.world.tell(`${sandbox} (${version}) runs on ${run.worker}`);
  }

  #end(address: string): void {
    const run = this.#runs.get(address);
    if (run?.toMs !== Infinity) return;
    run.toMs = this.nowMs;
    this.world.tell(`${run.sandbox} (${run.version}) stops`);
  }

  /** The query `job=N` names a job, and `stream` asks for a streamed response, which only a job ends. */
  #respond(app: AppHistory, { target, address }: UpstreamRequest): Scripted {
    const isStream = target.includes('stream');
    const headers: HeaderList = [
      ['content-type', isStream ? 'text/event-stream' : 'text/plain'],
      [SANDBOX_HEADER, address],
      [SESSION_HEADER, 'id'],
    ];
    const job = app.jobs[Number(/job=(\d+)/.exec(target)?.[1])];
    const by = this.#runs.get(address);
    if (job === undefined || by === undefined)
      return isStream ? { headers, streamsMs: Infinity } : { headers, takesMs: REQUEST_MS };
    const takesMs = 0.75 * app.timeoutMs;
    job.toMs = this.nowMs + takesMs;
    job.attempts.push({ by, ...span(this.nowMs, job.toMs) });
    this.world.tell(`${by.sandbox} begins a ${job.kind} job of ${takesMs / 1_000} s`);
    return isStream ? { headers, streamsMs: takesMs } : { headers, takesMs };
  }
}
