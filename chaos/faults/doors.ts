/**
 * Faults on the connections from data planes to one sandbox. A probe that connects as a data plane does must
 * see the fault while it lasts, and get an answer once it is over, unless the sandbox was replaced.
 */
import { connect } from 'node:net';
import { POLL_MS } from '../../cluster/testbed/testbed.ts';
import { systemClock } from '../../src/os/clock.ts';
import type { Prng } from '../../src/lib/prng.ts';
import { BatonError } from '../../src/lib/errors.ts';
import { until } from '../../src/lib/waiting.ts';
import type { Stream, Toxic } from '../network/toxiproxy.ts';
import { drawn } from '../draw.ts';
import type { Play } from '../play.ts';
import type { Stage } from '../stage.ts';
import { tableOf } from '../views.ts';
import { HOLD_CLOSE_MS, under, type Fault } from './links.ts';

const KNOCK_MS = 1_500;
const ANSWER_TIMEOUT_MS = 10_000;
const LAST_MS = { least: 1_000, spread: 1_500 } as const;
const LATENCY_MS = 200;
/** KB/s: an answer of a few hundred bytes takes a few hundred milliseconds. */
const RATE = 1;
/** Share of a function's requests that may fail while one of its two sandboxes is faulty. */
const SERVED_SHARE = 0.25;
const SLICE_BYTES = 16;
const SLICE_GAP_MS = 30;
/** A timer may be early by a tick; and toxiproxy lets the first bytes of a bucket through. */
const SHARE = 0.75;

/** The result of a probe that is sent as a data plane sends requests. */
interface Knock {
  readonly end: 'answered' | 'refused' | 'reset' | 'silent';
  readonly tookMs: number;
  readonly bytes: number;
  /** In how many pieces the answer came. */
  readonly pieces: number;
}

export type DoorKind = 'latency' | 'bandwidth' | 'slicer' | 'timeout' | 'reset_peer' | 'down';

export const doorKinds: readonly DoorKind[] = [
  'latency',
  'down',
  'bandwidth',
  'reset_peer',
  'slicer',
  'timeout',
];

interface Ailment {
  /** Toxics on the bytes from the sandbox; none: connections are refused. */
  readonly toxics: readonly Toxic[];
  readonly shows: (knock: Knock) => boolean;
}

const ailments: Readonly<Record<DoorKind, Ailment>> = {
  latency: {
    toxics: [{ type: 'latency', attributes: { latency: LATENCY_MS, jitter: 0 } }],
    shows: ({ end, tookMs }) => end === 'answered' && tookMs >= LATENCY_MS * SHARE,
  },
  bandwidth: {
    toxics: [{ type: 'bandwidth', attributes: { rate: RATE } }],
    shows: ({ end, tookMs, bytes }) => end === 'answered' && tookMs >= (bytes / RATE) * SHARE,
  },
  slicer: {
    toxics: [
      {
        type: 'slicer',
        attributes: { average_size: SLICE_BYTES, size_variation: 0, delay: SLICE_GAP_MS * 1_000 },
      },
    ],
    shows: ({ end, pieces, tookMs, bytes }) =>
      end === 'answered' && pieces > 1 && tookMs >= (bytes / SLICE_BYTES) * SLICE_GAP_MS * SHARE,
  },
  timeout: {
    // The end of a connection is withheld too.
    toxics: [
      { type: 'timeout', attributes: { timeout: 0 } },
      { type: 'slow_close', attributes: { delay: HOLD_CLOSE_MS } },
    ],
    shows: ({ end, bytes }) => end === 'silent' && bytes === 0,
  },
  reset_peer: {
    toxics: [{ type: 'reset_peer', attributes: { timeout: 0 } }],
    shows: ({ end, bytes }) => end === 'reset' && bytes === 0,
  },
  down: { toxics: [], shows: ({ end }) => end === 'refused' },
};

/** Puts a fault on one ready sandbox for a while. */
export async function ailDoor(play: Play, random: Prng, kind: DoorKind): Promise<void> {
  const { stage } = play;
  const [dataPlane] = stage.dataPlanes;
  const table = dataPlane === undefined ? undefined : await tableOf(stage, dataPlane);
  const doors = (table?.endpoints ?? []).filter((endpoint) => play.warmFunctions.includes(endpoint.function));
  const door = doors[random.below(Math.max(1, doors.length))];
  if (door === undefined) throw new Error('no sandbox is serving');
  const fault = doorFault(play, kind, door.address);
  await play.fault(`sandbox-${kind}`, door.function, async () => {
    const before = play.ledger.endsOf(door.function);
    const proof = await under(fault, () => stage.pause(drawn(random, LAST_MS)));
    const after = play.ledger.endsOf(door.function);
    const ended = after.ended - before.ended;
    const served = after.served - before.served;
    if (served < ended * SERVED_SHARE)
      throw new Error(`${served} of ${ended} requests were served although another sandbox was healthy`);
    return `${proof}; ${served} of ${ended} requests were served meanwhile`;
  });
}

/** Puts a fault on every sandbox of a function for a while, so that its requests have no alternative. */
export async function ailAllDoors(play: Play, name: string, kind: DoorKind, lastMs: number): Promise<void> {
  const { stage } = play;
  const [dataPlane] = stage.dataPlanes;
  const table = dataPlane === undefined ? undefined : await tableOf(stage, dataPlane);
  const doors = (table?.endpoints ?? []).filter((endpoint) => endpoint.function === name);
  if (doors.length === 0) throw new Error('no sandbox is serving');
  await play.fault(`sandbox-${kind}`, name, async () => {
    const proofs = doors.map(({ address }) =>
      under(doorFault(play, kind, address), () => stage.pause(lastMs)),
    );
    return (await Promise.all(proofs)).join('; ');
  });
}

function doorFault({ stage }: Play, kind: DoorKind, address: string): Fault {
  const { network, signal } = stage;
  const { toxiproxy } = network;
  const proxy = network.doorAt(address);
  const { toxics, shows } = ailments[kind];
  const stream: Stream = { proxy, direction: 'downstream' };
  // The leader replaces a sandbox that keeps refusing connections, or lets a request time out.
  const isReplaced = async (): Promise<boolean> =>
    (kind === 'down' || kind === 'timeout') && !(await serves(stage, address));
  return {
    kind,
    target: address,
    async inject() {
      if (toxics.length === 0) await toxiproxy.disable(proxy);
      for (const toxic of toxics) await toxiproxy.put(stream, toxic);
    },
    async heal() {
      const seen = await knock(address);
      await (toxics.length === 0 ? toxiproxy.enable(proxy) : toxiproxy.clear(stream));
      // A silent sandbox that is replaced during the fault resets the probe.
      if (!shows(seen) && !(kind === 'timeout' && (await isReplaced())))
        throw new BatonError('conflict', `the fault did not take effect: ${address} was ${tell(seen)}`);
      const after = await until(
        systemClock,
        async () => {
          const again = await knock(address);
          if (again.end === 'answered') return tell(again);
          return (await isReplaced()) && 'replaced';
        },
        { what: `${address} responds`, everyMs: POLL_MS, timeoutMs: ANSWER_TIMEOUT_MS, signal },
      );
      return `${address} was ${tell(seen)}; ${after} afterwards`;
    },
  };
}

async function serves(stage: Stage, address: string): Promise<boolean> {
  const tables = await Promise.all(stage.dataPlanes.map((dataPlane) => tableOf(stage, dataPlane)));
  return tables.some((table) => table?.endpoints.some((endpoint) => endpoint.address === address) ?? true);
}

const tell = ({ end, tookMs, bytes, pieces }: Knock): string =>
  `${end} in ${Math.round(tookMs)} ms, ${bytes} bytes in ${pieces} chunks`;

/** @param address as data planes have it: `tcp:host:port` */
function knock(address: string): Promise<Knock> {
  const [, host = '', port = ''] = address.split(':');
  const beganMs = performance.now();
  return new Promise((resolve) => {
    let bytes = 0;
    let pieces = 0;
    const socket = connect({ host, port: Number(port) });
    const done = (end: Knock['end']): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve({ end, tookMs: performance.now() - beganMs, bytes, pieces });
    };
    const timer = setTimeout(() => done('silent'), KNOCK_MS);
    socket.on('data', (chunk: Buffer) => {
      bytes += chunk.length;
      pieces++;
    });
    socket.on('end', () => done(bytes > 0 ? 'answered' : 'reset'));
    socket.on('error', ({ code }: NodeJS.ErrnoException) =>
      done(code === 'ECONNREFUSED' ? 'refused' : 'reset'),
    );
    socket.write(`GET / HTTP/1.1\r\nHost: ${host}\r\nConnection: close\r\n\r\n`);
  });
}
