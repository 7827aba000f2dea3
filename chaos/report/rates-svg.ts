/** A picture of the offered and the served rate over time, with a lane for each function. */
import type { Timeline } from '../histories/chronicle.ts';
import { BAD, escaped } from './markup.ts';
import { ceiling, lanesSvg, level, px, type Lane } from './timeline-svg.ts';

const BIN_MS = 2_500;
const LANE_PX = 130;
const SERVED = '#4477aa';
const CAPACITY = '#222';

export interface Rates {
  readonly name: string;
  /** When each request was sent, including retries. */
  readonly offeredMs: readonly number[];
  /** When each success arrived. */
  readonly servedMs: readonly number[];
  /** Requests a second on one host. */
  readonly capacity: number;
}

export function ratesSvg(timeline: Timeline, functions: readonly Rates[]): string {
  const lanes = functions.map((rates) => laneOf(rates, timeline.endMs));
  return lanesSvg('offered and served requests a second', timeline, [
    phasesLane('requests a second', timeline),
    ...lanes,
  ]);
}

/** The names of the faults, above the other lanes. */
export function phasesLane(name: string, { faults }: Timeline): Lane {
  return {
    name,
    height: 12,
    draw: (top, x) =>
      faults.map(({ kind, fromMs, toMs }) => {
        return `<text x="${px(x((fromMs + toMs) / 2))}" y="${top + 11}" text-anchor="middle">${escaped(kind)}</text>`;
      }),
  };
}

function perSecond(timesMs: readonly number[], endMs: number): number[] {
  return Array.from(
    { length: Math.ceil(endMs / BIN_MS) },
    (_, bin) => (1_000 * timesMs.filter((ms) => Math.floor(ms / BIN_MS) === bin).length) / BIN_MS,
  );
}

function laneOf({ name, offeredMs, servedMs, capacity }: Rates, endMs: number): Lane {
  const offered = perSecond(offeredMs, endMs);
  const served = perSecond(servedMs, endMs);
  const most = ceiling(Math.max(1, ...offered, ...served));
  return {
    name: escaped(name),
    height: LANE_PX,
    draw(top, x) {
      const point = (ms: number, rate: number): string => `${px(x(ms))},${px(y(rate))}`;
      const y = (rate: number): number => top + LANE_PX * (1 - rate / most);
      const line = (rates: readonly number[]): string =>
        rates.map((rate, bin) => point((bin + 0.5) * BIN_MS, rate)).join(' ');
      return [
        ...[0, most / 2, most].map((rate) => level(y(rate), String(rate))),
        `<polygon points="${point(0, 0)} ${line(served)} ${point(endMs, 0)}" fill="${SERVED}" fill-opacity="0.6"/>`,
        `<polyline points="${line(offered)}" fill="none" stroke="${BAD}" stroke-width="1.2"/>`,
        `<polyline points="${point(0, capacity)} ${point(endMs, capacity)}" stroke="${CAPACITY}" stroke-width="0.8" stroke-dasharray="4 3"/>`,
        `<text x="8" y="${top + 31}" fill="${BAD}">— offered</text>`,
        `<text x="8" y="${top + 46}" fill="${SERVED}">■ served</text>`,
        `<text x="8" y="${top + 61}" fill="${CAPACITY}">- - capacity</text>`,
      ];
    },
  };
}
