/**
 * The file of one control-plane replica (`baton control-plane --config FILE`, `baton bootstrap --config
 * FILE`).
 *
 *   CC1  `replica` is one of `members`;
 *   CC2  ids and addresses of members are distinct, and there are at most `limits.replicas`;
 *   CC3  a listener on an address that is not loopback demands `tokens.api`, and so does `clientCertificates:
 *        optional`.
 */
import { existsSync } from 'node:fs';
import { join, sep } from 'node:path';
import * as z from 'zod';
import { PLACEMENT_STRATEGIES, type PlacementStrategy } from '../core/model/function.ts';
import type { ClusterId, ReplicaId } from '../lib/ids.ts';
import { limits } from '../lib/limits.ts';
import type { IdentityFiles } from '../tls/files.ts';
import {
  addressField,
  complain,
  clusterField,
  isLoopback,
  listenField,
  logField,
  milliseconds,
  natsShape,
  orUndefined,
  pathField,
  replicaField,
  secretField,
  tlsField,
  systemUserField,
  type Listen,
  type LogSettings,
  type NatsClient,
} from './common.ts';
import { DEFAULT_KEY_FILE } from './key-file.ts';
import { load, type ParseContext } from './parse.ts';
import { queueField, type QueueSettings } from './queue.ts';
import { sourcesField, type Sources } from './sources.ts';

export interface Member {
  readonly id: ReplicaId;
  /** HOST:PORT of the gRPC API, as other replicas and operators reach it. */
  readonly grpc: string;
  /** HOST:PORT of the HTTP API and of artifacts, as other replicas and workers reach it. */
  readonly http: string;
}

/** Sources of a hint that the leader is gone, besides silence. */
export type LeaderHint = 'advisory' | 'probe';

export interface ControlPlaneFile {
  /** Names the cluster on the bus and on disk; never changes. */
  readonly cluster: ClusterId;
  /** This process; one of `members`. */
  readonly replica: ReplicaId;
  /** Raft's log, metadata and artifacts; relative to this file. Only `baton bootstrap` initializes it. */
  readonly dataDir: string;
  /**
   * The keys that encrypt secrets; the same on each replica. It may be missing until the first secret is set.
   */
  readonly secretsKeyFile: string;
  /** Set by `baton host`. The key encrypts the credentials in the table of hosts. */
  readonly hosts: { readonly keyFile: string } | undefined;
  /**
   * At bootstrap: all replicas, the same list in each file. Later the log decides who is a member, and this
   * list only gives addresses.
   */
  readonly members: readonly Member[];
  readonly nats: NatsClient & {
    /**
     * A user of the system account, for disconnect advisories; leave out where the deployment grants none.
     */
    readonly system: { readonly user: string; readonly password: string } | undefined;
  };
  readonly queue: QueueSettings;
  /** The same in the file of each replica. */
  readonly sources: Sources;
  /** Where the gRPC API listens. */
  readonly grpc: Listen;
  /** Where the HTTP API, artifacts, health and metrics listen. */
  readonly http: Listen;
  readonly tokens: {
    /** The token of the API's callers; optional while all listeners are on loopback. */
    readonly api: string | undefined;
    /** The token by which replicas fetch artifacts from each other. */
    readonly replica: string;
    /** The token by which workers fetch artifacts. */
    readonly worker: string;
    /** Not used by a replica yet; accepted, so that all files can have the same set of tokens. */
    readonly dataPlane: string | undefined;
  };
  readonly raft: {
    /** Base election timeout: longer than a process may pause, and as short as possible otherwise. */
    readonly electionTimeoutMs: number;
    readonly heartbeatMs: number;
    /**
     * How often a follower asks NATS whether anybody subscribes to the leader's subjects
     * (control-plane/raft/leader-detector.ts).
     */
    readonly probeMs: number;
    readonly hints: readonly LeaderHint[];
  };
  readonly leader: {
    /** Silence, in time that the leader's own bus was up, after which a worker counts as dead. */
    readonly suspicionMs: number;
    /** A data plane is live until this long after its last report. */
    readonly leaseMs: number;
    readonly beaconMs: number;
    /** The interval at which workers report: the `heartbeatMs` of their files. */
    readonly workerHeartbeatMs: number;
    /** How long the trial start of a new version may take; not shorter than the workers' `startTimeoutMs`. */
    readonly trialTimeoutMs: number;
    /** Waiting and running asynchronous calls in the whole cluster. */
    readonly maxBacklog: number;
    /** How many of each function's last revisions are kept, besides those with traffic or a tag. */
    readonly keptRevisions: number;
  };
  /** Placement of functions that choose none; the same in the file of each replica. */
  readonly placement: PlacementStrategy;
  /** For the bus, both APIs and artifacts. */
  readonly tls: IdentityFiles | undefined;
  /** `optional`: both APIs also serve clients that have no certificate, but a named token. */
  readonly clientCertificates: 'required' | 'optional';
  readonly log: LogSettings;
}

/** For intervals whose defaults follow a timeout, so that a file may shorten only the timeout. */
function within(ms: number, least: number, most: number): number {
  return Math.min(most, Math.max(least, Math.floor(ms)));
}

const memberField = z.strictObject({ id: replicaField, grpc: addressField, http: addressField });

/**
 * The keys of the file, each with its text (lib/key-text.ts). docs/reference/configuration.md is generated
 * from it.
 */
export function controlPlaneSchema(context: ParseContext): z.ZodType<ControlPlaneFile> {
  return z
    .strictObject({
      cluster: clusterField,
      replica: replicaField.meta({ description: 'ID of this replica.', range: 'one of `members`' }),
      dataDir: pathField(context).meta({
        description: 'Directory for the Raft log, metadata and artifacts. `baton bootstrap` initializes it.',
        range: 'a path',
      }),
      secretsKeyFile: pathField(context).prefault(DEFAULT_KEY_FILE).meta({
        description:
          'The [keys that encrypt secrets](../operate/backup.md#the-key-for-secrets); the same on all replicas, and outside `dataDir`.',
        range: 'a path',
        byDefault: '`keys/secrets.key`',
      }),
      hosts: orUndefined(z.strictObject({ keyFile: pathField(context) })).meta({
        description:
          'Written by [`baton host`](../operate/hosts.md). The key that encrypts the credentials of hosts; the same on all replicas, and outside `dataDir`.',
        range: '`{ keyFile }`',
        byDefault: 'none',
      }),
      members: z.array(memberField).min(1).meta({
        description:
          'The replicas of a new cluster, the same in every file. Later [the log decides](../../deploy/systemd/README.md#the-key-members) who is a member.',
        range: '1 to 7; usually 3 or 5',
      }),
      nats: z.strictObject({
        ...natsShape,
        system: orUndefined(systemUserField).meta({
          description:
            "A user of the NATS system account, to receive disconnect advisories and, with `queue.elastic`, to change JetStream's servers. Without it, a dead leader is detected later.",
          range: '`{ user, password }`',
        }),
      }),
      queue: queueField(context),
      sources: sourcesField(context).meta({
        description:
          'By name: the [NATS servers from which triggers read](../functions/jobs.md#messages-of-a-stream). Use the same on every replica. `credentials` is the path of a `.creds` file. `tls` takes `ca`, `cert`, `key`, and `handshakeFirst` for a server with `handshake_first`.',
        range: `up to ${limits.sources} of \`{ servers, user, password, token, credentials, tls }\``,
        byDefault: '`{}`',
      }),
      grpc: listenField.meta({ description: 'Listen address of the gRPC API.', range: '`{ host, port }`' }),
      http: listenField.meta({
        description: 'Listen address of the HTTP API, artifact downloads, health checks and metrics.',
        range: '`{ host, port }`',
      }),
      tokens: z.strictObject({
        api: orUndefined(secretField).meta({
          description:
            'Token that API clients must send; the same on all replicas. Optional only if both `grpc` and `http` listen on loopback.',
          range: 'a secret',
        }),
        replica: secretField.meta({
          description:
            "Token with which replicas copy artifacts and read each other's status. The API rejects it for other calls.",
          range: 'a secret',
        }),
        worker: secretField.meta({
          description: 'Token with which workers fetch artifacts, and sign the calls between functions.',
          range: 'a secret',
        }),
        dataPlane: orUndefined(secretField).meta({
          description: 'Not used by replicas. It is accepted so that all files can share one `tokens` block.',
          range: 'a secret',
        }),
      }),
      raft: z
        .strictObject({
          electionTimeoutMs: milliseconds(500, 50, 60_000).describe(
            'A follower starts an election after this long without a heartbeat, or earlier after a hint (`raft.hints`). After several short terms, it waits up to 16 times as long, and for a busy leader 20 times.',
          ),
          heartbeatMs: z.int().min(5).max(10_000).optional().meta({
            description:
              'Interval of Raft heartbeats. By default a fifth of `raft.electionTimeoutMs`, and at most a third.',
            byDefault: '50 to 100',
          }),
          probeMs: milliseconds(25, 5, 10_000).describe(
            'Interval at which a follower checks that the leader is still subscribed on NATS. With advisories, it checks a quarter as often, and only while a heartbeat is late by this time.',
          ),
          hints: z
            .array(z.enum(['advisory', 'probe']))
            .max(2)
            .default(['advisory', 'probe'])
            .describe(
              "Ways to detect a lost leader before the election timeout: NATS disconnect advisories, and the followers' probes.",
            ),
        })
        .transform((raft) => ({
          ...raft,
          heartbeatMs: raft.heartbeatMs ?? within(raft.electionTimeoutMs / 5, 50, 100),
        }))
        .prefault({}),
      leader: z
        .strictObject({
          suspicionMs: milliseconds(3_000, 100, 300_000).describe(
            'A worker is considered dead after this long without a message. Data planes find a silent peer [unreachable](../internals/adr/0060-one-verdict-for-each-peer.md) after the same time.',
          ),
          leaseMs: milliseconds(3_000, 100, 300_000).describe(
            'The leader stops counting a data plane after this long without a message.',
          ),
          beaconMs: z.int().min(10).max(10_000).optional().meta({
            description:
              'Interval at which the leader announces itself; at most 100 ms during the reconstruction after an election. By default a fifth of `leader.leaseMs`, and at most a third. Keep it well below a second, after which `/readyz?connected` fails.',
            byDefault: '100 to 200',
          }),
          workerHeartbeatMs: milliseconds(1_000, 50, 60_000).describe(
            "Must equal the workers' `heartbeatMs`. At most half of `leader.suspicionMs`.",
          ),
          // Callers give up after a minute, and so does the worker that runs it.
          trialTimeoutMs: milliseconds(20_000, 1_000, 50_000).describe(
            "Time within which a new version of a function must become ready once. Pulling an image and waiting in a worker's queue do not count. Do not set it below the workers' `startTimeoutMs`.",
          ),
          maxBacklog: z
            .int()
            .min(1)
            .max(limits.maxCallBacklog)
            .default(limits.clusterBacklog)
            .describe(
              'Waiting and running [asynchronous calls](../functions/jobs.md#asynchronous-calls) in the whole cluster. One function gets [a share](limits.md#asynchronous-calls).',
            ),
          // The previous revision serves until the next one is ready.
          keptRevisions: z
            .int()
            .min(2)
            .max(100)
            .default(10)
            .describe(
              'Number of revisions kept per function, in addition to those that have traffic or a tag.',
            ),
        })
        .transform((leader) => ({
          ...leader,
          beaconMs: leader.beaconMs ?? within(leader.leaseMs / 5, 100, 200),
        }))
        .prefault({}),
      placement: z
        .enum(PLACEMENT_STRATEGIES)
        .default('least-allocated')
        .describe(
          'Placement strategy for functions that do not set one. Use the same value on every replica.',
        ),
      tls: tlsField(context),
      clientCertificates: z
        .enum(['required', 'optional'])
        .default('required')
        .describe(
          'With `optional`, both APIs also serve [clients without a certificate](#admission). Requires `tls` and `tokens.api`.',
        ),
      log: logField,
    })
    .superRefine(relations)
    .superRefine(optionalCertificates);
}

function optionalCertificates(file: ControlPlaneFile, context: z.core.$RefinementCtx): void {
  if (file.clientCertificates === 'required') return;
  for (const [key, value] of [
    ['tls', file.tls],
    ['tokens.api', file.tokens.api],
  ] as const)
    if (value === undefined)
      complain(context, ['clientCertificates'], `optional requires ${key}`, `set ${key}, or remove this key`);
}

function relations(file: ControlPlaneFile, context: z.core.$RefinementCtx): void {
  const { members, raft, leader } = file;
  if (members.length > limits.replicas)
    complain(
      context,
      ['members'],
      `${members.length} replicas`,
      `list at most ${limits.replicas}; 3 or 5 are usual`,
    );
  if (!members.some((member) => member.id === file.replica))
    complain(
      context,
      ['replica'],
      `${file.replica} is not among the members`,
      `members: ${members.map((m) => m.id).join(', ')}`,
    );
  // The default lies there if dataDir is the file's own directory, and such a replica must still start.
  if (file.secretsKeyFile.startsWith(join(file.dataDir, sep)) && existsSync(file.secretsKeyFile))
    complain(
      context,
      ['secretsKeyFile'],
      'inside dataDir',
      'move it: a copy of the data must not contain its key',
    );
  if (file.hosts?.keyFile.startsWith(join(file.dataDir, sep)))
    complain(
      context,
      ['hosts', 'keyFile'],
      'inside dataDir',
      'move it: a copy of the data must not contain its key',
    );
  const seen = new Set<string>();
  members.forEach((member, i) => {
    for (const key of ['id', 'grpc', 'http'] as const) {
      if (seen.has(member[key]))
        complain(
          context,
          ['members', i, key],
          `${member[key]} is listed twice`,
          'use a different value for each member',
        );
      seen.add(member[key]);
    }
  });
  if (raft.heartbeatMs * 3 > raft.electionTimeoutMs)
    complain(context, ['raft', 'heartbeatMs'], 'too long', 'use at most a third of raft.electionTimeoutMs');
  if (leader.workerHeartbeatMs * 2 > leader.suspicionMs)
    complain(context, ['leader', 'suspicionMs'], 'too short', 'use at least twice leader.workerHeartbeatMs');
  if (leader.beaconMs * 3 > leader.leaseMs)
    complain(context, ['leader', 'leaseMs'], 'too short', 'use at least three times leader.beaconMs');
  for (const key of ['grpc', 'http'] as const) {
    if (!isLoopback(file[key].host) && file.tokens.api === undefined) {
      complain(
        context,
        ['tokens', 'api'],
        `required because ${key} listens on ${file[key].host}`,
        'set tokens.api, or listen on 127.0.0.1',
      );
    }
  }
}

/** @throws BatonError `invalid-argument` with the path of the key */
export function loadControlPlaneFile(file: string): ControlPlaneFile {
  return load(controlPlaneSchema, file);
}
