/** The result for people: a table for the terminal, a picture for the page. */
import { barsSvg, type Panel } from '../lib/bars.ts';
import type { Machine } from '../lib/machine.ts';
import { table } from '../lib/table.ts';
import type { Load } from './load.ts';
import { isOf, LOADS, type WarmResult, type WarmRow } from './result.ts';

const BLUE = '#4477aa';
const GREY = '#999999';
const WIDE = { connections: 256, bodyBytes: LOADS[0]?.bodyBytes ?? 0 };

function sizeOf(bytes: number): string {
  if (bytes >= 2 ** 20) return `${bytes / 2 ** 20} MiB`;
  return bytes >= 2 ** 10 ? `${bytes / 2 ** 10} KiB` : `${bytes} bytes`;
}

const describe = ({ connections, bodyBytes }: Load): string =>
  `${connections} connection${connections === 1 ? '' : 's'}, ${sizeOf(bodyBytes)}`;

export function warmTable({ rows, cpuRatioToNginx, p99RatioToNginx }: WarmResult, machine: Machine): string {
  const parts = LOADS.map((load) => {
    const figure = (value: number): string => (value === 0 ? '' : value.toLocaleString('en'));
    const lines = rows
      .filter((row) => isOf(row, load))
      .map((row) => [
        row.target,
        ...[row.rps, row.p50Us, row.p99Us, row.cpuUsPerReq, row.rssMiB].map(figure),
        `${row.failed}`,
      ]);
    return table([
      [describe(load), 'req/s', 'p50, µs', 'p99, µs', 'CPU, µs/req', 'RSS, MiB', 'failed'],
      ...lines,
    ]);
  });
  parts.push(
    table([
      ['compared with nginx', 'ratio'],
      ['CPU per request, 32 connections', `${cpuRatioToNginx}`],
      ['p99, 256 connections', `${p99RatioToNginx}`],
    ]),
    `  ${machine.cores} cores ${machine.cpu}, Linux ${machine.kernel}, Node ${machine.node}; everything on one machine\n`,
  );
  return parts.join('\n');
}

export function warmSvg({ rows }: WarmResult, machine: Machine): string {
  const panel = (title: string, load: Load, of: (row: WarmRow) => number, unit: string): Panel => ({
    title: `${title} (${describe(load)})`,
    bars: rows
      .filter((row) => isOf(row, load) && of(row) > 0)
      .map((row) => ({
        label: row.target,
        value: of(row),
        text: `${of(row).toLocaleString('en')} ${unit}`,
        colour: row.target.startsWith('baton') ? BLUE : GREY,
      })),
  });
  return barsSvg(
    'Warm invocations, compared with other proxies in front of the same upstream',
    [
      ...LOADS.map((load) => panel('CPU per request', load, ({ cpuUsPerReq }) => cpuUsPerReq, 'µs')),
      panel('latency, 99th percentile', WIDE, ({ p99Us }) => p99Us, 'µs'),
      panel('latency, median', WIDE, ({ p50Us }) => p50Us, 'µs'),
    ],
    `${machine.cores} cores ${machine.cpu}, Node ${machine.node}; everything on one machine`,
  );
}
