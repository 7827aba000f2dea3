/**
 * Waits for the first response of a program that listens. A pre-fork server opens its port before its workers
 * load the application, so an open port proves nothing. The check is that of data planes, `OPTIONS *`, which
 * reaches no route.
 *
 * A program need not respond to it in HTTP. Any bytes pass, such as the settings of a gRPC server. So does a
 * program that closes the connection each time, or reads the check and ignores it. A server that is still
 * loading does neither: the check stays unread.
 */
import { createConnection, type Socket } from 'node:net';
import { BatonError } from '../../../lib/errors.ts';
import { until, within } from '../../../lib/waiting.ts';
import type { StartRequest } from '../../../ports/sandbox-driver.ts';
import type { Clock } from '../../../ports/system.ts';
import { connectionFrom } from '../inspection/connected-ports.ts';
import { LoadLimit } from './load-limit.ts';
import type { Enclosure } from '../place.ts';
import type { SandboxLifecycle } from '../sandbox-lifecycle.ts';

export const USUAL_CHECK = 'OPTIONS *';
/** For the trial of a program that does not survive the usual one. */
export const PLAIN_CHECK = 'GET /';
/** A TLS alert (RFC 8446, section 5.1), or the text with which Go's and nginx's servers reject plain HTTP. */
// oxlint-disable-next-line no-control-regex
const TLS_REFUSAL = /^\x15\x03|HTTP request (?:to an HTTPS server|was sent to HTTPS port)/;
const HANDSHAKE_MS = 1_000;
const INSPECT_EVERY_MS = 500;
const RETRY_MS = 20;
/**
 * A trial waits this long after the program has read the check: it may load its application at the first
 * request.
 */
const TRIAL_SILENCE_MS = 5_000;
/** A server that exits closes the connection too, but only once. */
const CLOSES_IN_A_ROW = 3;
/** The process may outlive its server, as when only one thread has crashed. */
const AFTER_DROP_MS = 3_000;
/** A later reset comes from a worker that crashed, and not from a program that rejects the check. */
const PROMPT_RESET_MS = 200;
/** For the rest of a response. Closing earlier would cause a write error in the program. */
const LINGER_MS = 1_000;
/**
 * A leader waits 30 s, plus the function's own timeout, from a trial's last report. The reports end before
 * the timeout, because the leader repeats a failed trial that has much time left.
 */
const REPORT_EVERY_MS = 5_000;
const UNREPORTED_MS = 20_000;

export interface ListeningProgram {
  readonly lifecycle: SandboxLifecycle;
  readonly place: Enclosure | undefined;
  /** The function's or else the worker's start timeout, and the time from which it counts. */
  timeout?: { readonly beganMs: number; readonly limitMs: number };
  /**
   * It has closed the usual check without a response, and not reacted since. If its start fails now, the
   * check may be the cause.
   */
  hasDroppedCheck?: boolean;
}

/**
 * A process in the program's network. crun and runc write the pid of a jail's first process only after they
 * have started it, so it may listen before then. They run in the jail's network themselves.
 */
export function innerPidOf({ place, lifecycle }: ListeningProgram): number | undefined {
  return place?.innerPid ?? lifecycle.pid;
}

/**
 * `lost`: refused, or dropped unread. `queued`: not accepted before the timeout. `tls`: rejected for lack of
 * TLS.
 */
type Outcome = 'responded' | 'tls' | 'ignored' | 'closed' | 'reset' | 'lost' | 'queued';

interface Target {
  readonly host: string;
  readonly port: number;
  readonly line: typeof USUAL_CHECK | typeof PLAIN_CHECK;
}

interface Wait extends Target {
  readonly program: ListeningProgram;
  readonly clock: Clock;
  readonly endMs: () => number;
  readonly silenceMs: number;
}

/**
 * Also resolves when the sandbox ends.
 * @throws BatonError `trial-failed` at the timeout, if the check has stopped its server, and in a trial if
 *   the program requires TLS
 */
export async function untilResponding(
  program: ListeningProgram,
  target: Target,
  { spec, trial = false, onQueued }: StartRequest,
  clock: Clock,
): Promise<void> {
  const { lifecycle } = program;
  const timeout = program.timeout ?? { beganMs: clock.now(), limitMs: 0 };
  const load = new LoadLimit(timeout.limitMs, trial && spec.startTimeoutMs !== undefined);
  const endMs = (): number => timeout.beganMs + load.limitMs;
  const report = (): void => {
    const nowMs = clock.now();
    if (nowMs > timeout.beganMs + (spec.startTimeoutMs ?? 0) && nowMs < endMs() - UNREPORTED_MS) onQueued?.();
  };
  const timers = [
    setInterval(() => load.observe(innerPidOf(program)), INSPECT_EVERY_MS),
    setInterval(report, REPORT_EVERY_MS),
  ];
  const wait = { program, clock, endMs, silenceMs: trial ? TRIAL_SILENCE_MS : 0, ...target };
  const outcome = await repeatCheck(wait).finally(() => timers.forEach(clearInterval));
  if (lifecycle.isEnding) return;
  if (outcome !== 'lost' && outcome !== 'queued') {
    program.hasDroppedCheck = false;
    if (trial && (outcome === 'tls' || (outcome === 'closed' && (await acceptsTls(wait)))))
      throw new BatonError(
        'trial-failed',
        'the function accepts only HTTPS on its port; make it serve plain HTTP, because data planes handle TLS',
      );
    return;
  }
  const problem = `the function opened its port, but did not respond to ${target.line} within ${load.limitMs} ms`;
  const hint = 'if it needs longer, raise the function’s startTimeoutMs (--start-timeout)';
  if (trial || outcome === 'lost' || program.hasDroppedCheck === true)
    throw new BatonError('trial-failed', `${problem}; ${hint}`);
  // A stored revision may have had no trial with this check, and a host may be slower than the trial's.
  lifecycle.log('stderr', `baton: ${problem}, and gets requests now; ${hint}`);
}

function repeatCheck(wait: Wait): Promise<Outcome> {
  const { program, clock, line } = wait;
  const { lifecycle } = program;
  let { endMs } = wait;
  let closes = 0;
  const attempt = async (): Promise<Outcome | false> => {
    const outcome = await check({ ...wait, endMs });
    if (outcome === 'closed' && line === USUAL_CHECK && !lifecycle.wasEnded) {
      const droppedMs = clock.now();
      if (program.hasDroppedCheck !== true) endMs = () => droppedMs + AFTER_DROP_MS;
      program.hasDroppedCheck = true;
    }
    closes = outcome === 'closed' || outcome === 'reset' ? closes + 1 : 0;
    if (closes === CLOSES_IN_A_ROW) return 'closed';
    if (outcome !== 'lost' && closes === 0) return outcome;
    return (lifecycle.isEnding || clock.now() >= endMs()) && 'lost';
  };
  return until(clock, attempt, { everyMs: RETRY_MS });
}

async function check({ program, host, port, line, clock, endMs, silenceMs }: Wait): Promise<Outcome> {
  const { lifecycle } = program;
  const socket = createConnection({ host: host.replace(/^\[|\]$/g, ''), port });
  const reaction = reactionOf(socket, clock);
  const field = line === USUAL_CHECK ? 'Expect: baton-check' : 'Content-Length: 0';
  const head = `${line} HTTP/1.1\r\nHost: localhost\r\nUser-Agent: baton-check\r\n${field}\r\nConnection: close\r\n\r\n`;
  socket.write(head);
  let readMs: number | undefined;
  let wasUnread = false;
  try {
    for (;;) {
      const outcome = await within(clock, INSPECT_EVERY_MS, reaction);
      if (outcome !== undefined) return outcome === 'lost' && readMs !== undefined ? 'closed' : outcome;
      const proc = `/proc/${innerPidOf(program)}`;
      const connection = await connectionFrom(proc, socket.localPort ?? 0, port);
      const isOver = lifecycle.isEnding || clock.now() >= endMs();
      // Without /proc, a program that ignores the check shows itself by closing its side in turn.
      if (connection === undefined) socket.end();
      else if (connection.unreadBytes < head.length) readMs ??= clock.now();
      else if (connection.isAccepted) {
        // The primary of Node's cluster keeps a connection that it has passed to a worker that crashed.
        if (wasUnread) return 'lost';
        wasUnread = true;
      }
      if (readMs !== undefined && (isOver || clock.now() - readMs >= silenceMs)) return 'ignored';
      if (isOver) return wasUnread ? 'lost' : 'queued';
    }
  } finally {
    socket.end();
    clock.after(LINGER_MS, () => socket.destroy());
  }
}

/** The TLS servers of Node and Python close a plain connection without a response. */
async function acceptsTls({ host, port, clock }: Wait): Promise<boolean> {
  const { connect } = await import('node:tls');
  const socket = connect({ host: host.replace(/^\[|\]$/g, ''), port, rejectUnauthorized: false });
  const handshake = new Promise<boolean>((resolve) => {
    socket.once('secureConnect', () => resolve(true)).on('error', () => resolve(false));
  });
  const isAccepted = await within(clock, HANDSHAKE_MS, handshake);
  socket.destroy();
  return isAccepted === true;
}

/** Closing a socket with unread data resets the connection (RFC 9293, section 3.6.1). */
function reactionOf(socket: Socket, clock: Clock): Promise<Outcome> {
  const beganMs = clock.now();
  return new Promise((resolve) => {
    socket.on('data', (bytes: Buffer) =>
      resolve(TLS_REFUSAL.test(bytes.toString('latin1')) ? 'tls' : 'responded'),
    );
    socket.once('end', () => resolve('closed'));
    socket.on('error', ({ code }: NodeJS.ErrnoException) => {
      const isReset = code === 'ECONNRESET' || code === 'EPIPE';
      resolve(isReset && clock.now() - beganMs < PROMPT_RESET_MS ? 'reset' : 'lost');
    });
  });
}
