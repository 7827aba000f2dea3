/** Functions, endpoints and a dispatcher to try them on. */
import { type DispatchEffect } from '../../../src/core/dispatch/effects.ts';
import { Dispatcher } from '../../../src/core/dispatch/dispatcher.ts';
import { DISPATCHER_DEFAULTS } from '../../../src/core/dispatch/options.ts';
import type { Ticket } from '../../../src/core/dispatch/ticket.ts';
import type {
  FunctionRecord,
  FunctionSpec,
  LoadBalancing,
  RoutedFunction,
  RoutedRevision,
} from '../../../src/core/model/function.ts';
import type { Endpoint, RevisionOwner, SandboxOwner } from '../../../src/core/model/sandbox.ts';
import type { Self } from '../../../src/core/dispatch/ownership.ts';
import {
  dataPlaneId,
  digest,
  functionName,
  functionUid,
  revisionId,
  sandboxId,
  workerId,
} from '../../../src/lib/ids.ts';
import { assert, unreachable } from '../../../src/lib/assert.ts';
import { prng } from '../../../src/lib/prng.ts';
import { routedFunction } from '../../../src/core/model/functions/routed-function.ts';

export const SELF: Self = {
  dataPlane: dataPlaneId('dp-1'),
  incarnation: { ms: 1_000, nonce: 1 },
};

export interface RecordOptions {
  readonly uid?: number;
  readonly name?: string;
  readonly generation?: number;
  readonly specIndex?: number;
  /** Their ids, in the order of their numbers. */
  readonly revisions?: readonly number[];
  readonly routes?: readonly (readonly [revision: number, percent: number])[];
  /** That revision had all traffic. */
  readonly settled?: { readonly specIndex: number; readonly revision: number };
  readonly tags?: Readonly<Record<string, number>>;
  readonly concurrency?: number;
  readonly balancing?: LoadBalancing;
  readonly queueTimeoutMs?: number;
  readonly timeoutMs?: number;
  readonly stopFirst?: boolean;
  readonly bufferBodyMiB?: number;
  readonly affinityHeader?: string;
  readonly defaults?: string;
}

/** With one revision, which has the function's uid as its id, unless something else is said. */
export function record(options: RecordOptions = {}): FunctionRecord {
  const uid = options.uid ?? 7;
  const generation = options.generation ?? 1;
  const ids = options.revisions ?? [uid];
  const routes = options.routes ?? [[ids.at(-1) ?? uid, 100]];
  return {
    uid: functionUid(uid),
    name: functionName(options.name ?? `fn-${uid}`),
    generation,
    specIndex: options.specIndex ?? uid + generation,
    routes: routes.map(([revision, percent]) => ({ revision: revisionId(revision), percent })),
    tags: Object.entries(options.tags ?? {}).map(([name, revision]) => ({
      name,
      revision: revisionId(revision),
    })),
    revisions: ids.map((id, i) => ({
      id: revisionId(id),
      number: i + 1,
      generation: i + 1,
      createdMs: 0,
      origin: '',
      spec: spec(options),
    })),
    previous: [],
    ...(options.settled && {
      settled: {
        specIndex: options.settled.specIndex,
        routes: [{ revision: revisionId(options.settled.revision), percent: 100 }],
      },
    }),
  };
}

export function spec(options: RecordOptions = {}): FunctionSpec {
  return {
    routing: {
      timeoutMs: options.timeoutMs ?? 5_000,
      queueTimeoutMs: options.queueTimeoutMs ?? 10_000,
      concurrency: options.concurrency ?? 0,
      loadBalancing: options.balancing ?? 'two-choices',
      ...(options.bufferBodyMiB !== undefined && { bufferBodyMiB: options.bufferBodyMiB }),
      ...(options.stopFirst !== undefined && { stopFirst: options.stopFirst }),
      ...(options.affinityHeader !== undefined && { affinityHeader: options.affinityHeader }),
    },
    sandbox: {
      runtime: 'javascript',
      artifact: digest('a'.repeat(64)),
      artifactBytes: 1,
      entry: 'index.js',
      command: [],
      env: [],
      ...(options.defaults !== undefined && { defaults: options.defaults }),
      resources: { cpuMillis: 100, memoryMiB: 128 },
    },
    scaling: {
      target: 100,
      targetUtilizationPct: 70,
      min: 0,
      max: 0,
      initial: 0,
      activation: 1,
      stableWindowMs: 60_000,
      panicWindowPct: 10,
      panicThresholdPct: 200,
      maxScaleUpRate: 1_000,
      maxScaleDownRate: 2,
      scaleDownDelayMs: 0,
      scaleToZeroGraceMs: 30_000,
      burstCapacity: 0,
      placement: 'default',
      selector: [],
    },
  };
}

/** The same as data planes know it. */
export const routed = (options: RecordOptions = {}): RoutedFunction => routedFunction(record(options));

export function endpoint(
  name: string,
  options: { revision?: number; address?: string; owner?: SandboxOwner } = {},
): Endpoint {
  return {
    sandbox: sandboxId(name),
    revision: revisionId(options.revision ?? 7),
    worker: workerId('w-1'),
    address: options.address ?? `unix:/run/${name}.sock`,
    owner: options.owner ?? SELF,
  };
}

export function owner(
  dataPlane: string,
  incarnation: { ms: number; nonce: number } = SELF.incarnation,
): RevisionOwner {
  return { dataPlane: dataPlaneId(dataPlane), incarnation, peer: `127.0.0.1:1${dataPlane.length}` };
}

function only({ revisions }: RoutedFunction): RoutedRevision {
  const [first] = revisions;
  assert(first !== undefined, 'a function has a revision');
  return first;
}

/** A dispatcher with a clock at hand, and what it asked for since the last look. */
export class Bench {
  readonly dispatcher: Dispatcher<string>;
  nowMs = 0;

  constructor(queuePerRevision = 4, streamGraceMs: number = DISPATCHER_DEFAULTS.streamGraceMs) {
    const own = { queuePerRevision, streamGraceMs, random: prng(1), self: SELF };
    this.dispatcher = new Dispatcher({ ...DISPATCHER_DEFAULTS, ...own });
  }

  /** Revision 7, unless another is named. */
  put(options: RecordOptions = {}): void {
    const { id, routing } = only(routed(options));
    this.dispatcher.putRevision(id, routing, this.nowMs);
  }

  submit(
    payload: string,
    options: {
      revision?: number;
      deadlineMs?: number;
      viaPeer?: boolean;
      ahead?: boolean;
      affinity?: string;
      isBackground?: boolean;
      isRepeatable?: boolean;
    } = {},
  ): Ticket<string> {
    return this.dispatcher.submit(
      revisionId(options.revision ?? 7),
      payload,
      {
        deadlineMs: options.deadlineMs ?? this.nowMs + 10_000,
        viaPeer: options.viaPeer ?? false,
        peerIsAhead: options.ahead ?? false,
        affinity: options.affinity,
        isBackground: options.isBackground ?? false,
        isRepeatable: options.isRepeatable ?? false,
      },
      this.nowMs,
    );
  }

  take(): DispatchEffect<string>[] {
    return this.dispatcher.effects.splice(0);
  }

  /** Effects as words: "a→s-1", "demand 7", "a rejected no-capacity". */
  said(): string[] {
    return this.take().map(describeEffect);
  }
}

function describeEffect(effect: DispatchEffect<string>): string {
  switch (effect.kind) {
    case 'dispatch':
      return `${effect.ticket.payload}→${effect.endpoint.endpoint.sandbox}`;
    case 'forward':
      return `${effect.ticket.payload}→${effect.owner.dataPlane}`;
    case 'reject':
      return `${effect.ticket.payload} rejected ${effect.reason}`;
    case 'close':
      return `${effect.ticket.payload} closed`;
    case 'cut':
      return `${effect.ticket.payload} cut`;
    case 'break-off':
      return `${effect.ticket.payload} broken off`;
    case 'take-back':
      return `${effect.ticket.payload} taken back`;
    case 'demand':
      return `demand ${effect.revision}`;
    case 'drained':
      return `drained ${effect.sandbox}`;
    case 'forget':
      return `forget ${effect.address}`;
    default:
      return unreachable(effect, 'effect');
  }
}
