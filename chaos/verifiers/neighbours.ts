/** The checks of the scenario `neighbours` that compare figures. */
import { distribution } from '../../cluster/testbed/latencies.ts';
import { all, verdict, type Verdict } from './verdict.ts';

const MOST_SLOWDOWN = 3;
/** With fewer samples, a p99 is the maximum. */
const LEAST_SAMPLES = 101;
/** The load outside the cluster may differ from the flood by this share. */
const LOAD_TOLERANCE = 0.2;
/**
 * The last third of a flood may exceed the peak before it by this much, since NATS frees blocks and memory in
 * steps.
 */
const GROWTH = { factor: 1.25, mib: 32 } as const;

export interface FloodCount {
  sent: number;
  accepted: number;
  /** By error code. */
  readonly refused: Record<string, number>;
}

/**
 * A flood that stays below a limit, or never gets in, proves nothing.
 * @param refusals the code that each kind must have met
 */
export function judgeFlood(
  counts: Readonly<Partial<Record<string, FloodCount>>>,
  refusals: Readonly<Record<string, string>>,
): Verdict {
  const wrong = Object.entries(refusals).flatMap(([kind, code]) => [
    ...(counts[kind]?.accepted ? [] : [`${kind}: none was accepted`]),
    ...(counts[kind]?.refused[code] ? [] : [`${kind}: none got ${code}`]),
  ]);
  return verdict(wrong, `both accepted and refused: ${Object.keys(refusals).join(', ')}`);
}

export function judgeMemory(samples: readonly number[], boundMiB: number): Verdict {
  const peak = Math.max(0, ...samples);
  const text = `NATS took at most ${peak} MiB, its bound is ${boundMiB}`;
  return verdict(peak > 0 && peak <= boundMiB ? [] : [text], text);
}

export interface Span {
  readonly fromMs: number;
  readonly toMs: number;
}

/** A time under the flood, or under the load outside the cluster. */
export interface Turn extends Span {
  /** Of the cluster, the clients and the plain servers. */
  readonly cpuMs: number;
  /** The number of requests by kind. */
  readonly sent: Readonly<Record<string, number>>;
}

export interface Comparison {
  readonly baseline: readonly Turn[];
  readonly flooded: readonly Turn[];
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

/**
 * A heavier baseline would hide a slowdown, and a lighter one would blame the cluster for the machine's
 * limits.
 */
export function judgeLoads({ baseline, flooded }: Comparison): Verdict {
  const compare = (unit: string, digits: number, amountOf: (turn: Turn) => number): Verdict => {
    const perSecond = (turns: readonly Turn[]): number =>
      (1_000 * sum(turns.map(amountOf))) / sum(turns.map(({ fromMs, toMs }) => toMs - fromMs));
    const outside = perSecond(baseline);
    const inside = perSecond(flooded);
    return {
      ok: Math.abs(outside / inside - 1) <= LOAD_TOLERANCE,
      what: `${outside.toFixed(digits)} ${unit} in the baseline, ${inside.toFixed(digits)} in the flood`,
    };
  };
  return all([
    compare('busy cores', 2, ({ cpuMs }) => cpuMs / 1_000),
    compare('requests/s', 0, ({ sent }) => sum(Object.values(sent))),
  ]);
}

/** The latencies of the requests or calls that were due in these turns. */
export function latenciesIn(turns: readonly Span[], spans: readonly Span[]): number[] {
  return spans
    .filter((span) => turns.some(({ fromMs, toMs }) => fromMs <= span.fromMs && span.fromMs < toMs))
    .map(({ fromMs, toMs }) => toMs - fromMs);
}

/** @param neighbour its requests and its calls */
export function judgeSlowdown(
  turns: Comparison,
  neighbour: Readonly<Record<string, readonly Span[]>>,
): Verdict {
  const rows = Object.entries(neighbour).map(([what, spans]) => {
    const baseline = distribution(latenciesIn(turns.baseline, spans));
    const flooded = distribution(latenciesIn(turns.flooded, spans));
    const samples = `${baseline.n} and ${flooded.n} samples`;
    if (Math.min(baseline.n, flooded.n) < LEAST_SAMPLES)
      return { ok: false, what: `too few ${what} for a p99: ${samples}` };
    const factor = flooded.p99 / baseline.p99;
    return {
      ok: factor <= MOST_SLOWDOWN,
      what: `p99 of ${what} ${baseline.p99} → ${flooded.p99} ms, ${factor.toFixed(2)} × (${samples})`,
    };
  });
  return all(rows);
}

/** @param series samples in MiB at even intervals, by what they measure */
export function judgeLevels(series: Readonly<Record<string, readonly number[]>>): Verdict {
  const peaks = Object.entries(series).map(([what, samples]) => {
    const cut = Math.ceil((2 * samples.length) / 3);
    const [before, last] = [Math.max(0, ...samples.slice(0, cut)), Math.max(0, ...samples.slice(cut))];
    return {
      text: `${what} peaked at ${before}, then at ${last} MiB`,
      grows: last > before * GROWTH.factor + GROWTH.mib,
    };
  });
  return verdict(
    peaks.flatMap(({ text, grows }) => (grows ? [text] : [])),
    peaks.map(({ text }) => text).join('; '),
  );
}
