/** Time series. Lists draw hundreds of small ones, as plain SVG; uPlot draws the large ones. */
import type { VNode } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import uPlot from 'uplot';
import { clock } from '../lib/format.ts';
import { useStore } from '../lib/store.ts';
import { theme } from '../lib/theme.ts';
import type { Tone } from './layout.tsx';

const HEIGHT = 170;

export function Sparkline({ values, tone }: { values: readonly number[]; tone: Tone }): VNode {
  const most = Math.max(0, ...values);
  const points = values.map((value, at) => `${(at * 100) / (values.length - 1)},${23 - (21 * value) / most}`);
  const line = most > 0 && values.length > 1 ? points.join(' ') : '0,23 100,23';
  return (
    <svg
      class={`sparkline ${most > 0 ? tone : 'flat'}`}
      viewBox="0 0 100 24"
      preserveAspectRatio="none"
      aria-hidden="true"
    >
      <polygon points={`0,24 ${line} 100,24`} />
      <polyline points={line} />
    </svg>
  );
}

interface ChartProps {
  readonly label: string;
  readonly timesMs: readonly number[];
  /** Null: no value at that time. */
  readonly series: readonly { label: string; tone: Tone; values: readonly (number | null)[] }[];
  readonly format: (value: number) => string;
}

export function Chart(props: ChartProps): VNode {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | undefined>(undefined);
  const data: uPlot.AlignedData = [[...props.timesMs], ...props.series.map(({ values }) => [...values])];
  useEffect(() => {
    const element = box.current;
    if (element === null) return undefined;
    const chart = (plot.current = new uPlot(optionsOf(props, element), data, element));
    const observer = new ResizeObserver(() => chart.setSize({ width: element.clientWidth, height: HEIGHT }));
    observer.observe(element);
    return () => {
      observer.disconnect();
      chart.destroy();
    };
  }, [useStore(theme)]);
  useEffect(() => plot.current?.setData(data));
  return <div class="chart" ref={box} role="img" aria-label={props.label} />;
}

function optionsOf({ series, format }: ChartProps, element: HTMLElement): uPlot.Options {
  const style = getComputedStyle(element);
  const color = (name: string): string => style.getPropertyValue(`--${name}`).trim();
  const axis = { stroke: color('muted'), font: `11px ${style.fontFamily}`, ticks: { show: false } };
  return {
    ms: 1,
    width: element.clientWidth,
    height: HEIGHT,
    padding: [10, 24, 0, 0],
    cursor: { y: false, drag: { x: false }, sync: { key: 'charts' } },
    scales: { y: { range: (_plot, _least, most) => [0, most > 0 ? most * 1.15 : 1] } },
    axes: [
      { ...axis, size: 26, grid: { show: false }, space: 80, values: (_plot, ticks) => ticks.map(clock) },
      {
        ...axis,
        size: 58,
        space: 36,
        grid: { stroke: color('line'), width: 1 },
        values: (_plot, ticks) => ticks.map(format),
      },
    ],
    series: [
      { label: 'Time', value: (_plot, at: number | null) => (at === null ? '' : clock(at)) },
      ...series.map(({ label, tone }): uPlot.Series => ({
        label,
        stroke: color(tone),
        fill: `${color(tone)}18`,
        width: 1.75,
        // A value between two gaps has no line.
        points: {
          show: false,
          size: 5,
          fill: color(tone),
          filter: (plot, at) => lonePoints(plot.data[at] ?? []),
        },
        value: (_plot, value: number | null) => (value === null ? '' : format(value)),
      })),
    ],
  };
}

function lonePoints(values: ArrayLike<number | null | undefined>): number[] {
  const has = (at: number): boolean => typeof values[at] === 'number';
  return Array.from(values, (_value, at) => at).filter((at) => has(at) && !has(at - 1) && !has(at + 1));
}
