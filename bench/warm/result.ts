/** What is reported of warm invocations, and how rounds become one figure. */
import { median } from '../lib/figures.ts';
import type { Load } from './load.ts';

export interface WarmRow extends Load {
  readonly target: string;
  readonly rps: number;
  readonly p50Us: number;
  readonly p99Us: number;
  /** Of the proxy alone; 0: there is none. */
  readonly cpuUsPerReq: number;
  /** Of the proxy, after the round; 0: there is none. */
  readonly rssMiB: number;
  readonly failed: number;
}

/** The body that counts as small. */
export const SMALL_BYTES = 100;
export const LOADS: readonly Load[] = [
  { connections: 1, bodyBytes: SMALL_BYTES },
  { connections: 32, bodyBytes: SMALL_BYTES },
  { connections: 256, bodyBytes: SMALL_BYTES },
  { connections: 32, bodyBytes: 2 ** 16 },
  { connections: 32, bodyBytes: 2 ** 20 },
];

export interface WarmResult {
  /** CPU per request with 32 connections and a small body. */
  readonly cpuRatioToNginx: number;
  /** p99 with 256 connections and a small body. */
  readonly p99RatioToNginx: number;
  readonly ok: boolean;
  readonly rows: readonly WarmRow[];
}

export const isOf = (load: Load, { connections, bodyBytes }: Load): boolean =>
  load.connections === connections && load.bodyBytes === bodyBytes;

export function medianRows(rounds: readonly (readonly WarmRow[])[]): WarmRow[] {
  return (rounds[0] ?? []).map((first) => {
    const same = rounds.flatMap((round) =>
      round.filter((row) => row.target === first.target && isOf(row, first)),
    );
    const of = (figure: (row: WarmRow) => number): number => median(same.map(figure));
    return {
      ...first,
      rps: of(({ rps }) => rps),
      p50Us: of(({ p50Us }) => p50Us),
      p99Us: of(({ p99Us }) => p99Us),
      cpuUsPerReq: of(({ cpuUsPerReq }) => cpuUsPerReq),
      rssMiB: of(({ rssMiB }) => rssMiB),
      failed: same.reduce((sum, { failed }) => sum + failed, 0),
    };
  });
}

export function overRounds(rounds: readonly (readonly WarmRow[])[]): WarmResult {
  const rows = medianRows(rounds);
  const ratio = (connections: number, figure: (row: WarmRow) => number): number => {
    const of = (target: string): number => {
      const row = rows.find(
        (one) => one.target === target && isOf(one, { connections, bodyBytes: SMALL_BYTES }),
      );
      return row === undefined ? Number.NaN : figure(row);
    };
    return Math.round((of('baton') / of('nginx')) * 100) / 100;
  };
  const cpuRatioToNginx = ratio(32, ({ cpuUsPerReq }) => cpuUsPerReq);
  const p99RatioToNginx = ratio(256, ({ p99Us }) => p99Us);
  const ok = rows.every(({ failed }) => failed === 0);
  return { cpuRatioToNginx, p99RatioToNginx, ok, rows };
}
