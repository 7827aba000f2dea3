/**
 * Load on the function `echo` through addresses in turn, for ../service-load.ts. Requests leave at a fixed rate, over kept and new
 * connections, and none is repeated. Each message is answered with a report on the requests since the previous one.
 */
import { Agent, request } from 'node:https';
import { setTimeout as delay } from 'node:timers/promises';
import type { TLSSocket } from 'node:tls';
import { hostAndPort, type HostPort } from '../../../src/lib/host-port.ts';

const REQUEST_EVERY_MS = 50;
const SUBMIT_EVERY_MS = 400;
/** The function's durations. Some requests and calls are running at any moment. */
const REQUEST_MS = 100;
const CALL_MS = 1_000;
const NEW_CONNECTION_EVERY = 10;
const REFUSALS: ReadonlySet<string | undefined> = new Set(['ECONNREFUSED', 'ECONNRESET']);
const TIMEOUT_MS = 30_000;
/** For all results of a report. */
const RESULTS_MS = 180_000;

export interface Failure {
  readonly kind: 'request' | 'submit';
  readonly sentAtMs: number;
  readonly tookMs: number;
  readonly reason: string;
}

export interface Report {
  readonly requests: number;
  readonly submits: number;
  readonly slowestMs: number;
  readonly failures: readonly Failure[];
  /** Accepted calls without the right result. */
  readonly lost: readonly string[];
}

interface Outcome extends Omit<Failure, 'reason'> {
  readonly text: string;
  readonly reply: Reply;
}

/** Status 0: no response. */
interface Reply {
  readonly status: number;
  readonly body: string;
  /** The connection was refused, so the request was not sent. */
  readonly isRefused?: boolean;
}

const [addressList = '', servername = '', ca = ''] = process.argv.slice(2);
const addresses = addressList.split(',').map(hostAndPort);
const kept = new Agent({ keepAlive: true, scheduling: 'fifo', timeout: 4_000, ca, servername });
const fresh = new Agent({ ca, servername });
let outcomes: Promise<Outcome>[] = [];
let sent = 0;
let turn = 0;

setInterval(() => outcomes.push(call('request')), REQUEST_EVERY_MS);
setInterval(() => outcomes.push(call('submit')), SUBMIT_EVERY_MS);
process.on('message', () => {
  void report(outcomes).then((result) => process.send?.(result));
  outcomes = [];
});
process.send?.(true);

async function call(kind: Outcome['kind']): Promise<Outcome> {
  const text = String(++sent);
  const agent = sent % NEW_CONNECTION_EVERY === 0 ? fresh : kept;
  const sentAtMs = Date.now();
  const reply = await (kind === 'request'
    ? send('POST', `/function/echo?text=${text}&ms=${REQUEST_MS}`, agent)
    : send('POST', `/async-function/echo?text=${text}&ms=${CALL_MS}`, agent));
  return { kind, text, reply, sentAtMs, tookMs: Date.now() - sentAtMs };
}

async function report(pending: readonly Promise<Outcome>[]): Promise<Report> {
  const all = await Promise.all(pending);
  const submits = all.filter(({ kind }) => kind === 'submit');
  const deadlineMs = Date.now() + RESULTS_MS;
  const lost: string[] = [];
  for (const { text, reply } of submits.filter(hasSucceeded)) {
    const { id } = JSON.parse(reply.body) as { id: string };
    const { status, body } = await resultOf(id, deadlineMs);
    if (status !== 200 || body !== text) lost.push(`${id}: ${status} ${body}`);
  }
  const failures = all
    .filter((outcome) => !hasSucceeded(outcome))
    .map(({ kind, sentAtMs, tookMs, reply }) => ({
      kind,
      sentAtMs,
      tookMs,
      reason: `${reply.status} ${reply.body.trim()}`,
    }));
  const slowestMs = Math.max(0, ...all.map(({ tookMs }) => tookMs));
  return { requests: all.length - submits.length, submits: submits.length, slowestMs, failures, lost };
}

function hasSucceeded({ kind, text, reply }: Outcome): boolean {
  return kind === 'submit' ? reply.status === 202 : reply.status === 200 && reply.body === text;
}

async function resultOf(id: string, deadlineMs: number): Promise<Reply> {
  for (; ; await delay(500)) {
    const reply = await send('GET', `/.baton/calls/${id}/result?wait=10s`, kept);
    if (reply.status === 200 || Date.now() > deadlineMs) return reply;
  }
}

/** Moves to the next address only from a refused connection. */
async function send(method: string, path: string, agent: Agent): Promise<Reply> {
  const first = turn++;
  for (let n = 0; ; n++) {
    const reply = await sendTo(addresses[(first + n) % addresses.length] as HostPort, method, path, agent);
    if (reply.isRefused !== true || n === addresses.length - 1) return reply;
  }
}

/** Docker's proxy accepts a connection before it connects to the container. It passes a refusal on by closing it, before the handshake. */
function sendTo(address: HostPort, method: string, path: string, agent: Agent): Promise<Reply> {
  return new Promise((resolve) => {
    let isOpen = false;
    const fail = ({ message, code }: NodeJS.ErrnoException): void =>
      resolve({ status: 0, body: message, isRefused: !isOpen && REFUSALS.has(code) });
    const sending = request(
      { ...address, method, path, agent, signal: AbortSignal.timeout(TIMEOUT_MS) },
      (response) => {
        let body = '';
        response.setEncoding('utf8').on('data', (more: string) => (body += more));
        response.on('error', fail).on('end', () => resolve({ status: response.statusCode ?? 0, body }));
      },
    );
    sending.on('socket', (socket) => {
      isOpen = (socket as TLSSocket).authorized;
      if (!isOpen) socket.once('secureConnect', () => (isOpen = true));
    });
    sending.on('error', fail).end();
  });
}
