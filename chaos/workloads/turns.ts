/**
 * A flood and an equal load outside the cluster, in turns, so that other load on the machine affects both
 * alike. The leader is killed once in each turn.
 */
import { killLeader } from '../faults/outages.ts';
import type { Play } from '../play.ts';
import { familyCpuMs } from '../proc.ts';
import type { Turn } from '../verifiers/neighbours.ts';
import { FLOODED, type Flood, type FloodKind } from './flood.ts';
import type { OutsideLoad } from './outside-load.ts';

const BEFORE_KILL_MS = 3_000;
const AFTER_KILL_MS = 500;
const CPU_SAMPLE_MS = 200;
const DRAIN_TIMEOUT_MS = 60_000;

/** Both count from the start of a turn. */
interface CpuSample {
  readonly atMs: number;
  readonly cpuMs: number;
}

export class Turns {
  readonly flooded: Turn[] = [];
  readonly baseline: Turn[] = [];
  readonly #play: Play;
  readonly #flood: Flood;
  readonly #outside: OutsideLoad;

  constructor(play: Play, flood: Flood, outside: OutsideLoad) {
    this.#play = play;
    this.#flood = flood;
    this.#outside = outside;
  }

  /** One turn of each. The second repeats the request rates of the first, and follows its CPU time. */
  async playPair(kinds: readonly FloodKind[]): Promise<void> {
    const samples: CpuSample[] = [];
    const pair = this.flooded.length;
    const flooded = await this.#turn(
      pair,
      (isOver) => this.#flood.send(kinds, isOver),
      (sample) => samples.push(sample),
    );
    this.flooded.push(flooded);
    await this.#untilDrained();
    const baseline = await this.#turn(
      pair,
      (isOver) => this.#flood.repeat(flooded, this.#outside.origins, isOver),
      ({ atMs, cpuMs }) => {
        // Beyond the end of the flood's turn, its average continues.
        const goal = samples.find((sample) => sample.atMs >= atMs) ?? samples.at(-1);
        const goalMs = goal === undefined ? 0 : (goal.cpuMs * atMs) / goal.atMs;
        this.#outside.use((goalMs - cpuMs) / CPU_SAMPLE_MS);
      },
    ).finally(() => this.#outside.use(0));
    this.baseline.push(baseline);
  }

  /** @param pair fixes the downtime of the killed leader */
  async #turn(
    pair: number,
    send: (isOver: () => boolean) => Promise<Turn['sent']>,
    onCpu: (sample: CpuSample) => void,
  ): Promise<Turn> {
    const { stage, chronicle, world } = this.#play;
    const fromMs = chronicle.now();
    const cpuBeforeMs = familyCpuMs(process.pid);
    const sample = (): CpuSample => ({
      atMs: chronicle.now() - fromMs,
      cpuMs: familyCpuMs(process.pid) - cpuBeforeMs,
    });
    const timer = setInterval(() => onCpu(sample()), CPU_SAMPLE_MS);
    let isOver = false;
    const strike = async (): Promise<CpuSample> => {
      try {
        await stage.pause(BEFORE_KILL_MS);
        await killLeader(this.#play, world.random.fork(`strike-${pair}`));
        await stage.pause(AFTER_KILL_MS);
        return sample();
      } finally {
        clearInterval(timer);
        isOver = true;
      }
    };
    const [sent, { atMs, cpuMs }] = await Promise.all([send(() => isOver), strike()]);
    return { fromMs, toMs: fromMs + atMs, cpuMs, sent };
  }

  /** Calls of the flood must not run during the baseline. */
  async #untilDrained(): Promise<void> {
    const { stage } = this.#play;
    await stage.until('the due calls of the flood to end', DRAIN_TIMEOUT_MS, async () => {
      const { backlogs } = await stage.api.call('getCallsOverview', { function: FLOODED });
      return !backlogs.some(({ calls }) => Number(calls?.oldestAgeMs) > 0);
    });
  }
}
