/** Callers of one host that never repeat a request: over new connections, kept ones, and HTTP/2. */
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { connect, type ClientHttp2Session } from 'node:http2';
import { Agent, request, type RequestOptions } from 'node:https';
import { text } from 'node:stream/consumers';
import { Load, type Sample } from '../../cluster/testbed/load.ts';

const PAUSE_MS = 10;
const CALLERS = 2;

export interface Reply {
  readonly status: number;
  readonly body: string;
  readonly cookie?: string | undefined;
}

/** Over a new connection, unless the options have an agent. */
export async function post(url: string, options: RequestOptions): Promise<Reply> {
  const sent = request(url, { method: 'POST', agent: false, ...options }).end('body');
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  const cookie = response.headers['set-cookie']?.[0]?.split(';')[0];
  return { status: response.statusCode ?? 0, body: await text(response), cookie };
}

export interface CallersReport {
  served: number;
  slowestMs: number;
  readonly failures: string[];
}

/** Each kind of caller calls each URL, from before `work` until after it. The URLs have one origin. */
export async function callersDuring(
  urls: readonly string[],
  ca: string,
  work: () => Promise<unknown>,
): Promise<CallersReport> {
  const report: CallersReport = { served: 0, slowestMs: 0, failures: [] };
  const agent = new Agent({ keepAlive: true, ca });
  let session: ClientHttp2Session | undefined;
  const kinds: Record<string, (url: string) => Promise<Reply>> = {
    new: (url) => post(url, { ca }),
    kept: (url) => post(url, { agent }),
    h2: async (url) => {
      if (session === undefined || session.closed || session.destroyed)
        session = connect(url, { ca }).on('error', () => undefined);
      const stream = session.request({ ':method': 'POST', ':path': new URL(url).pathname }).end('body');
      // After a crash, a stream may end with neither a response nor an error.
      let status = 0;
      const body = await text(stream.on('response', (headers) => (status = Number(headers[':status']))));
      return { status, body };
    },
  };
  const record = ({ ms, failure }: Sample): void => {
    report.slowestMs = Math.max(report.slowestMs, Math.round(ms));
    if (failure === '') report.served++;
    else report.failures.push(`${new Date().toISOString()} ${failure}`);
  };
  const loads = Object.entries(kinds).flatMap(([kind, call]) =>
    urls.map((url) =>
      new Load((_, onEnd) => {
        void call(url)
          .catch((error: unknown) => ({ status: 0, body: String(error) }))
          .then(({ status, body }) => onEnd(status === 200 ? '' : `${kind} ${url}: ${status} ${body}`));
      }, record).closedLoop(CALLERS, PAUSE_MS),
    ),
  );
  try {
    await work();
  } finally {
    await Promise.all(loads.map((load) => load.stop()));
    agent.destroy();
    session?.destroy();
  }
  return report;
}
