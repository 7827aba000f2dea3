/**
 * Gives JetStream a leader on a clustered nats-server that has no other server. A standalone server cannot
 * join a cluster without a restart, so the first server is clustered from its first start. It then needs a
 * second server, the helper, for a few seconds:
 *
 *   LN1  a new JetStream group has two peers at least. The helper is the second, and is then removed from the
 *        group;
 *   LN2  a Raft group starts only once its server has a route (`run` in nats-server's raft.go): after every
 *        start of the server, and when the stream's last other copy is dropped. For this the helper runs
 *        without JetStream;
 *   LN3  a group is formed only by a server that has no other server in its configuration, and is not
 *        joining;
 *   LN4  each step follows from the server's own report, so the work can be interrupted and repeated.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { NatsConnection, TlsOptions } from 'nats';
import { systemClock } from '../../os/clock.ts';
import { BatonError, explain } from '../../lib/errors.ts';
import { hostAndPort, joinHostPort } from '../../lib/host-port.ts';
import type { Group, MetaGroup } from '../../lib/nats/jetstream-group.ts';
import { Obstacle, sleep, until, type Attempt } from '../../lib/waiting.ts';
import { Identity } from '../../tls/identity.ts';
import { renderNatsConf, type NatsConf } from './render.ts';

/**
 * `peer` is the hash of the name (`getHash` in nats-server's events.go). A server that has restarted knows
 * only the hash.
 */
const HELPER = { name: 'helper', peer: 'kTxEX66k' } as const;
const META = '_meta_';
const CHECK_MS = 1_000;
const POLL_MS = 200;
const RETRY_MS = 500;
const ROUTE_MS = 2_000;
const REQUEST_MS = 2_000;
/**
 * The server is on this machine, and refuses at once if it does not run. A slow machine needs seconds for the
 * TLS handshake.
 */
const CONNECT_MS = 10_000;
/** Several of JetStream's elections, which take up to 9 s each. */
const HELP_MS = 60_000;
/** A failure is logged once it has lasted this long: the server may be starting. */
const LATE_MS = 10_000;

export interface LoneServerOptions {
  /** The server's current configuration, with `routes.elastic`. */
  readonly conf: () => NatsConf;
  /** The path of nats-server. */
  readonly natsServer: string;
  readonly logger: { [Level in 'info' | 'warn']: (fields: Record<string, unknown>, line: string) => void };
  readonly signal: AbortSignal;
}

/**
 * Helps the server whenever it needs it, until `signal` aborts. It does nothing to a server that has peers,
 * and never rejects.
 */
export async function tendLoneServer(options: LoneServerOptions): Promise<void> {
  const { conf, logger, signal } = options;
  let failingSinceMs: number | undefined;
  let logged = '';
  const recovered = (): void => {
    failingSinceMs = undefined;
    logged = '';
  };
  while (!signal.aborted) {
    try {
      await withServer(conf(), signal, (connection) => tend(connection, options, recovered));
    } catch (thrown) {
      const error = explain(thrown);
      failingSinceMs ??= performance.now();
      if (!signal.aborted && error !== logged && performance.now() - failingSinceMs > LATE_MS) {
        logger.warn({ error }, "cannot check JetStream on this host's NATS server; retrying");
        logged = error;
      }
    }
    await sleep(systemClock, RETRY_MS, signal);
  }
}

/**
 * Resolves when the server runs, and its JetStream group has a leader and no helper. Rejects only when
 * `signal` aborts.
 */
export async function untilJetStreamLeads(conf: NatsConf, signal: AbortSignal): Promise<void> {
  const check = async (connection: NatsConnection): Promise<boolean> =>
    isSettled((await reportOf(connection, conf.serverName)).meta_cluster);
  await until(systemClock, () => withServer(conf, signal, check).catch(() => false), {
    everyMs: POLL_MS,
    signal,
  });
}

/** Runs until the connection fails or the signal aborts. */
async function tend(
  connection: NatsConnection,
  options: LoneServerOptions,
  onReport: () => void,
): Promise<void> {
  const helped = new Set<string>();
  let before = [META];
  for (; !options.signal.aborted; await sleep(systemClock, CHECK_MS, options.signal)) {
    const conf = options.conf();
    const { meta_cluster: group, account_details: accounts = [] } = await reportOf(
      connection,
      conf.serverName,
    );
    if (group !== undefined && (hasHelper(group) || mayFormGroup(group, conf))) {
      await withHelper(options, 'peer', () => removeHelper(connection, conf));
      options.logger.info({ server: conf.serverName }, 'created the JetStream group');
    } else if (
      group !== undefined &&
      (group.cluster_size <= 2 || conf.routes?.elastic?.isJoining === false)
    ) {
      // The survivor of several servers needs Raft too, so that the others can be removed.
      const streams = accounts
        .flatMap((account) => account.stream_detail ?? [])
        .map(({ cluster }) => cluster);
      const leaderless = [{ raft_group: META, ...group }, ...streams].flatMap((one) =>
        one?.raft_group === undefined || one.leader ? [] : [one.raft_group],
      );
      const stuck = leaderless.filter((name) => before.includes(name) && !helped.has(name));
      if (stuck.length > 0 && (group.cluster_size <= 2 || (await isAlone(connection))))
        await withHelper(options, 'route', () => hasRouteToHelper(connection));
      for (const name of stuck) helped.add(name);
      before = leaderless;
    }
    onReport();
  }
}

/** No other server responds. */
async function isAlone(connection: NatsConnection): Promise<boolean> {
  const replies = await connection.requestMany('$SYS.REQ.SERVER.PING.JSZ', '', { maxWait: REQUEST_MS });
  for await (const reply of replies)
    if (reply.json<{ server: { name: string } }>().server.name !== connection.info?.server_name) return false;
  return true;
}

/** LN1: one step. @returns whether it is done */
async function removeHelper(connection: NatsConnection, { serverName }: NatsConf): Promise<boolean> {
  const { meta_cluster: group } = await reportOf(connection, serverName);
  if (!group?.leader || !hasHelper(group)) return isSettled(group);
  // A leader that removed itself would leave the group to an election timeout.
  const [subject, body] =
    group.leader === HELPER.name
      ? ['$JS.API.META.LEADER.STEPDOWN', {}]
      : ['$JS.API.SERVER.REMOVE', { peer_id: HELPER.peer }];
  await connection.request(subject, JSON.stringify(body), { timeout: REQUEST_MS }).catch(() => undefined);
  return false;
}

/** Whether the server has a route to the helper. Without a route, NATS starts no Raft group (LN2). */
async function hasRouteToHelper(connection: NatsConnection): Promise<boolean> {
  try {
    await reportOf(connection, HELPER.name, RETRY_MS);
  } catch (error) {
    if (connection.isClosed()) throw error;
    return false;
  }
  // The server checks for a route every 100 ms, and later on a busy machine.
  await sleep(systemClock, ROUTE_MS);
  return true;
}

/** Runs the helper until `isDone`. */
async function withHelper(
  { conf, natsServer, signal }: LoneServerOptions,
  purpose: 'peer' | 'route',
  isDone: () => Promise<boolean>,
): Promise<void> {
  const helper = startHelper(conf(), natsServer, purpose === 'peer');
  const failure = (): BatonError =>
    new BatonError('unavailable', `the helper server has failed: ${helper.lastLine()}`);
  const attempt = async (): Promise<Attempt<true>> => {
    if (await isDone()) return true;
    if (helper.hasEnded()) throw failure();
    return new Obstacle('', failure);
  };
  try {
    await until(systemClock, attempt, { everyMs: POLL_MS, timeoutMs: HELP_MS, signal });
  } finally {
    await helper.stop();
  }
}

function hasHelper({ leader, replicas = [] }: MetaGroup): boolean {
  return leader === HELPER.name || replicas.some(({ peer }) => peer === HELPER.peer);
}

/**
 * Only a server that has no other server in its configuration, and is not joining, may form a group (LN3).
 */
function mayFormGroup({ leader, cluster_size, replicas = [] }: MetaGroup, conf: NatsConf): boolean {
  const isNew = !leader && cluster_size === 2 && replicas.every(({ name }) => name === conf.serverName);
  return isNew && conf.routes?.others.length === 0 && conf.routes.elastic?.isJoining === false;
}

function isSettled(group: MetaGroup | undefined): boolean {
  if (!group?.leader || hasHelper(group)) return false;
  // A new leader counts the helper before it lists it.
  return group.cluster_size === 1 + (group.replicas?.length ?? 0);
}

/** `JSInfo` in nats-server's monitor.go. */
interface Report {
  /** Undefined: JetStream is off, as on a server that was removed from its group. */
  readonly meta_cluster?: MetaGroup;
  readonly account_details?: readonly { readonly stream_detail?: readonly { readonly cluster?: Group }[] }[];
}

async function reportOf(connection: NatsConnection, server: string, timeout = REQUEST_MS): Promise<Report> {
  const query = JSON.stringify({ server_name: server, exact_match: true, streams: true });
  const reply = await connection.request('$SYS.REQ.SERVER.PING.JSZ', query, { timeout });
  return reply.json<{ data?: Report }>().data ?? {};
}

export type ServerLogin = Pick<NatsConf, 'listen' | 'routes' | 'tls' | 'systemPassword'>;

interface User {
  readonly user: string;
  readonly pass: string;
}

/** Connects with the server's own certificate, by default as the system user. */
export async function connectToServer(
  { listen, routes, tls, systemPassword }: ServerLogin,
  { user, pass }: User = { user: 'system', pass: systemPassword },
): Promise<NatsConnection> {
  const { connect } = await import('nats');
  const { host } = hostAndPort(routes?.elastic?.self ?? listen);
  return connect({
    servers: joinHostPort(host, hostAndPort(listen).port),
    user,
    pass,
    name: 'agent',
    inboxPrefix: `_INBOX_${user}`,
    reconnect: false,
    timeout: CONNECT_MS,
    ...(tls && { tls: new Identity(tls).clientOptions(host) as TlsOptions, resolve: false }),
  });
}

export async function withServer<T>(
  server: ServerLogin,
  signal: AbortSignal,
  work: (connection: NatsConnection) => Promise<T>,
  user?: User,
): Promise<T> {
  const connection = await connectToServer(server, user);
  const close = (): void => void connection.close();
  signal.addEventListener('abort', close);
  try {
    signal.throwIfAborted();
    return await work(connection);
  } finally {
    signal.removeEventListener('abort', close);
    await connection.close();
  }
}

/**
 * The helper and its directory end with the shell's standard input, so they do not outlast a process that is
 * killed.
 */
const HELPER_SCRIPT = `trap '' INT TERM HUP PIPE; exec 3<&0
"$1" -c "$2/nats.conf" & server=$!
(read -r _ <&3; kill -KILL $server) 2>/dev/null &
wait $server 2>/dev/null; rm -rf "$2"`;

interface Helper {
  hasEnded(): boolean;
  lastLine(): string;
  stop(): Promise<void>;
}

function startHelper(conf: NatsConf, natsServer: string, isPeer: boolean): Helper {
  const directory = mkdtempSync(join(tmpdir(), 'baton-nats-helper-'));
  try {
    writeFileSync(join(directory, 'nats.conf'), helperConf(conf, directory, isPeer), { mode: 0o600 });
  } catch (error) {
    rmSync(directory, { recursive: true, force: true });
    throw error;
  }
  const shell = spawn('/bin/sh', ['-c', HELPER_SCRIPT, 'sh', natsServer, directory], {
    stdio: ['pipe', 'ignore', 'pipe'],
  });
  let log = '';
  let hasEnded = false;
  shell.stderr.on('data', (bytes) => (log = (log + String(bytes)).slice(-1_000)));
  const ended = once(shell, 'exit')
    .catch((error: unknown) => (log = explain(error)))
    .then(() => (hasEnded = true));
  return {
    hasEnded: () => hasEnded,
    lastLine: () => log.trimEnd().split('\n').at(-1) ?? '',
    async stop() {
      shell.stdin.destroy();
      await ended;
    },
  };
}

/** It listens on free loopback ports, and has no room for a stream. */
function helperConf(conf: NatsConf, storeDir: string, isPeer: boolean): string {
  const { password = '', elastic } = conf.routes ?? {};
  const listen = '127.0.0.1:-1';
  const text = renderNatsConf({
    ...conf,
    serverName: HELPER.name,
    listen,
    storeDir,
    routes: { listen, password, others: [elastic?.self ?? ''] },
    replicas: [],
    dataPlanes: [],
    workers: [],
  });
  // The last value of a key counts.
  const jetstream = isPeer ? `{ store_dir: ${JSON.stringify(storeDir)}, max_file_store: 1KB }` : 'disabled';
  return `${text}\njetstream: ${jetstream}\n`;
}
