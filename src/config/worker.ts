/**
 * The file of one worker process (`baton worker --config FILE`).
 *
 *   CW1  more than one worker in a process (a fleet) is for the simulated driver only: real sandboxes die with their worker,
 *        so each worker has a process of its own.
 */
import { availableParallelism } from 'node:os';
import * as z from 'zod';
import { workerId, type ClusterId, type WorkerId } from '../lib/ids.ts';
import { BatonError } from '../lib/errors.ts';
import type { HostPorts, PublicPort } from '../lib/host-ports.ts';
import { limits } from '../lib/limits.ts';
import type { IdentityFiles } from '../tls/files.ts';
import {
  clusterField,
  complain,
  labelsField,
  listenField,
  logField,
  milliseconds,
  natsField,
  orUndefined,
  pathField,
  portField,
  secretField,
  tlsField,
  workerField,
  type LabelSetting,
  type Listen,
  type LogSettings,
  type NatsClient,
} from './common.ts';
import {
  hostNetworksField,
  hostPortsField,
  publicPortsField,
  sandboxNetworkField,
  withoutOwnPorts,
} from './jail-network.ts';
import { logsField, type LogsKey } from './logs.ts';
import { check, load, type ParseContext } from './parse.ts';
import { volumesField, type VolumeSettings } from './volumes.ts';

export interface WorkerFile {
  readonly cluster: ClusterId;
  readonly worker: WorkerId;
  /** Artifacts, the highest fence seen, sockets; relative to this file. */
  readonly stateDir: string;
  readonly nats: NatsClient;
  /** The driver that runs sandboxes. */
  readonly runtime: 'process' | 'simulated';
  /** `process`: whether each sandbox has a jail of its own; `auto`: where this host allows it. */
  readonly isolation: Isolation;
  /** `process`: what starts jails: a program on the PATH, or an absolute path. */
  readonly ociRuntime: string;
  /** Jails: the ports of this host that they may reach as localhost:PORT. */
  readonly hostPorts: HostPorts;
  /** Jails with egress: the ports of this host that serve the public, which they reach at the host's own addresses. */
  readonly publicPorts: readonly PublicPort[];
  /** Jails: the ranges of this host's containers and virtual machines that they may reach. */
  readonly hostNetworks: readonly string[] | undefined;
  /** Jails: the range of their addresses; left out: one that this host does not route. */
  readonly sandboxNetwork: string | undefined;
  /** `simulated`: mean start latency. */
  readonly startMs: number;
  /** `simulated`: how many workers run in this process, over one connection, named `<worker>-1` and so on; left out: one worker, named `<worker>`. */
  readonly fleet: number | undefined;
  /** Capacity for sandboxes. Each key has a default. */
  readonly capacity: {
    readonly cpuMillis: number;
    /** Left out: see sandbox/process/worker-memory.ts. */
    readonly memoryMiB: number | undefined;
    readonly sandboxes: number;
  };
  /** `process`: generic Node processes kept booted for the next cold starts. */
  readonly stemCells: number;
  /**
   * `process`: how long a sandbox may take until it listens; the trial start of a new version is also bounded by the leader's
   * `leader.trialTimeoutMs`.
   */
  readonly startTimeoutMs: number;
  /** `process`: programs listen on these; see sandbox/process/ports.ts for their reuse (R7). */
  readonly ports: { readonly from: number; readonly to: number };
  /** `process`: the address under which data planes on other hosts reach this host; left out: unix sockets and loopback. */
  readonly host: string | undefined;
  /** `process`: the one address on which sandboxes listen where `host` is given; left out: all of this machine's. */
  readonly listenHost: string | undefined;
  /** `process`: with `tls` and `host`, the one port at which data planes reach all sandboxes. */
  readonly entryPort: number;
  /** `process`: where functions call each other, which a data plane answers, or a balancer in front of several. The worker relays their calls to it. */
  readonly callerUrl: string | undefined;
  /** For `/metrics` and the health checks; left out: the worker serves neither. */
  readonly admin: Listen | undefined;
  /** Labels that functions can select this worker by: `{ disk: ssd }`; sorted by name. */
  readonly labels: readonly LabelSetting[];
  /** Directories that functions may mount, by name. */
  readonly volumes: VolumeSettings;
  readonly heartbeatMs: number;
  /** The output of functions. */
  readonly logs: LogsKey;
  readonly tokens: {
    /** The token for fetching artifacts from replicas. The key that signs vouchers is derived from it. */
    readonly worker: string;
  };
  /** For the bus, artifacts and the entry. */
  readonly tls: IdentityFiles | undefined;
  readonly log: LogSettings;
}

export const ISOLATIONS = ['auto', 'jail', 'none'] as const;
export type Isolation = (typeof ISOLATIONS)[number];

const ociRuntimeField = z.string().refine((text) => /^(?:[\w.-]{1,64}|\/.{1,4095})$/.test(text), {
  message: 'not a program name or absolute path',
  params: { hint: 'write crun, runc, runsc, or an absolute path' },
});

/** How many workers one process may run. */
export const fleetField: z.ZodType<number> = z.int().min(1).max(limits.fleet);

/** The workers of a fleet: each an id of its own. @throws BatonError `invalid-argument` when they get too long */
export function fleetIds(worker: string, fleet: number): WorkerId[] {
  return Array.from({ length: fleet }, (_, i) => workerId(`${worker}-${i + 1}`));
}

/** Sandboxes are mostly idle, so the default capacity is this multiple of the machine's processors. */
const CPU_OVERCOMMIT = 4;

/** Its keys, defaults and ranges; docs/reference/configuration.md is held to them. */
export function workerSchema(context: ParseContext): z.ZodType<WorkerFile> {
  return z
    .strictObject({
      cluster: clusterField,
      worker: workerField,
      stateDir: pathField(context),
      nats: natsField,
      runtime: z.enum(['process', 'simulated']).default('process'),
      isolation: z.enum(ISOLATIONS).default('auto'),
      ociRuntime: ociRuntimeField.default('crun'),
      hostPorts: hostPortsField,
      publicPorts: publicPortsField,
      hostNetworks: orUndefined(hostNetworksField),
      sandboxNetwork: orUndefined(sandboxNetworkField),
      startMs: milliseconds(10, 0, 600_000),
      fleet: orUndefined(fleetField),
      capacity: z
        .strictObject({
          cpuMillis: z
            .int()
            .min(1)
            .default(availableParallelism() * 1_000 * CPU_OVERCOMMIT),
          memoryMiB: orUndefined(z.int().min(1)),
          sandboxes: z.int().min(1).max(limits.sandboxesPerWorker).default(256),
        })
        .prefault({ memoryMiB: undefined }),
      stemCells: z.int().min(0).max(64).default(2),
      startTimeoutMs: milliseconds(10_000, 100, 600_000),
      ports: z.strictObject({ from: portField, to: portField }).default({ from: 20_000, to: 29_999 }),
      host: orUndefined(z.string().min(1).max(253)),
      listenHost: orUndefined(z.string().min(1).max(253)),
      entryPort: portField.default(7_300),
      callerUrl: orUndefined(z.url({ protocol: /^(https?|tls)$/ })),
      admin: orUndefined(listenField),
      labels: labelsField.prefault({}),
      volumes: volumesField(context).prefault({}),
      heartbeatMs: milliseconds(1_000, 50, 60_000),
      logs: logsField,
      tokens: z.strictObject({ worker: secretField }),
      tls: tlsField(context),
      log: logField,
    })
    .superRefine((file, refinement) => {
      if (file.runtime !== 'simulated' && file.fleet !== undefined)
        complain(refinement, ['fleet'], 'requires the simulated runtime', 'start one process per worker');
      if (file.runtime === 'simulated' && file.isolation === 'jail')
        complain(refinement, ['isolation'], 'simulated sandboxes have no jails', 'remove this key');
      if (file.ports.from < 1_024 || file.ports.to < file.ports.from)
        complain(refinement, ['ports'], 'not a valid port range', 'set from ≥ 1024 and to ≥ from');
      if (file.callerUrl?.startsWith('tls:') === true && file.tls === undefined)
        complain(
          refinement,
          ['callerUrl'],
          'a tls:// URL requires tls',
          'set tls, or use an http:// or https:// URL',
        );
      if (file.listenHost !== undefined && file.host === undefined)
        complain(refinement, ['listenHost'], 'requires host', 'set host, or remove listenHost');
    });
}

/**
 * @param labels `NAME=VALUE` from the command line: added to those of the file, or replacing them
 * @throws BatonError `invalid-argument` with the path of the key, or `--label`
 */
export function loadWorkerFile(file: string, labels: readonly string[] = []): WorkerFile {
  const written = load(workerSchema, file);
  const urls = [...written.nats.servers, written.callerUrl ?? ''];
  const own = urls.map((url) => Number(/:(\d+)(?:\/|$)/.exec(url)?.[1] ?? 0));
  const settings = {
    ...written,
    hostPorts: withoutOwnPorts(written.hostPorts, [...own, written.admin?.port ?? 0]),
  };
  if (labels.length === 0) return settings;
  const given = Object.fromEntries([
    ...settings.labels.map(({ name, value }) => [name, value] as const),
    ...labels.map(parseLabel),
  ]);
  return { ...settings, labels: check(labelsField, given, '--label') };
}

function parseLabel(text: string): readonly [name: string, value: string] {
  const at = text.indexOf('=');
  if (at > 0) return [text.slice(0, at), text.slice(at + 1)];
  throw new BatonError('invalid-argument', `--label: ${JSON.stringify(text.slice(0, 80))} is not a label`, {
    fields: { path: '--label' },
    hint: 'write --label NAME=VALUE, for example --label disk=ssd',
  });
}

/** A worker logs this once it has applied a change of `callerUrl` or `hostPorts` in its file. */
export const WORKER_RELOADED = 'callerUrl and hostPorts reloaded';
