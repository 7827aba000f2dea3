/**
 * The specification of a stateless data plane. It gets all its state from the leader, and serves warm
 * requests from memory. Its table file is only a cache, from which it serves after a restart without a
 * leader.
 *
 * A TCP port may be reused by another function's sandbox, so a TCP endpoint from that file expires five
 * minutes after a leader last confirmed it. The path of a unix socket is never reused.
 */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { MemoryBroker } from '../../../src/adapters/memory-bus/broker.ts';
import { FileTable } from '../../../src/adapters/table-file/file.ts';
import { EndpointWriter } from '../../../src/core/endpoints/endpoint-writer.ts';
import { NO_INCARNATION } from '../../../src/core/model/fence.ts';
import { routingDigest } from '../../../src/core/model/function.ts';
import { DATA_PLANE_DEFAULTS } from '../../../src/data-plane/config.ts';
import { DataPlane } from '../../../src/data-plane/data-plane.ts';
import { clusterId, dataPlaneId, replicaId } from '../../../src/lib/ids.ts';
import { prng } from '../../../src/lib/prng.ts';
import type { Bus } from '../../../src/ports/bus.ts';
import {
  encodeBeacon,
  encodeEndpointSnapshot,
  encodeSpecSnapshot,
} from '../../../src/wire/broadcast-codec.ts';
import { decodeDataPlaneMessage, decodePull, encodePullReply } from '../../../src/wire/data-plane-codec.ts';
import { kindOf, subjects } from '../../../src/wire/subjects.ts';
import { EMPTY_BEACON } from '../../fixtures/beacons.ts';
import { SimFront } from '../../sim/sim-http.ts';
import { endpoint, routed } from '../dispatch/fixtures.ts';
import { quiet } from '../system/quiet-logger.ts';
import { ManualClock } from '../turn-loop/manual-clock.ts';
import { tableOfFormat1 } from './table-of-format-1.ts';

const CLUSTER = clusterId('c');
const FENCE = { epoch: 1, term: 1 };
const MINUTE_MS = 60_000;
const names = subjects(CLUSTER);

/** One process of the data plane, on a bus of its own. */
class Run {
  readonly clock: ManualClock = new ManualClock();
  readonly #broker: MemoryBroker = new MemoryBroker(this.clock, quiet);
  readonly #leader: Bus = this.#broker.connect('replica-r1');
  readonly dataPlane: DataPlane;
  readonly #writer: EndpointWriter = new EndpointWriter(FENCE);
  readonly #front: SimFront = new SimFront();
  #heard = NO_INCARNATION;
  losesEndpointPulls = false;
  readonly tableFile: FileTable = new FileTable(path, { boot, now: () => upMs });
  /** The subject of every message on the bus. */
  readonly messages: string[] = [];
  /** The address of every request that was sent to a sandbox. */
  readonly proxied: string[] = [];

  constructor() {
    this.#broker.connect('observer').subscribe('>', ({ subject }) => void this.messages.push(subject));
    const address = { host: '127.0.0.1', port: 0 };
    this.dataPlane = new DataPlane(
      {
        ...DATA_PLANE_DEFAULTS,
        cluster: CLUSTER,
        id: dataPlaneId('dp-1'),
        caller: address,
        peer: address,
        peerToken: 't',
      },
      {
        clock: this.clock,
        random: prng(1),
        bus: this.#broker.connect('data-plane-dp-1'),
        front: this.#front,
        peerFront: new SimFront(),
        upstream: {
          send: (request) => {
            this.proxied.push(request.address);
            return { cancel: () => undefined };
          },
          forget: () => undefined,
          close: () => Promise.resolve(),
        },
        tableFile: this.tableFile,
        joinRecord: { hasJoined, record: () => void (hasJoined = true) },
        logger: quiet,
      },
    );
  }

  /** Advances the clocks, and lets the real file operations proceed. */
  async pass(ms: number): Promise<void> {
    upMs += ms;
    this.clock.advance(ms);
    for (let i = 0; i < 5; i++) {
      this.clock.settle();
      await turn();
    }
  }

  /** Adds a leader with two sandboxes, one on a TCP port and one on a unix socket. */
  async fill(): Promise<void> {
    this.#writer.put(endpoint('port', { address: 'tcp:10.0.0.1:4001' }));
    this.#writer.put(endpoint('socket', { address: 'unix:/run/socket' }));
    this.#writer.takeBatches();
    this.#leader.subscribe(names.leadInbox(FENCE.term), ({ subject, payload, reply }) => {
      const message = kindOf(subject) === 'report' ? decodeDataPlaneMessage(payload) : undefined;
      if (message?.kind === 'report') this.#heard = message.incarnation;
      if (kindOf(subject) !== 'pull') return;
      const { stream, chunk } = decodePull(payload);
      if (stream === 'endpoints' && this.losesEndpointPulls) return;
      const bytes =
        stream === 'specs'
          ? encodeSpecSnapshot({ fence: FENCE, specIndex: 8, functions: [routed()] })
          : encodeEndpointSnapshot(this.#writer.snapshot());
      const answer = { fence: FENCE, bound: 1, chunk, chunks: 1, bytes, heard: this.#heard };
      this.#leader.publish(reply, encodePullReply(answer));
    });
    this.beacon();
    await this.pass(500);
    await this.pass(500);
  }

  beacon(): void {
    const state = { endpointSeq: this.#writer.seq, digest: this.#writer.digest(), specIndex: 8 };
    const beacon = encodeBeacon({
      ...EMPTY_BEACON,
      fence: FENCE,
      ...state,
      specDigest: routingDigest(routed()),
    });
    this.#leader.publish(names.beacon(replicaId('r1')), beacon);
  }

  /** Returns the statuses of `/readyz` without and with the query. */
  readiness(query = 'joined'): Promise<number[]> {
    const statusOf = (target: string): Promise<number> =>
      new Promise((resolve) => this.#front.send(target, [], ({ status }) => resolve(status)));
    return Promise.all(['/readyz', `/readyz?${query}`].map(statusOf));
  }

  /** Sends a request for the function. Its sandbox never responds. */
  request(): void {
    this.#front.send(`/function/${routed().name}`, [], () => undefined);
  }

  get serves(): string[] {
    return this.dataPlane.endpoints.map(({ sandbox }) => sandbox);
  }
}

let directory: string;
let path: string;
let boot: string | undefined;
let upMs: number;
let runs: Run[];
let hasJoined: boolean;

async function start(): Promise<Run> {
  const run = new Run();
  runs.push(run);
  await run.dataPlane.start();
  return run;
}

/** Stops the data plane, and lets this much time pass on its machine. */
async function away(run: Run, ms: number): Promise<void> {
  await run.dataPlane.stop();
  upMs += ms;
}

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'baton-tables-'));
  path = join(directory, 'tables');
  boot = '5d8a4c1e-0000-4000-8000-000000000001';
  upMs = 9_000_000;
  runs = [];
  hasJoined = false;
});

afterEach(async () => {
  for (const { dataPlane } of runs) await dataPlane.stop();
  await rm(directory, { recursive: true });
});

describe('a data plane', () => {
  it('needs no stored state: without its table file, it gets everything from the leader again', async () => {
    const first = await start();
    await first.fill();
    await away(first, 0);
    await rm(path);
    const second = await start();
    expect([second.serves, second.dataPlane.isReady]).toEqual([[], false]);
    await second.fill();
    expect([second.serves, second.dataPlane.isReady]).toEqual([['port', 'socket'], true]);
  });

  it('sends a warm request to a sandbox without a NATS message or a disk write', async () => {
    const run = await start();
    await run.fill();
    const writes = vi.spyOn(run.tableFile, 'save');
    expect(run.messages.splice(0), 'the messages until now').not.toEqual([]);
    run.request();
    await run.pass(0);
    expect(run.proxied).toHaveLength(1);
    expect([run.messages, writes.mock.calls]).toEqual([[], []]);
  });
});

describe('a data plane that restarts without a leader', () => {
  let first: Run;
  beforeEach(async () => {
    first = await start();
    await first.fill();
    expect(first.serves).toEqual(['port', 'socket']);
  });

  it('serves the endpoints of its table file', async () => {
    await away(first, 2_000);
    const second = await start();
    expect([second.serves, second.dataPlane.isReady]).toEqual([['port', 'socket'], true]);
    second.request();
    // The request first waits briefly for a leader (src/data-plane/tables/startup-gate.ts).
    for (let ms = 0; ms < 5_000 && second.proxied.length === 0; ms += 500) await second.pass(500);
    expect(second.proxied).toHaveLength(1);
  });

  it('drops a TCP endpoint after an hour, because another function may have its port (R7)', async () => {
    await away(first, 60 * MINUTE_MS);
    expect((await start()).serves).toEqual(['socket']);
  });

  it('uses a TCP endpoint for the rest of its five minutes, across any number of restarts', async () => {
    await away(first, 2 * MINUTE_MS);
    const second = await start();
    await second.pass(MINUTE_MS);
    await away(second, MINUTE_MS);
    const third = await start();
    expect(third.serves).toEqual(['port', 'socket']);
    await third.pass(1.5 * MINUTE_MS);
    expect(third.serves).toEqual(['socket']);
  });

  it('serves all endpoints if beacons have confirmed its unchanged table for an hour', async () => {
    for (let i = 0; i < 120; i++) {
      first.beacon();
      await first.pass(MINUTE_MS / 2);
    }
    await away(first, 2_000);
    expect((await start()).serves).toEqual(['port', 'socket']);
  });

  it('counts the five minutes from the leader’s last confirmation, not from its own exit', async () => {
    for (let i = 0; i < 12; i++) await first.pass(MINUTE_MS / 2);
    expect(first.serves, 'a running process keeps using confirmed endpoints').toEqual(['port', 'socket']);
    await away(first, 0);
    expect((await start()).serves).toEqual(['socket']);
  });

  it.each([
    ['the machine has rebooted', () => (boot = '5d8a4c1e-0000-4000-8000-000000000002')],
    ['the uptime has gone backwards', () => (upMs = 5)],
    ['the system has no boot id', () => (boot = undefined)],
  ])('drops its TCP endpoints, whose age is unknown, if %s', async (_why, happen) => {
    await away(first, 0);
    happen();
    expect((await start()).serves).toEqual(['socket']);
  });

  it('drops the TCP endpoints of a file without a time, as older releases wrote it', async () => {
    await away(first, 0);
    const content = await readFile(path);
    await writeFile(path, content.subarray(content.indexOf('BTT2')));
    expect((await start()).serves).toEqual(['socket']);
  });

  it('is ready for a rollout only if its configuration has reached a leader', async () => {
    await away(first, 0);
    const same = await start();
    expect(await same.readiness()).toEqual([200, 200]);
    await away(same, 0);
    hasJoined = false;
    const changed = await start();
    expect(await changed.readiness()).toEqual([200, 503]);
    await changed.fill();
    expect(await changed.readiness()).toEqual([200, 200]);
  });

  it('reports a connection until a second after the last beacon, and stays ready afterwards', async () => {
    first.beacon();
    await first.pass(0);
    await first.pass(900);
    expect(await first.readiness('connected')).toEqual([200, 200]);
    await first.pass(100);
    expect(await first.readiness('connected')).toEqual([200, 503]);
    first.beacon();
    await first.pass(0);
    expect(await first.readiness('connected')).toEqual([200, 200]);
  });
});

it('a data plane serves from a file of format 1, and writes format 2 from then on', async () => {
  await writeFile(path, tableOfFormat1());
  const first = await start();
  expect([first.serves, first.dataPlane.isReady]).toEqual([['old', 'new'], true]);
  await first.pass(500);
  await away(first, 0);
  const written = await readFile(path);
  expect([written.includes('BTT1'), written.includes('BTT2')]).toEqual([false, true]);
  expect((await start()).serves).toEqual(['old', 'new']);
});

it('a restarted data plane is confirmed only once it has the leader’s endpoints, since its own may keep replaced routes in use (R8)', async () => {
  const first = await start();
  await first.fill();
  await away(first, 500);
  const second = await start();
  second.losesEndpointPulls = true;
  await second.fill();
  expect(second.dataPlane.isConfirmed).toBe(false);
  second.losesEndpointPulls = false;
  for (let i = 0; i < 10; i++) await second.pass(500);
  expect(second.dataPlane.isConfirmed).toBe(true);
});
