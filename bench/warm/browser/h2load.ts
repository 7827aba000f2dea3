/** Loads of h2load, over TLS. */
import { readFileSync, rmSync } from 'node:fs';
import { execute } from '../../../cluster/testbed/hosts/shell.ts';
import { hostOf } from '../../../cluster/testbed/site-certificates.ts';
import { BatonError } from '../../../src/lib/errors.ts';

export const DOMAIN: string = hostOf(0);
const SPARE_MS = 20_000;

export interface Front {
  /** `host:port` */
  readonly address: string;
  /** Runs a command on its host. */
  readonly prefix: readonly string[];
}

export interface Visits {
  readonly path: string;
  readonly connections: number;
  readonly flags?: readonly string[];
  /** Each connection sends one request, however long that takes. */
  readonly isOnce?: boolean;
}

export interface Served {
  readonly requests: number;
  readonly rps: number;
  /** Of one response, as it was sent. */
  readonly bodyBytes: number;
  readonly failed: number;
}

export async function visit(front: Front, visits: Visits, seconds: number): Promise<Served> {
  const { path, connections, flags = [], isOnce = false } = visits;
  const load = [`-c${connections}`, isOnce ? `-n${connections}` : `-D${seconds}`, ...flags];
  const report = await execute(
    [...front.prefix, 'h2load', '--connect-to', front.address, ...load, `https://${DOMAIN}${path}`],
    'h2load',
    AbortSignal.timeout(seconds * 1_000 + SPARE_MS),
  );
  const figure = (pattern: RegExp): number => {
    const [, text] = pattern.exec(report) ?? [];
    if (text === undefined)
      throw new BatonError('unavailable', `the report of h2load lacks ${pattern.source}`);
    return Number(text);
  };
  const requests = figure(/(\d+) succeeded/);
  if (requests === 0) throw new BatonError('unavailable', `no request to ${front.address}${path} succeeded`);
  return {
    requests,
    rps: figure(/([\d.]+) req\/s/),
    bodyBytes: Math.round(figure(/\((\d+)\) data/) / requests),
    failed: figure(/(\d+) failed/) + figure(/(\d+) 3xx/),
  };
}

/**
 * Sends up to 400 small requests a second.
 * @param log a file for h2load, whose third column is a duration in microseconds
 */
export async function timeSmallRequests(
  front: Front,
  log: string,
  seconds: number,
): Promise<{ readonly latenciesMs: number[]; readonly failed: number }> {
  rmSync(log, { force: true });
  const flags = ['--rps=50', `--log-file=${log}`];
  const { failed } = await visit(front, { path: '/small', connections: 8, flags }, seconds);
  const lines = readFileSync(log, 'utf8').trim().split('\n');
  return { latenciesMs: lines.map((line) => Number(line.split('\t')[2]) / 1_000), failed };
}
