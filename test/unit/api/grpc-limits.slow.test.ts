/**
 * What a gRPC client with its library's defaults needs: headers under 8 KB, replies under 4 MB, and codes
 * that mean what gRPC says.
 */
import { once } from 'node:events';
import { connect, type IncomingHttpHeaders } from 'node:http2';
import { promisify } from 'node:util';
import { credentials, status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { ApiClient } from '../../../src/api/client/client.ts';
import type { ErrorBody } from '../../../src/api/errors.ts';
import { allPages, pageOf } from '../../../src/api/resources/pages.ts';
import { EventLog } from '../../../src/control-plane/monitoring/event-log.ts';
import { BatonError } from '../../../src/lib/errors.ts';
import { BatonClient } from '../../../src/wire/gen/baton/api/v1/api.ts';
import { functionSpec } from '../../fixtures/functions.ts';
import { put } from '../metadata/commands.ts';
import { quiet } from '../system/quiet-logger.ts';
import { ManualClock } from '../turn-loop/manual-clock.ts';
import { startReplica, type TestReplica } from './replica.ts';

let replica: TestReplica;
beforeEach(async () => void (replica = await startReplica()));
afterEach(() => replica.close());

describe('an error', () => {
  /** As they cross the wire. */
  async function headersOf(thrown: BatonError): Promise<IncomingHttpHeaders> {
    replica.backend.read = () => Promise.reject(thrown);
    const session = connect(`http://${replica.grpc}`);
    const call = session.request({
      ':method': 'POST',
      ':path': '/baton.api.v1.Baton/ListFunctions',
      'content-type': 'application/grpc',
    });
    const [headers] = await once(call.end(Buffer.alloc(5)), 'response');
    session.destroy();
    return headers as IncomingHttpHeaders;
  }
  const bodyOf = (headers: IncomingHttpHeaders): ErrorBody =>
    JSON.parse(decodeURIComponent(String(headers['baton-error']))) as ErrorBody;

  it.each(['  at f (a.js:1)\n', '错', '😀', '%"\u0001'])(
    'full of %j fits 8 KB, with both ends of its texts',
    async (filler) => {
      const text = `first${filler.repeat(30_000)}last`;
      const fields = { log: text, missing: Array.from({ length: 5_000 }, () => 'r1') };
      const headers = await headersOf(new BatonError('trial-failed', text, { fields, hint: 'mend it' }));
      // RFC 9113, 6.5.2.
      const bytes = Object.entries(headers).reduce(
        (sum, [name, value]) => sum + name.length + String(value).length + 32,
        0,
      );
      expect(bytes).toBeLessThan(8_000);
      const ends = expect.stringMatching(/^first.*\[…\].*last$/s);
      expect(bodyOf(headers)).toMatchObject({
        code: 'trial-failed',
        message: ends,
        hint: 'mend it',
        fields: { log: ends },
      });
    },
  );

  it('with a usual stack arrives whole', async () => {
    const log = '    at Object.handler (file:///srv/café/100%/a+b.js:12:34)\n'.repeat(60);
    expect(bodyOf(await headersOf(new BatonError('trial-failed', 'no', { fields: { log } }))).fields).toEqual(
      { log },
    );
  });

  it.each([
    ['outcome-unknown', 'UNKNOWN'],
    ['conflict', 'FAILED_PRECONDITION'],
    ['forbidden', 'PERMISSION_DENIED'],
  ] as const)('%s is %s', async (code, name) => {
    expect((await headersOf(new BatonError(code, 'no')))['grpc-status']).toBe(`${status[name]}`);
  });
});

describe('a list of over 4 MB', () => {
  const ROWS = 1_000;
  const long = '错'.repeat(1_600);
  const ids = Array.from({ length: ROWS }, (_, i) => `n${i}`);
  const request = { after: 0, afterTerm: 0, kinds: [], function: '' };
  type Ask = (request: object) => Promise<Record<string, unknown[]>>;

  beforeEach(() => {
    const events = new EventLog(new ManualClock(), quiet);
    const spec = functionSpec({ sandbox: { env: [{ name: 'A', value: long }] } });
    for (const [i, id] of ids.entries()) {
      replica.state.apply(i + 1, { ...put(id), spec });
      events.add(1, { kind: 'start-failed', subject: id, function: id, message: long });
    }
    const room = { cpuMillis: 1, memoryMiB: 1, sandboxes: 1 };
    const worker = {
      state: long,
      labels: [],
      capacity: room,
      allocated: room,
      artifacts: 0,
      sandboxes: 0,
      heardMsAgo: 0,
      driver: '',
      isolation: '',
      cordoned: false,
      draining: false,
    };
    const sandbox = {
      function: 'f',
      worker: 'w',
      pid: 1,
      state: long,
      address: '',
      generation: 1,
      number: 1,
    };
    const leader = {
      ...replica.backend.leading(),
      workers: () => ids.map((id) => ({ id, ...worker })),
      sandboxes: () => ids.map((id) => ({ id, ...sandbox })),
      dataPlanes: () => [],
    };
    Object.assign(replica.backend, {
      collectEvents: () => Promise.resolve(),
      events: events.list.bind(events),
      leading: () => leader,
      triggers: () => ({ failing: () => [] }),
      alerts: () => ({ list: () => [], problems: () => [] }),
      schedule: () => ({ state: () => undefined, problems: () => [] }),
      hosts: { problems: () => [] },
      term: () => undefined,
    });
  });

  it.each([
    ['listFunctions', 'rows'],
    ['listWorkers', 'rows'],
    ['listSandboxes', 'rows'],
    ['listEvents', 'rows'],
    ['getStatus', 'workers'],
  ] as const)(
    '%s comes in pages to a client that asks for them, and whole to one that does not',
    async (method, field) => {
      const clientWith = (options: object): Ask => {
        const client = new BatonClient(replica.grpc, credentials.createInsecure(), {
          'grpc.enable_http_proxy': 0,
          ...options,
        });
        onTestFinished(() => client.close());
        return promisify(client[method].bind(client)) as unknown as Ask;
      };
      const sorted = (reply: object): string[] =>
        (Reflect.get(reply, field) as unknown[]).map((row) => JSON.stringify(row).replace(long, '')).sort();
      const whole = sorted(await clientWith({ 'grpc.max_receive_message_length': -1 })(request));
      expect(whole).toHaveLength(ROWS);
      const usual = clientWith({});
      await expect(usual(request)).rejects.toMatchObject({ code: status.RESOURCE_EXHAUSTED });
      expect(sorted(await allPages([field], (pageToken) => usual({ ...request, pageToken })))).toEqual(whole);
      const own = new ApiClient({ servers: [replica.grpc], token: undefined, timeoutMs: 20_000 });
      onTestFinished(() => own.close());
      expect(sorted(await own.call(method, request))).toEqual(whole);
    },
  );

  it('has pages over HTTP too', async () => {
    const answer = await fetch(`${replica.http}/v1/functions?pageSize=2&pageToken=n0`);
    expect(await answer.json()).toMatchObject({
      rows: [{ name: 'n1' }, { name: 'n10' }],
      nextPageToken: 'n10',
    });
  });
});

it('no row is lost when those of an earlier page are deleted', () => {
  const { nextPageToken: pageToken } = pageOf(['c', 'a', 'b'], { pageSize: 2 }, String, () => 1);
  expect(pageOf(['c'], { pageToken }, String, () => 1)).toEqual({ rows: ['c'] });
});
