/**
 * Artifacts from and to replicas over their internal HTTP routes. It uses node:http, since a client library
 * would take a fifth of the time in which a process starts.
 */
import { Agent, request, type ClientRequest, type IncomingMessage } from 'node:http';
import { Agent as TlsAgent } from 'node:https';
import { BatonError, type ErrorCode, type ErrorFields } from '../../lib/errors.ts';
import type { HostPort } from '../../lib/host-port.ts';
import type { Digest } from '../../lib/ids.ts';
import type { ArtifactPeers } from '../../ports/artifact-peers.ts';
import type { StoredArtifact } from '../../ports/artifact-store.ts';
import { connectTo } from '../../tls/connect.ts';
import type { Identity } from '../../tls/identity.ts';

interface Timeouts {
  readonly connectMs: number;
  /** From the connection to the head of the response. */
  readonly headMs: number;
  /** Between two parts of the body. */
  readonly stallMs: number;
}

const USUAL: Timeouts = { connectMs: 1_000, headMs: 5_000, stallMs: 5_000 };
const FOR_LAST_REPLICA: Timeouts = { connectMs: 5_000, headMs: 30_000, stallMs: 30_000 };
/** To one replica; what is beyond them waits. */
const CONNECTIONS = 8;
/**
 * The parts of an artifact share connections, since a TLS handshake costs more than a small part. Servers
 * close idle ones much later.
 */
const IDLE_MS = 250;
const MAX_REFUSAL = 10_000;

export interface ArtifactHttp extends ArtifactPeers {
  /** What is still underway is broken off. */
  close(): Promise<void>;
}

interface Errand {
  readonly agent: Agent;
  readonly timeouts: Timeouts;
  /** Undefined: a GET. */
  readonly question?: object;
}

/** @param token the replica's, or the worker's (which may fetch only) */
export function artifactHttp(
  token: string,
  identity?: Identity,
  connections: number = CONNECTIONS,
): ArtifactHttp {
  // A request to hold is answered only after a fetch: on the same connections, many of them would keep out
  // what they wait for.
  const asking = agentOf(identity, connections);
  const fetching = agentOf(identity, connections);
  // Its response is immediate, and must not wait behind transfers.
  const reserving = agentOf(identity, connections);

  /** Told by the origin that did not answer, or in its own words. */
  async function* send(
    base: string,
    path: string,
    { agent, timeouts, question }: Errand,
  ): AsyncGenerator<Uint8Array> {
    const headers = {
      authorization: `Bearer ${token}`,
      ...(question === undefined ? {} : { 'content-type': 'application/json' }),
    };
    const outgoing = request(`${base}/internal/artifacts/${path}`, {
      agent,
      method: question === undefined ? 'GET' : 'POST',
      headers,
    });
    let refusal: BatonError | undefined;
    try {
      outgoing.end(question === undefined ? undefined : JSON.stringify(question));
      const response = await answerTo(outgoing, timeouts);
      if (response.statusCode === 200) yield* bodyOf(response, timeouts.stallMs);
      else refusal = await refusalOf(base, response);
    } catch (cause) {
      const code = cause instanceof BatonError ? cause.code : 'disconnected';
      throw new BatonError(code, `no response from ${new URL(base).origin}`, { cause });
    } finally {
      outgoing.destroy();
    }
    if (refusal !== undefined) throw refusal;
  }

  async function ask(
    base: string,
    digest: Digest,
    action: string,
    source: string,
    timeoutMs: number,
  ): Promise<void> {
    // A lost SYN is repeated only after a second.
    const errand = {
      agent: asking,
      timeouts: { ...FOR_LAST_REPLICA, headMs: timeoutMs },
      question: { source },
    };
    for await (const _ of send(base, `${digest}/${action}`, errand)) continue;
  }

  return {
    fetch: (fromHttp, digest, isLast) =>
      send(fromHttp, digest, { agent: fetching, timeouts: isLast === true ? FOR_LAST_REPLICA : USUAL }),
    askToHold: (replicaHttp, digest, sourceHttp, timeoutMs) =>
      ask(replicaHttp, digest, 'hold', sourceHttp, timeoutMs),
    askToReplicate: (leaderHttp, digest, sourceHttp, timeoutMs) =>
      ask(leaderHttp, digest, 'replicate', sourceHttp, timeoutMs),
    askToReserve: (replicaHttp, parts) =>
      jsonOf<Digest[]>(
        send(replicaHttp, 'reserve', { agent: reserving, timeouts: USUAL, question: { parts } }),
      ),
    list: (replicaHttp) =>
      jsonOf<StoredArtifact[]>(send(replicaHttp, 'list', { agent: fetching, timeouts: USUAL })),
    close() {
      asking.destroy();
      fetching.destroy();
      reserving.destroy();
      return Promise.resolve();
    },
  };
}

async function jsonOf<Value>(body: AsyncIterable<Uint8Array>): Promise<Value> {
  const pieces: Uint8Array[] = [];
  for await (const piece of body) pieces.push(piece);
  return JSON.parse(Buffer.concat(pieces).toString()) as Value;
}

/**
 * An agent refuses URLs of the other scheme, so the token is never sent in the clear by a process with TLS.
 */
function agentOf(identity: Identity | undefined, maxSockets: number): Agent {
  const options = { maxSockets, keepAlive: true, timeout: IDLE_MS };
  return Object.assign(identity === undefined ? new Agent(options) : new TlsAgent(options), {
    createConnection: ({ host, port }: HostPort) => {
      const plain = connectTo({ host, port, noDelay: true });
      return identity?.secure(plain, host) ?? plain;
    },
  });
}

function answerTo(outgoing: ClientRequest, { connectMs, headMs }: Timeouts): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    let timer: NodeJS.Timeout | undefined;
    const limit = (ms: number): void => {
      clearTimeout(timer);
      timer = setTimeout(() => outgoing.destroy(new BatonError('timeout', `timed out after ${ms} ms`)), ms);
    };
    // What waits for a connection waits for those that are bounded.
    outgoing.once('socket', (socket) => {
      if (!socket.connecting) return limit(headMs);
      limit(connectMs);
      socket.once('connect', () => limit(headMs));
    });
    outgoing.once('response', resolve);
    outgoing.on('error', reject);
    outgoing.once('response', () => clearTimeout(timer));
    outgoing.once('close', () => clearTimeout(timer));
  });
}

/** Only what is wanted has to come in time: a reader may be slow. */
async function* bodyOf(response: IncomingMessage, stallMs: number): AsyncGenerator<Uint8Array> {
  const parts = response[Symbol.asyncIterator]() as AsyncIterator<Uint8Array>;
  for (;;) {
    const stalled = setTimeout(
      () => response.destroy(new BatonError('timeout', `no data received for ${stallMs} ms`)),
      stallMs,
    );
    const part = await parts.next().finally(() => clearTimeout(stalled));
    if (part.done === true) return;
    yield part.value;
  }
}

/** The replica's own error, as it said it. */
async function refusalOf(base: string, response: IncomingMessage): Promise<BatonError> {
  let text = '';
  for await (const part of bodyOf(response, USUAL.stallMs))
    if (text.length < MAX_REFUSAL) text += String(part);
  try {
    const { reason, message, fields, hint } = JSON.parse(text) as {
      reason: ErrorCode;
      message: string;
      fields?: ErrorFields;
      hint?: string;
    };
    return new BatonError(reason, message, {
      ...(fields === undefined ? {} : { fields }),
      ...(hint === undefined ? {} : { hint }),
    });
  } catch (cause) {
    return new BatonError('unavailable', `${new URL(base).origin} returned status ${response.statusCode}`, {
      cause,
    });
  }
}
