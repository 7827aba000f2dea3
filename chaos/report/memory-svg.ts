/** A picture of each host's used memory over time, and of the requests that failed. */
import type { Timeline } from '../histories/chronicle.ts';
import { BAD, escaped } from './markup.ts';
import { phasesLane } from './rates-svg.ts';
import { lanesSvg, level, px, type Lane } from './timeline-svg.ts';

const LANE_PX = 110;
const FAILURES_PX = 16;
const USED = '#4477aa';

export interface MemorySample {
  readonly atMs: number;
  readonly usedMiB: number;
}

/** @param samples by host @param failedMs when each failed request ended */
export function memorySvg(
  timeline: Timeline,
  samples: ReadonlyMap<string, readonly MemorySample[]>,
  limitMiB: number,
  failedMs: readonly number[],
): string {
  const hosts = [...samples].map(([host, own]) => hostLane(host, own, limitMiB));
  const lanes = [phasesLane('used MiB', timeline), ...hosts, failuresLane(failedMs)];
  return lanesSvg('the used memory of each host, and failed requests', timeline, lanes);
}

function hostLane(host: string, samples: readonly MemorySample[], limitMiB: number): Lane {
  return {
    name: escaped(host),
    height: LANE_PX,
    draw(top, x) {
      const y = (usedMiB: number): number => top + LANE_PX * (1 - usedMiB / limitMiB);
      const ends = [samples.at(-1), samples[0]].map((end) => ({ atMs: end?.atMs ?? 0, usedMiB: 0 }));
      const points = [...samples, ...ends].map(({ atMs, usedMiB }) => `${px(x(atMs))},${px(y(usedMiB))}`);
      return [
        ...[0, limitMiB / 2, limitMiB].map((mebibytes) => level(y(mebibytes), String(mebibytes))),
        `<polygon points="${points.join(' ')}" fill="${USED}" fill-opacity="0.6"/>`,
      ];
    },
  };
}

function failuresLane(failedMs: readonly number[]): Lane {
  return {
    name: `failed requests: ${failedMs.length}`,
    height: FAILURES_PX,
    draw: (top, x) =>
      failedMs.map(
        (ms) => `<rect x="${px(x(ms))}" y="${top}" width="1.5" height="${FAILURES_PX}" fill="${BAD}"/>`,
      ),
  };
}
