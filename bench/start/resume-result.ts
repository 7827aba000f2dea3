/** The figures of resumes, as a table and as panels of the picture. */
import type { Panel } from '../lib/bars.ts';
import { distribution, median } from '../lib/figures.ts';
import { table } from '../lib/table.ts';
import { startRow, stageTable, type StartRow } from './result.ts';
import { PLAIN_SHARE, type Resumed, type ResumeBurst, type Samples } from './resumes.ts';

const LABELS: Readonly<Record<Resumed, string>> = {
  javascript: 'JavaScript',
  fastapi: 'FastAPI',
  'go-image': 'Go image',
};
const COLOURS = { booted: '#4477aa', resumed: '#228833', warm: '#999999' } as const;
const PHASES = ['booted', 'resumed', 'warm'] as const;

export interface ResumeResult {
  readonly resumes: readonly {
    readonly target: Resumed;
    readonly resumedMs: number;
    readonly warmMs: number;
  }[];
  /** Medians of the time to the last first byte. */
  readonly resumeBurst: {
    readonly size: number;
    readonly lastMs: number;
    readonly plainSize: number;
    readonly plainLastMs: number;
  };
  readonly rows: readonly (StartRow & { readonly label: string; readonly phase: (typeof PHASES)[number] })[];
}

export function resumeResultOf(all: ReadonlyMap<Resumed, Samples>, burst: ResumeBurst): ResumeResult {
  const p50 = (samples: Samples['warm']): number => distribution(samples.map(({ ms }) => ms)).p50;
  const resumes = Array.from(all, ([target, { resumed, warm }]) => ({
    target,
    resumedMs: p50(resumed),
    warmMs: p50(warm),
  }));
  const rows = [...all].flatMap(([kind, samples]) =>
    PHASES.map((phase) => ({
      ...startRow<string>(`${kind}-${phase}`, samples[phase]),
      label: `${LABELS[kind]}, ${phase}`,
      phase,
    })),
  );
  const { size } = burst;
  rows.push({
    ...startRow<string>('javascript-burst', burst.samples),
    label: `JavaScript, ${size} resumed at once`,
    phase: 'resumed',
  });
  const [lastMs, plainLastMs] = [median(burst.lastMs), median(burst.plainLastMs)];
  return {
    resumes,
    resumeBurst: { size, lastMs, plainSize: Math.ceil(size * PLAIN_SHARE), plainLastMs },
    rows,
  };
}

export function resumeTable({ rows, resumes, resumeBurst: burst }: ResumeResult): string {
  return [
    stageTable(rows, ({ label }) => label),
    table([
      ['resumes, ms', 'p50', 'baseline'],
      ...resumes.map(({ target, resumedMs, warmMs }) => [
        LABELS[target],
        `${resumedMs}`,
        `${warmMs} (a warm request)`,
      ]),
      [
        `the last of ${burst.size} at once`,
        `${burst.lastMs}`,
        `${burst.plainLastMs} (${burst.plainSize} plain node starts)`,
      ],
    ]),
  ].join('\n');
}

export function resumePanels({ rows }: ResumeResult): readonly Panel[] {
  const bars = rows.map(({ label, phase, firstByteMs: { p50 } }) => ({
    label,
    value: p50,
    text: `${p50.toFixed(1)} ms`,
    colour: COLOURS[phase],
  }));
  return [{ title: 'with keepPaused: to the first byte, median', bars }];
}
