import type { VNode } from 'preact';
import { duration } from '../lib/format.ts';
import type { Tone } from './layout.tsx';

export interface Span {
  readonly label: string;
  readonly startMs: number;
  readonly durationMs: number;
  readonly tone: Tone;
  readonly note?: string | undefined;
}

/** Spans on a common time axis, one in each row. */
export function Waterfall({ label, spans }: { label: string; spans: readonly Span[] }): VNode {
  const firstMs = Math.min(...spans.map(({ startMs }) => startMs));
  const totalMs = Math.max(...spans.map(({ startMs, durationMs }) => startMs + durationMs)) - firstMs || 1;
  const share = (ms: number): string => `${(100 * ms) / totalMs}%`;
  return (
    <ol class="waterfall" aria-label={label}>
      {spans.map((span, at) => (
        <li key={at} class={span.tone}>
          <span>{span.label}</span>
          <span class="track">
            <i style={{ left: share(span.startMs - firstMs), width: share(span.durationMs) }} />
          </span>
          <span class="number">{duration(span.durationMs)}</span>
          {span.note && <small>{span.note}</small>}
        </li>
      ))}
    </ol>
  );
}
