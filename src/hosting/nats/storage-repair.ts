/**
 * Restarts a NATS server that has stopped storing, once its disk has room again. NATS keeps a write error
 * until it restarts.
 *
 *   NS1  a restart interrupts the bus, so it needs the same fault in two reports, and a disk that can be
 *        written and has room;
 *   NS2  if the fault returns, the pause between restarts doubles.
 */
import type { NatsConnection } from 'nats';
import { systemClock } from '../../os/clock.ts';
import {
  ABSENT_SEQ,
  HEALTH_SUBJECT,
  removalFaultOf,
  storageFaultOf,
  type StorageFault,
} from '../../lib/nats/jetstream-health.ts';
import { sleep, until } from '../../lib/waiting.ts';
import { DiskTester } from '../../os/disk.ts';
import { withServer, type ServerLogin } from './lone-server.ts';
import type { NatsConf } from './render.ts';

const CHECK_MS = 2_000;
const RETRY_MS = 5_000;
const PAUSE_MS = { first: 10_000, longest: 600_000 } as const;
/** Either is enough room. */
const ROOM = { bytes: 64 * 1_048_576, share: 0.1 } as const;

interface StreamReply {
  readonly config?: { readonly num_replicas: number };
  readonly cluster?: { readonly leader?: string };
  readonly error?: { readonly description: string };
}

export interface RepairOptions {
  readonly conf: () => ServerLogin & Pick<NatsConf, 'serverName' | 'storeDir' | 'cluster' | 'replicas'>;
  /** False while the server leaves its cluster, which turns JetStream off too. */
  readonly isWanted: () => boolean;
  /** @param line for the log */
  readonly restart: (line: string) => Promise<void>;
  readonly signal: AbortSignal;
}

/** Until the signal aborts. Never rejects. */
export async function repairStorage(options: RepairOptions): Promise<void> {
  const { restart, signal } = options;
  let pauseMs: number = PAUSE_MS.first;
  let restartedMs = Number.NEGATIVE_INFINITY;
  while (!signal.aborted) {
    try {
      const { server, error } = await withLinks(options, (links) => untilRepairable(links, options));
      const isAgain = systemClock.now() - restartedMs < pauseMs + PAUSE_MS.longest;
      pauseMs = isAgain ? Math.min(2 * pauseMs, PAUSE_MS.longest) : PAUSE_MS.first;
      restartedMs = systemClock.now();
      await restart(
        `NATS server ${server} has stopped storing (${error}), and its disk has room; restarting it`,
      );
      await sleep(systemClock, pauseMs, signal);
    } catch {
      // The server is down or starting, which its own supervisor handles.
      await sleep(systemClock, RETRY_MS, signal);
    }
  }
}

interface Links {
  readonly system: NatsConnection;
  /** In the account of the queue. Undefined: the configuration lists no replica's user. */
  readonly queue: NatsConnection | undefined;
}

function withLinks<T>({ conf, signal }: RepairOptions, work: (links: Links) => Promise<T>): Promise<T> {
  const server = conf();
  const [replica] = server.replicas;
  return withServer(server, signal, (system) => {
    if (replica === undefined) return work({ system, queue: undefined });
    const login = { user: `queue-replica-${replica.id}`, pass: replica.password };
    return withServer(server, signal, (queue) => work({ system, queue }), login);
  });
}

/** Undefined also if this server does not have the stream's only copy. Rejects when the connection closes. */
async function faultOfSoleCopy(
  queue: NatsConnection,
  cluster: string,
  server: string,
): Promise<StorageFault | undefined> {
  const ask = (action: string, body: object): Promise<StreamReply> =>
    queue
      .request(`$JS.API.STREAM.${action}.baton-${cluster}`, JSON.stringify(body), { timeout: CHECK_MS })
      .then(
        (reply) => reply.json<StreamReply>(),
        (error: unknown) => (queue.isClosed() ? Promise.reject(error) : {}),
      );
  const stream = await ask('INFO', {});
  if (stream.config?.num_replicas !== 1 || stream.cluster?.leader !== server) return undefined;
  const { error } = await ask('MSG.DELETE', { seq: ABSENT_SEQ, no_erase: true });
  return error && removalFaultOf(server, error.description);
}

/** NS1. Rejects when a connection closes. */
function untilRepairable(
  { system, queue }: Links,
  { conf, isWanted, signal }: RepairOptions,
): Promise<StorageFault> {
  let wasFaulty = false;
  const attempt = async (): Promise<StorageFault | undefined> => {
    const { cluster, serverName, storeDir } = conf();
    const query = JSON.stringify({ server_name: serverName, exact_match: true, details: true });
    const reply = await system.request(HEALTH_SUBJECT, query, { timeout: RETRY_MS });
    const fault =
      storageFaultOf(reply.json()) ?? (queue && (await faultOfSoleCopy(queue, cluster, serverName)));
    if (fault !== undefined && wasFaulty && (await hasRoom(storeDir)) && isWanted()) return fault;
    wasFaulty = fault !== undefined;
    return undefined;
  };
  return until(systemClock, attempt, { everyMs: CHECK_MS, signal });
}

async function hasRoom(directory: string): Promise<boolean> {
  const tester = new DiskTester(directory);
  const disk = await tester.test().finally(() => tester.close());
  if (disk === undefined || disk.failure !== undefined) return false;
  return disk.freeBytes >= Math.min(ROOM.bytes, disk.totalBytes * ROOM.share);
}
