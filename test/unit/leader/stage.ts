/**
 * A leader with workers that carry its commands out, and one data plane that acknowledges: everything arrives
 * at once.
 */
import { Leader } from '../../../src/core/leader/leader.ts';
import type { CreateSandbox } from '../../../src/core/model/messages/command.ts';
import type { LeaderEffect, LeaderOptions, SandboxRow, TrialResult } from '../../../src/core/leader/types.ts';
import { nextNumber } from '../../../src/core/metadata/changes.ts';
import { MetadataState, type MetadataSnapshot } from '../../../src/core/metadata/metadata-state.ts';
import type { Condition } from '../../../src/core/model/messages/condition.ts';
import type { RevisionLoad } from '../../../src/core/model/messages/data-plane-report.ts';
import type { FunctionRecord, FunctionSpec } from '../../../src/core/model/function.ts';
import type { ProcessInfo } from '../../../src/core/model/messages/process-info.ts';
import type { QuotaLimits } from '../../../src/core/model/cluster/quota.ts';
import type { Label } from '../../../src/core/model/functions/resources.ts';
import type { VolumeOffer } from '../../../src/core/model/functions/volume.ts';
import type { FunctionCommand, ProposedCommand } from '../../../src/core/model/metadata.ts';
import type { Endpoint } from '../../../src/core/model/sandbox.ts';
import type { FunctionSettings } from '../../../src/core/model/functions/settings.ts';
import type { RevisionTimes } from '../../../src/core/model/messages/timing.ts';
import type { WorkerCapacity } from '../../../src/core/model/messages/worker-report.ts';
import { WorkerCore } from '../../../src/core/worker/worker-core.ts';
import type { WorkerEffect } from '../../../src/core/worker/types.ts';
import {
  dataPlaneId,
  functionName,
  functionUid,
  workerId,
  type Digest,
  type FunctionUid,
  type RevisionId,
  type SandboxId,
  type WorkerId,
} from '../../../src/lib/ids.ts';
import { functionSpec, type SpecParts } from '../../fixtures/functions.ts';
import { leaderOptions } from './options.ts';

export const SUSPICION_MS = 1_000;
const TICK_MS = 25;

interface StagedWorker {
  readonly core: WorkerCore;
  /** Starts end in readiness at once, stay as they are, or fail. */
  starts: 'at once' | 'never' | 'in vain';
  /** It announces this instead of the version of this build. */
  readonly version?: number | undefined;
  /** Its reports do not reach the leader. */
  losesReports?: boolean;
}

/** What a deployment made, or found. */
export interface Deployed {
  readonly uid: FunctionUid;
  readonly revision: RevisionId;
  readonly spec: FunctionSpec;
}

export class Stage {
  leader: Leader;
  nowMs = 0;
  #epoch = 1;
  #term = 1;
  #seq = 0;
  #requests = 0;
  #state = new MetadataState();
  readonly workers: Map<WorkerId, StagedWorker> = new Map();
  readonly events: {
    readonly event: string;
    readonly subject: string;
    readonly function: string;
    readonly message: string;
  }[] = [];
  readonly trials: TrialResult[] = [];
  /** The laggards of each wait for routes that has ended. */
  readonly laggards: (readonly string[])[] = [];
  /** What the data plane reports to be asked of functions. */
  loads: readonly RevisionLoad[] = [];
  /** Requests that the data plane has in flight on a sandbox that is being withdrawn. */
  readonly inFlight: Map<SandboxId, number> = new Map();
  /** Sandboxes that refuse the data plane's connections whenever it tries. */
  refuses: ((sandbox: SandboxRow) => boolean) | undefined = undefined;
  /** Functions whose newest routes the data plane does not follow yet. */
  unfollowed: readonly FunctionUid[] = [];
  /** The next command stores it. */
  clusterVersion = 0;
  /** The leader's proposals of finished lines fail. */
  losesProposals = false;
  /** What the data plane has measured since its last report. */
  times: readonly RevisionTimes[] = [];
  /** By id; processes without one report no info. */
  readonly conditions: Map<string, Condition> = new Map();
  /** The volumes that workers offer, by id. */
  readonly volumes: Map<string, readonly VolumeOffer[]> = new Map();
  /** The ids of processes that report `leaving`. */
  readonly leaving: Set<string> = new Set();
  /** The settings version of the data plane. Undefined: it enforces no new setting. */
  settingsVersion: number | undefined = undefined;
  /** The data plane is not heard. */
  isCutOff = false;
  /** The last endpoint batch in the data plane's table file. Undefined: the last one that was published. */
  storedSeq: number | undefined = undefined;
  /** Sandboxes whose addresses their workers have freed. */
  readonly freed: SandboxId[] = [];
  /** Sandboxes get TCP addresses. */
  hasPorts = false;
  /** Every command that a worker was sent, in order. */
  readonly commands: string[] = [];
  /** By worker: the replicas that its last start was to fetch code from. */
  readonly sources: Map<string, string> = new Map();
  /** What each batch of the endpoint stream did. */
  readonly batches: string[][] = [];
  /** The sandbox of each endpoint that was published, in order. */
  readonly published: SandboxId[] = [];
  /** The sandbox of each endpoint that was withdrawn, in order. */
  readonly withdrawn: SandboxId[] = [];
  /** If set, notices to workers are added here instead of being delivered. */
  heldNotices: Extract<LeaderEffect, { kind: 'notice' }>[] | undefined = undefined;
  readonly #options: Partial<LeaderOptions>;

  constructor(options: Partial<LeaderOptions> = {}) {
    this.#options = options;
    this.leader = this.#newLeader();
  }

  #newLeader(): Leader {
    return new Leader(
      leaderOptions({
        fence: { epoch: this.#epoch, term: this.#term },
        suspicionMs: SUSPICION_MS,
        quotas: this.#state.tables.quotas.list(),
        ...this.#options,
      }),
      this.#state.records(),
      this.nowMs,
      { up: true, upSinceMs: this.nowMs, server: '', others: [] },
    );
  }

  /** Another replica leads; workers and the data plane hear of it. */
  failover(): void {
    this.#term++;
    this.leader = this.#newLeader();
    this.announce();
  }

  /** To go back to. */
  snapshot(): MetadataSnapshot {
    return this.#state.snapshot();
  }

  /** `recover --force` from the disk of a replica that had heard no more than this. */
  recover(snapshot: MetadataSnapshot): void {
    this.#state = MetadataState.restore(snapshot);
    this.#apply(undefined);
    this.#epoch++;
    this.failover();
  }

  /** One beacon to all workers. */
  announce(): void {
    for (const { core } of this.workers.values())
      core.onBeacon({ epoch: this.#epoch, term: this.#term }, this.nowMs, this.leader.storedSeq());
    this.#settle();
  }

  worker(
    name: string,
    more: {
      capacity?: Partial<WorkerCapacity>;
      labels?: readonly Label[];
      artifacts?: readonly Digest[];
      isolates?: boolean;
      host?: string;
      version?: number;
      begunStarts?: () => number;
    } = {},
  ): StagedWorker {
    const core = new WorkerCore(
      {
        incarnation: { ms: 1_000 + this.nowMs, nonce: 1 },
        capacity: { cpuMillis: 1_000, memoryMiB: 1_024, sandboxes: 10, ...more.capacity },
        driver: 'staged',
        isolation: '',
        isolates: more.isolates ?? false,
        hostId: more.host,
        begunStarts: more.begunStarts,
        labels: more.labels ?? [],
        // Well within the suspicion.
        heartbeatMs: SUSPICION_MS / 2,
        trialLifetimeMs: 60_000,
        fence: { epoch: 0, term: 0 },
        cordoned: false,
        draining: false,
        artifacts: more.artifacts ?? [],
      },
      (statuses) => [statuses],
    );
    const staged: StagedWorker = { core, starts: 'at once', version: more.version };
    this.workers.set(workerId(name), staged);
    this.announce();
    return staged;
  }

  /** What was to start there has started, and what comes does at once. */
  catchUp(staged: StagedWorker): void {
    staged.starts = 'at once';
    for (const { id, state } of [...staged.core.sandboxes.values()])
      if (state === 'starting') becomeReady(staged.core, id);
    this.run(TICK_MS);
  }

  cordon(name: string, on: boolean, drain = false): void {
    this.leader.cordon(workerId(name), { on, drain }, this.nowMs);
    this.#settle();
  }

  drain(name: string): void {
    this.cordon(name, true, true);
  }

  /** One sandbox for each request at once, and always `scale` of them, where nothing else is said. */
  put(name: string, scale: number, more: SpecParts = {}, percent = 100, tag = ''): Deployed {
    const { routing, sandbox, scaling } = more;
    const spec = functionSpec({
      routing: { timeoutMs: 5_000, ...routing },
      ...(sandbox && { sandbox }),
      scaling: { target: 1, targetUtilizationPct: 100, min: scale, max: scale, ...scaling },
    });
    const known = this.#state.get(functionName(name));
    const keep = Math.max(3, known === undefined ? 0 : this.leader.revisionsInUse(known.uid));
    const deployment = { epoch: this.#epoch, createdMs: this.nowMs, keep };
    this.#change({
      kind: 'put-function',
      name: functionName(name),
      spec,
      origin: '',
      percent,
      tag,
      deployment,
    });
    const { uid, revisions } = this.record(name);
    const revision = revisions.find((one) => one.spec === spec) ?? revisions.at(-1);
    if (revision === undefined) throw new Error('a deployment makes a revision');
    return { uid, revision: revision.id, spec };
  }

  /** The data plane sends the endpoints that it uses, and the ids of further workers that it knows. */
  syncEndpoints(endpoints: readonly Endpoint[], workers: readonly string[] = []): void {
    const whole = { kind: 'sync', incarnation: { ms: 1, nonce: 1 }, part: 0, parts: 1 } as const;
    const sync = { ...whole, endpoints, workers: workers.map((id) => workerId(id)) };
    this.leader.dataPlaneMessage(dataPlaneId('dp1'), sync, this.nowMs);
  }

  /** Deploys the newest revision again, with these settings. */
  settings(name: string, settings: FunctionSettings): void {
    const { spec } = this.record(name).revisions.at(-1) ?? {};
    if (spec === undefined) throw new Error('a function has a revision');
    const deployment = { epoch: this.#epoch, createdMs: this.nowMs, keep: 3 };
    const same = { name: functionName(name), spec, origin: '', percent: 100, tag: '', deployment };
    this.#change({ kind: 'put-function', ...same, settings });
  }

  /** By numbers of revisions. */
  route(name: string, routes: Readonly<Record<number, number>>): void {
    const wanted = Object.entries(routes).map(([number, percent]) => ({ number: Number(number), percent }));
    this.#change({ kind: 'route-function', name: functionName(name), routes: wanted, tags: [] });
  }

  delete(name: string): void {
    this.#change({ kind: 'delete-function', name: functionName(name) });
  }

  /** @param limits undefined: deletes it */
  quota(prefix: string, limits: QuotaLimits | undefined): void {
    const named = { prefix, requestId: { base: 0, nonce: `${++this.#requests}` } };
    this.#apply(
      limits ? { kind: 'put-quota', ...named, limits, unlimited: [] } : { kind: 'delete-quota', ...named },
    );
  }

  record(name: string): FunctionRecord {
    const record = this.#state.get(functionName(name));
    if (record === undefined) throw new Error(`no function ${name}`);
    return record;
  }

  /** Of what the next deployment of it would make. */
  try(name: string, spec: FunctionSpec): void {
    const before = this.#state.get(functionName(name));
    const generation = (before?.generation ?? 0) + 1;
    const uid = before?.uid ?? functionUid(0);
    const plan = { uid, name: functionName(name), number: nextNumber(before), generation, spec };
    this.leader.startTrial(1, plan, this.nowMs);
  }

  settleRoutes(text: string): void {
    const { name, specIndex, routes } = this.record(text);
    this.#change({ kind: 'route-function', name, routes: 'keep', tags: [], settled: { specIndex, routes } });
  }

  #finish(name: FunctionRecord['name'], finished: number): void {
    if (this.losesProposals) return;
    const requestId = { base: 0, nonce: `${++this.#requests}` };
    const unchanged = { ifGeneration: undefined, routes: 'keep', tags: [] } as const;
    this.#apply({ kind: 'route-function', requestId, name, finished, ...unchanged });
  }

  #change(command: Unidentified<FunctionCommand>): void {
    const requestId = { base: 0, nonce: `${++this.#requests}` };
    this.#apply({ ...command, requestId, ifGeneration: undefined });
    this.#settle();
  }

  #apply(command: ProposedCommand | undefined): void {
    const index = this.#state.appliedIndex + 1;
    const { change, settledRecord, quotaChange } = this.#state.apply(
      index,
      command === undefined ? { kind: 'no-op' } : { clusterVersion: this.clusterVersion, ...command },
    );
    if (settledRecord !== undefined) this.leader.routesSettled(settledRecord, this.nowMs);
    if (change !== undefined) this.leader.applied(change, this.nowMs);
    if (quotaChange !== undefined)
      this.leader.quotaChanged(quotaChange.prefix, quotaChange.quota, this.nowMs);
  }

  /** Ticks, reports and commands, until `ms` have passed. */
  run(ms: number): void {
    const untilMs = this.nowMs + ms;
    while (this.nowMs < untilMs) {
      this.nowMs += TICK_MS;
      for (const { core } of this.workers.values()) core.tick(this.nowMs);
      this.leader.tick(this.nowMs);
      this.#settle();
    }
    this.leader.checkInvariants();
  }

  /** Past reconstruction. */
  reconstructed(): this {
    this.run(3 * SUSPICION_MS);
    return this;
  }

  #settle(): void {
    for (let again = true; again;) {
      again = this.#carryOut();
      for (const [id, staged] of this.workers) {
        for (const effect of staged.core.takeEffects()) {
          again = true;
          this.#obey(id, staged, effect);
        }
        staged.core.tick(this.nowMs);
      }
      this.#dataPlane();
    }
  }

  #carryOut(): boolean {
    let some = false;
    for (const effect of this.leader.takeEffects(this.nowMs)) {
      some = true;
      if (effect.kind === 'command') {
        const { command } = effect.envelope;
        if (command.kind === 'create') this.sources.set(effect.worker, command.artifactSources.join(' '));
        this.commands.push(
          `${effect.worker} ${'pause' in command ? 'pause' : command.kind}${'sandbox' in command ? ` ${command.sandbox}` : ''}`,
        );
        this.workers.get(effect.worker)?.core.onCommand(effect.envelope, this.nowMs);
      } else if (effect.kind === 'notice' && this.heldNotices) this.heldNotices.push(effect);
      else if (effect.kind === 'notice') this.workers.get(effect.worker)?.core.onNotice(effect.notice);
      else if (effect.kind === 'event') this.events.push(effect);
      else if (effect.kind === 'routes-followed') this.laggards.push(effect.laggards);
      else if (effect.kind === 'line-finished') this.#finish(effect.name, effect.key);
      else if (effect.kind === 'trial') this.trials.push(effect.result);
      else if (effect.kind === 'endpoints') {
        const { changes } = effect.batch;
        this.batches.push(changes.map(({ kind }) => kind));
        for (const change of changes)
          if (change.kind === 'put') this.published.push(change.endpoint.sandbox);
          else if (change.kind === 'withdraw') this.withdrawn.push(change.sandbox);
      }
    }
    return some;
  }

  #obey(id: WorkerId, { core, starts, version, losesReports }: StagedWorker, effect: WorkerEffect): void {
    switch (effect.kind) {
      case 'report': {
        const report = version === undefined ? effect.report : { ...effect.report, specVersion: version };
        if (effect.term === this.#term && losesReports !== true)
          this.leader.workerReport(id, { ...report, ...this.#infoOf(id) }, this.nowMs);
        return;
      }
      case 'start':
        if (starts === 'at once' && effect.create.spec.clone === true)
          becomeClone(core, effect.create, id, this.nowMs);
        else if (starts === 'at once') becomeReady(core, effect.create.sandbox, this.hasPorts);
        else if (starts === 'in vain') core.onGone(effect.create.sandbox, 'boom', '');
        return;
      case 'pause':
        return core.onPaused(effect.sandbox, this.nowMs);
      case 'resume': {
        const stages = [{ name: 'resume', micros: 1_500 }];
        return core.onStarted(effect.create.sandbox, { address: `unix:/${effect.paused}`, pid: 1, stages });
      }
      case 'free-addresses':
        return void this.freed.push(...effect.sandboxes);
      case 'drain':
      case 'kill':
        return core.onGone(effect.sandbox, effect.kind, '');
      default:
        return;
    }
  }

  /** Has applied everything, and says what it still has in flight. */
  #dataPlane(): void {
    if (this.isCutOff) return;
    const withdrawing = [...this.inFlight].map(([sandbox, inFlight]) => ({ sandbox, inFlight }));
    this.leader.dataPlaneMessage(
      dataPlaneId('dp1'),
      {
        kind: 'report',
        incarnation: { ms: 1, nonce: 1 },
        seq: ++this.#seq,
        natsServer: '',
        caller: 'http://dp1',
        peer: 'dp1:1',
        settingsVersion: this.settingsVersion,
        fence: { epoch: this.#epoch, term: this.#term },
        endpointSeq: this.leader.endpointSeq,
        storedSeq: this.storedSeq ?? this.leader.endpointSeq,
        specIndex: this.#state.specIndex,
        loads: this.loads,
        withdrawing,
        refused: this.refuses
          ? this.leader
              .sandboxes()
              .filter(this.refuses)
              .map(({ id }) => id)
          : [],
        owned: [],
        failing: 0,
        quarantined: [],
        unfollowed: this.unfollowed,
        times: this.times,
        ...this.#infoOf('dp1'),
      },
      this.nowMs,
    );
  }

  #infoOf(id: string): { info?: ProcessInfo } {
    if (this.leaving.has(id)) return { info: { version: '', leaving: true } };
    const rows = this.volumes.get(id);
    if (rows !== undefined) return { info: { version: '', volumes: { rows } } };
    const condition = this.conditions.get(id);
    return condition === undefined ? {} : { info: { version: '', condition } };
  }

  /** How many sandboxes each worker has that serve or will. */
  spread(): Record<string, number> {
    const counts = Object.fromEntries([...this.workers.keys()].map((id): [string, number] => [id, 0]));
    for (const { worker, state } of this.leader.sandboxes())
      if (state === 'ready' || state === 'pending' || state === 'starting')
        counts[worker] = (counts[worker] ?? 0) + 1;
    return counts;
  }

  reason(): string {
    return this.leader.scales()[0]?.reason ?? '';
  }
}

type Unidentified<Command> = Command extends unknown ? Omit<Command, 'requestId' | 'ifGeneration'> : never;

function becomeClone(core: WorkerCore, create: CreateSandbox, worker: WorkerId, nowMs: number): void {
  const template = { id: `template-${create.number}-${worker}` as SandboxId, pid: 2, bootMs: 500 };
  core.onCloned(create.sandbox, template, nowMs);
  core.onStarted(create.sandbox, { address: `unix:/${create.sandbox}`, pid: 1, stages: [], template });
}

function becomeReady(core: WorkerCore, sandbox: SandboxId, hasPort = false): void {
  core.onStarted(sandbox, {
    address: hasPort ? `tcp:${sandbox}:80` : `unix:/${sandbox}`,
    pid: 1,
    stages: [],
  });
}
