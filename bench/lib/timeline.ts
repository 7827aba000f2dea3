/**
 * Latencies over time as SVG: median and 99th percentile of each second on a logarithmic axis, and marks for
 * what happened.
 */
import { escaped } from './bars.ts';
import { distribution } from './figures.ts';

export interface Point {
  readonly atMs: number;
  readonly valueMs: number;
}

/** The latencies of one system. With several, the legend has their names. */
export interface Series {
  readonly name: string;
  readonly points: readonly Point[];
}

export interface Mark {
  readonly atMs: number;
  readonly kind: string;
}

const WIDTH = 900;
const LEFT = 70;
const RIGHT = 24;
const TOP = 70;
const PLOT = 240;
const BASE = TOP + PLOT;
const SLICE_MS = 1_000;
const LINES = [
  { label: 'median', colours: ['#4477aa', '#cc3311'], of: 'p50' },
  { label: '99th percentile', colours: ['#222222', '#ee9900'], of: 'p99' },
] as const;
const MARKS = ['#cc3311', '#ee9900', '#228833', '#aa3377'];

export function timelineSvg(
  title: string,
  series: readonly Series[],
  marks: readonly Mark[],
  footnote: string,
): string {
  const lines = series.flatMap(({ name, points }, i) =>
    LINES.map(({ label, colours, of }) => ({
      label: series.length === 1 ? label : `${name}, ${label}`,
      colour: colours[i % colours.length] ?? '',
      of,
      own: slicesOf(points),
    })),
  );
  const slices = lines.flatMap(({ own }) => own);
  const lastsMs = Math.max(0, ...slices.map(({ atMs }) => atMs)) + SLICE_MS / 2;
  const low = Math.min(0, ...slices.map(({ p50 }) => Math.floor(Math.log10(Math.max(p50, 0.1)))));
  const high = Math.max(1, ...slices.map(({ p99 }) => Math.ceil(Math.log10(Math.max(p99, 1)))));
  const x = (ms: number): string => (LEFT + (ms / lastsMs) * (WIDTH - LEFT - RIGHT)).toFixed(1);
  const y = (ms: number): string =>
    (BASE - ((Math.log10(Math.max(ms, 10 ** low)) - low) / (high - low)) * PLOT).toFixed(1);
  const kinds = [...new Set(marks.map(({ kind }) => kind))];
  const colourOf = (kind: string): string => MARKS[kinds.indexOf(kind) % MARKS.length] ?? '';
  const legend = [...lines, ...kinds.map((kind) => ({ label: kind, colour: colourOf(kind) }))];
  const decades = Array.from({ length: high - low + 1 }, (_, i) => 10 ** (low + i));
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${BASE + 66}" font-family="sans-serif" font-size="12" fill="#333">`,
    `<rect width="${WIDTH}" height="${BASE + 66}" fill="#fff"/>`,
    `<text x="16" y="24" font-size="15">${escaped(title)}</text>`,
    ...legend.map(
      ({ label, colour }, i) =>
        `<text x="${LEFT + i * 130}" y="48" fill="${colour}">${escaped(label)}</text>`,
    ),
    ...marks.map(
      ({ atMs, kind }) =>
        `<line x1="${x(atMs)}" y1="${TOP - 10}" x2="${x(atMs)}" y2="${BASE}" stroke="${colourOf(kind)}" stroke-opacity="0.5"/>`,
    ),
    ...decades.map(
      (ms) =>
        `<line x1="${LEFT}" y1="${y(ms)}" x2="${WIDTH - RIGHT}" y2="${y(ms)}" stroke="#ddd"/>` +
        `<text x="${LEFT - 6}" y="${Number(y(ms)) + 4}" text-anchor="end">${ms} ms</text>`,
    ),
    ...lines.map(({ colour, of, own }) => {
      const line = own.map((slice) => `${x(slice.atMs)},${y(slice[of])}`).join(' ');
      return `<polyline points="${line}" fill="none" stroke="${colour}" stroke-width="1.5"/>`;
    }),
    ...[0, 0.25, 0.5, 0.75, 1].map(
      (share) =>
        `<text x="${x(share * lastsMs)}" y="${BASE + 18}" text-anchor="middle">${Math.round((share * lastsMs) / 1_000)} s</text>`,
    ),
    `<text x="16" y="${BASE + 48}" fill="#777">${escaped(footnote)}</text>`,
    '</svg>\n',
  ].join('\n');
}

/** `atMs` is the middle of the slice. */
function slicesOf(points: readonly Point[]): { atMs: number; p50: number; p99: number }[] {
  const slices = new Map<number, number[]>();
  for (const { atMs, valueMs } of points) {
    const slice = Math.floor(atMs / SLICE_MS);
    const values = slices.get(slice);
    if (values === undefined) slices.set(slice, [valueMs]);
    else values.push(valueMs);
  }
  return [...slices]
    .sort(([a], [b]) => a - b)
    .map(([slice, values]) => ({ atMs: (slice + 0.5) * SLICE_MS, ...distribution(values) }));
}
