/** Free ports below the system's ephemeral range, so that a restarted process finds its port free. */
import { randomInt } from 'node:crypto';
import { BatonError } from '../lib/errors.ts';
import { isPortFree } from '../os/ports.ts';

const DEFAULT_RANGE = '10000-19999';
/** For the first data plane of a new cluster. */
export const USUAL_PORT = 8_080;
const MAX_TRIES = 2_000;

/** The ports that local clusters use. @throws BatonError `invalid-argument` for a wrong `BATON_PORT_RANGE` */
export function portRange(): { readonly from: number; readonly to: number } {
  const text = process.env['BATON_PORT_RANGE'] || DEFAULT_RANGE;
  const [from = 0, to = 0] = /^(\d+)-(\d+)$/.exec(text)?.slice(1).map(Number) ?? [];
  if (from >= 1 && from <= to && to <= 65_535) return { from, to };
  throw new BatonError(
    'invalid-argument',
    `BATON_PORT_RANGE: ${JSON.stringify(text)} is not a range of ports`,
    {
      hint: `use FROM-TO, such as ${DEFAULT_RANGE}`,
    },
  );
}

/**
 * Not if `BATON_PORT_RANGE` confines the cluster, nor if another program would get the requests for
 * localhost:8080.
 */
export async function canTakeUsualPort(host: string): Promise<boolean> {
  if (process.env['BATON_PORT_RANGE'] || !(await isPortFree(host, USUAL_PORT))) return false;
  return isPortFree('0.0.0.0', USUAL_PORT);
}

/** @param taken ports that are reserved, also before a process listens */
export async function freePorts(
  host: string,
  count: number,
  taken: ReadonlySet<number> = new Set(),
): Promise<number[]> {
  const { from, to } = portRange();
  const ports = new Set<number>();
  for (let tries = 0; tries < MAX_TRIES && ports.size < count; tries++) {
    const port = randomInt(from, to + 1);
    if (!taken.has(port) && !ports.has(port) && (await isPortFree(host, port))) ports.add(port);
  }
  if (ports.size < count)
    throw new BatonError('io', `fewer than ${count} ports are free between ${from} and ${to}`, {
      hint: 'set BATON_PORT_RANGE to another range',
    });
  return [...ports];
}
