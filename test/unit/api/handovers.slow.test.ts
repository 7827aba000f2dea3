/** The client's wait for a call that replaces a function's only sandbox. */
import { Server, ServerCredentials, type sendUnaryData, type ServerUnaryCall } from '@grpc/grpc-js';
import { afterEach, expect, it } from 'vitest';
import { ApiClient } from '../../../src/api/client/client.ts';
import { holdText } from '../../../src/lib/holds.ts';
import * as api from '../../../src/wire/gen/baton/api/v1/api.ts';

const EMPTY = new Uint8Array();
const TIMEOUT_MS = 900;
const HOLD = holdText('call', 1);
const closing: (() => void)[] = [];
afterEach(() => {
  for (const close of closing.splice(0)) close();
});

interface Leader {
  readonly client: ApiClient;
  readonly lines: string[];
}

/**
 * Starts a leader that holds the function `shop` for a time, and kills a sandbox during each change. Its
 * clock is far behind, and its events have an earlier kill.
 * @param takesMs undefined: it never responds to a change
 */
async function leader(heldMs: number, takesMs?: number): Promise<Leader> {
  const kill = (seq: number): api.Event => ({
    ...api.Event.decode(EMPTY),
    term: 1,
    seq,
    kind: 'killed',
    subject: `shop-${seq}`,
    message: 'the remedy',
  });
  const events = [kill(1)];
  let heldUntilMs = 0;
  const change = (reply: object) => (_call: unknown, done: sendUnaryData<unknown>) => {
    heldUntilMs = performance.now() + heldMs;
    if (takesMs === undefined) return;
    setTimeout(() => {
      events.push(kill(2));
      done(null, reply);
    }, takesMs);
  };
  const server = new Server();
  server.addService(api.BatonService, {
    getReplica: (_call: unknown, done: sendUnaryData<unknown>) => done(null, api.Replica.decode(EMPTY)),
    getFunction: (_call: unknown, done: sendUnaryData<unknown>) => {
      const waitingFor = performance.now() < heldUntilMs ? [HOLD] : [];
      const scale = { ...api.ScaleReport.decode(EMPTY), waitingFor };
      done(null, { ...api.FunctionMessage.decode(EMPTY), scale });
    },
    listEvents: (
      { request }: ServerUnaryCall<api.ListEventsRequest, unknown>,
      done: sendUnaryData<unknown>,
    ) => {
      const rows = request.limit === 0 ? [] : events.filter(({ seq }) => seq > request.after);
      done(null, { rows, term: 1, seq: events.length, missed: false });
    },
    rollbackFunction: change(api.RouteFunctionReply.decode(EMPTY)),
    restartFunction: change(api.RestartFunctionReply.decode(EMPTY)),
  });
  const port = await new Promise<number>((resolve) =>
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (_error, bound) => resolve(bound)),
  );
  const lines: string[] = [];
  const progress = (line: string): void => void lines.push(line);
  const client = new ApiClient({
    servers: [`127.0.0.1:${port}`],
    token: undefined,
    timeoutMs: 5_000,
    progress,
  });
  closing.push(
    () => client.close(),
    () => server.forceShutdown(),
  );
  return { client, lines };
}

const KILL = 'shop: warning: sandbox shop-2 was killed: the remedy';
const rollBack = (client: ApiClient, timeoutMs = TIMEOUT_MS): Promise<unknown> =>
  client.mutate('rollbackFunction', { name: 'shop' }, timeoutMs);

it.each([
  ['a mutation', rollBack],
  ['a restart', (client: ApiClient) => client.call('restartFunction', { name: 'shop' }, TIMEOUT_MS)],
])('%s outlasts its timeout while the function is held, and names the hold once', async (_kind, call) => {
  const { client, lines } = await leader(2 * TIMEOUT_MS, 2 * TIMEOUT_MS);
  await call(client);
  expect(lines).toEqual([`shop: ${HOLD}`, KILL]);
});

it('a call times out when the hold has ended', async () => {
  const { client, lines } = await leader(TIMEOUT_MS);
  await expect(rollBack(client)).rejects.toMatchObject({ code: 'timeout' });
  expect(lines).toEqual([`shop: ${HOLD}`]);
});

it('a kill is named even if no hold was seen', async () => {
  const { client, lines } = await leader(0, 1_100);
  await rollBack(client, 10_000);
  expect(lines).toEqual([KILL]);
});
