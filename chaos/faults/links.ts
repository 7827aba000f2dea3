/**
 * Faults on links, as values. Witnesses at both ends of every lane count the messages that crossed during the
 * fault and after it. A fault without an effect fails the run.
 *
 *   LK1  no byte crosses a lane that is cut, and no end of a connection: open sockets stay open;
 *   LK2  all other lanes keep carrying messages;
 *   LK3  after the repair traffic flows again over every lane.
 */
import { POLL_MS } from '../../cluster/testbed/testbed.ts';
import { systemClock } from '../../src/os/clock.ts';
import { BatonError } from '../../src/lib/errors.ts';
import { until } from '../../src/lib/waiting.ts';
import type { Network } from '../network/network.ts';
import type { Probe } from '../network/probes.ts';
import type { Toxic } from '../network/toxiproxy.ts';
import { laneName, type Lane } from '../network/wires.ts';

/** A route reconnects after about a second, a client within a quarter of one, unless an attempt hangs. */
const FLOW_TIMEOUT_MS = 10_000;
/** Tolerance for a busy machine, on which messages are sent late. */
const TRY_TIMEOUT_MS = 10_000;
/** Longer than any cut: connections are closed at the repair. */
export const HOLD_CLOSE_MS = 600_000;
/** Share of messages that must cross a lane without a fault. */
const UNTOUCHED_SHARE = 0.5;
const FEWEST_PROBES = 4;
/** Tolerance of the requested delay and rate: a timer may be early by a tick. */
const DELAY_SHARE = 0.95;
const RATE_SHARE = 0.75;
/**
 * The message that proves a rate blocks its lane for this long. Much longer ones would be a second fault, at
 * which a leader must hand over (src/core/raft/handover.ts).
 */
const LARGE_MESSAGE_MS = 200;
const LARGE_TIMEOUT_MS = 20_000;

export interface Fault {
  readonly kind: string;
  readonly target: string;
  inject(): Promise<void>;
  /**
   * Repairs the link.
   * @returns evidence of the fault and of the repair.
   * @throws BatonError when either had no effect
   */
  heal(): Promise<string>;
}

/** Runs this under the fault. @returns evidence of the fault */
export async function under(fault: Fault, happen: () => Promise<void>): Promise<string> {
  await fault.inject();
  try {
    await happen();
  } catch (error) {
    // An error under the fault is reported rather than one of the repair.
    await fault.heal().catch(() => undefined);
    throw error;
  }
  return fault.heal();
}

/** One direction or both, as seen from the isolated process or host. */
export type Way = 'both' | 'outward' | 'inward';

export const ways: readonly Way[] = ['both', 'outward', 'inward'];

/** The lanes to these others, from them, or both. */
export function lanesAround(network: Network, here: string, others: readonly string[], way: Way): Lane[] {
  return others.flatMap((other) => [
    ...(way === 'inward' ? [] : [network.lane(here, other)]),
    ...(way === 'outward' ? [] : [network.lane(other, here)]),
  ]);
}

/** Isolates a host with all its processes from the other hosts. */
export function isolate(network: Network, host: string, way: Way, signal: AbortSignal): Fault {
  const others = network.hosts.filter((other) => other !== host);
  return cut(network, lanesAround(network, host, others, way), `${host} ${way}`, signal);
}

/** Isolates a process from its NATS server. */
export function cutClient(network: Network, id: string, way: Way, signal: AbortSignal): Fault {
  return cut(network, lanesAround(network, id, [network.hostOf(id)], way), `${id} ${way}`, signal);
}

/** Nothing crosses these lanes (LK1); everything else does (LK2). */
export function cut(network: Network, lanes: readonly Lane[], target: string, signal: AbortSignal): Fault {
  const toxics: readonly Toxic[] = [
    { type: 'timeout', attributes: { timeout: 0 } },
    { type: 'slow_close', attributes: { delay: HOLD_CLOSE_MS } },
  ];
  return linkFault(network, { kind: 'cut', target, lanes, toxics, signal, judge: showsCut });
}

/** Delays everything on these lanes. */
export function slow(
  network: Network,
  lanes: readonly Lane[],
  { latencyMs, jitterMs }: { readonly latencyMs: number; readonly jitterMs: number },
  target: string,
  signal: AbortSignal,
): Fault {
  const toxics: readonly Toxic[] = [
    { type: 'latency', attributes: { latency: latencyMs, jitter: jitterMs } },
  ];
  const judge: Judge = ({ touched, healingMs }) => {
    // Delayed bytes are released at the repair.
    const untilMs = healingMs - latencyMs - jitterMs;
    return touched.map(({ name, sent }) => {
      const tookMs = sent
        .filter(({ sentMs }) => sentMs < untilMs)
        .flatMap(({ sentMs, arrivedMs }) => (arrivedMs === undefined ? [] : [arrivedMs - sentMs]));
      if (tookMs.length < FEWEST_PROBES) throw unseen(`${tookMs.length} messages crossed ${name}`);
      const least = Math.min(...tookMs);
      if (least < (latencyMs - jitterMs) * DELAY_SHARE)
        throw unseen(`a message crossed ${name} in ${least.toFixed(1)} ms`);
      return `${name} in ${Math.round(least)} ms or more`;
    });
  };
  return linkFault(network, { kind: 'latency', target, lanes, toxics, signal, judge });
}

/** Limits these lanes to this many KB per second. */
export function narrow(
  network: Network,
  lanes: readonly Lane[],
  rate: number,
  target: string,
  signal: AbortSignal,
): Fault {
  const toxics: readonly Toxic[] = [{ type: 'bandwidth', attributes: { rate } }];
  const bytes = rate * LARGE_MESSAGE_MS;
  const measureOne = async (lane: Lane): Promise<string> => {
    const name = laneName(lane);
    const probe = network.probes.send(lane, bytes);
    if (probe === undefined) throw unseen(`nothing could be sent over ${name}`);
    const arrivedMs = await until(systemClock, () => probe.arrivedMs, {
      what: `${bytes} bytes over ${name}`,
      everyMs: POLL_MS,
      timeoutMs: LARGE_TIMEOUT_MS,
      signal,
    });
    const tookMs = Math.round(arrivedMs - probe.sentMs);
    if (tookMs < LARGE_MESSAGE_MS * RATE_SHARE)
      throw unseen(`${bytes} bytes crossed ${name} in ${tookMs} ms`);
    return `${bytes} bytes over ${name} in ${tookMs} ms`;
  };
  // Lanes are tested one after the other: if all are full at once, the host is cut off.
  const measure = async (): Promise<string[]> => {
    const seen: string[] = [];
    for (const lane of lanes) seen.push(await measureOne(lane));
    return seen;
  };
  return linkFault(network, { kind: 'bandwidth', target, lanes, toxics, signal, measure });
}

// ---- what they have in common -----------------------------------------------------------------------------

/** A lane and what was sent over it while the fault was there. */
export interface Watched {
  readonly name: string;
  readonly sent: readonly Probe[];
}

export interface Seen {
  readonly touched: readonly Watched[];
  readonly untouched: readonly Watched[];
  /** When the repair began. */
  readonly healingMs: number;
}

/** Called after the repair. @returns evidence of the fault. @throws BatonError when it had no effect */
type Judge = (seen: Seen) => string[];

interface LinkFault {
  readonly kind: string;
  readonly target: string;
  readonly lanes: readonly Lane[];
  /** Toxics on each stream of each lane, in this order. */
  readonly toxics: readonly Toxic[];
  readonly signal: AbortSignal;
  /** Called during the fault. @throws BatonError when it has no effect */
  readonly measure?: () => Promise<string[]>;
  readonly judge?: Judge;
}

function linkFault(network: Network, fault: LinkFault): Fault {
  const { kind, target, lanes, toxics, signal, measure, judge } = fault;
  const { probes, toxiproxy } = network;
  const streams = lanes.flatMap((lane) => lane.streams);
  let injectedMs = Number.POSITIVE_INFINITY;
  const seenUntil = (healingMs: number): Seen => {
    const watched = (isTouched: boolean): Watched[] =>
      network.lanes
        .filter((lane) => lanes.includes(lane) === isTouched)
        .map((lane) => ({ name: laneName(lane), sent: probes.between(lane, injectedMs, healingMs) }));
    return { touched: watched(true), untouched: watched(false), healingMs };
  };
  return {
    kind,
    target,
    async inject() {
      probes.begin(network.lanes);
      await Promise.all(
        streams.map(async (stream) => {
          for (const toxic of toxics) await toxiproxy.put(stream, toxic);
        }),
      );
      injectedMs = performance.now();
    },
    async heal() {
      const measured = (await measure?.()) ?? [];
      await until(
        systemClock,
        () => lanes.every((lane) => probes.between(lane, injectedMs, Infinity).length >= FEWEST_PROBES),
        { what: `messages tried over ${target}`, everyMs: POLL_MS, timeoutMs: TRY_TIMEOUT_MS, signal },
      );
      const healingMs = performance.now();
      await Promise.all(streams.map((stream) => toxiproxy.clear(stream)));
      const clearedMs = performance.now();
      await until(
        systemClock,
        () => lanes.every((lane) => probes.between(lane, clearedMs, Infinity).some(hasArrived)),
        {
          what: `traffic over ${target} after the repair`,
          everyMs: POLL_MS,
          timeoutMs: FLOW_TIMEOUT_MS,
          signal,
        },
      );
      const flowsMs = Math.round(performance.now() - clearedMs);
      const judged = judge?.(seenUntil(healingMs)) ?? [];
      probes.end();
      return `${[...measured, ...judged].join(', ')}; traffic resumed ${flowsMs} ms after the repair`;
    },
  };
}

const hasArrived = ({ arrivedMs }: Probe): boolean => arrivedMs !== undefined;
const crossed = ({ sent }: Watched): number => sent.filter(hasArrived).length;

/**
 * Throws unless the probes show that nothing crossed a lane that was cut (LK1), and that the other lanes kept
 * working (LK2).
 */
export function showsCut({ touched, untouched }: Seen): string[] {
  for (const watched of touched) {
    const { name, sent } = watched;
    if (crossed(watched) > 0)
      throw unseen(`${crossed(watched)} of ${sent.length} messages crossed ${name}, which was cut`);
    if (sent.length < FEWEST_PROBES) throw tooFew(watched);
  }
  for (const watched of untouched) {
    const { name, sent } = watched;
    if (sent.length < FEWEST_PROBES) throw tooFew(watched);
    if (crossed(watched) < sent.length * UNTOUCHED_SHARE)
      throw unseen(`${crossed(watched)} of ${sent.length} messages crossed ${name}, which was not cut`);
  }
  const tried = touched.reduce((sum, { sent }) => sum + sent.length, 0);
  return [`0 of ${tried} messages crossed ${touched.map(({ name }) => name).join(', ')}`];
}

const tooFew = ({ name, sent }: Watched): BatonError =>
  unseen(`only ${sent.length} messages were tried over ${name}`);
const unseen = (what: string): BatonError =>
  new BatonError('conflict', `the fault did not take effect: ${what}`);
