/** One load of wrk: connections that each send the next request when the answer is there. */
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { BatonError, explain } from '../../src/lib/errors.ts';

const run = promisify(execFile);
/** Beyond the duration: wrk waits for its connections. */
const SPARE_MS = 20_000;

/** wrk's own report rounds latencies: this one does not. Times are microseconds. */
const REPORT = `done = function(summary, latency, requests)
  local e = summary.errors
  io.write(string.format('\\n{"requests":%d,"durationUs":%d,"p50Us":%d,"p99Us":%d,"failed":%d}\\n',
    summary.requests, summary.duration, latency:percentile(50), latency:percentile(99),
    e.connect + e.read + e.write + e.status + e.timeout))
end
`;

/** The argument after `--` is a body of JSON. */
const POST = `init = function(args)
  if args[1] then
    wrk.method, wrk.body = 'POST', args[1]
    wrk.headers['Content-Type'] = 'application/json'
  end
end
`;

export interface Load {
  readonly connections: number;
  readonly bodyBytes: number;
  /** Without its first slash. Default: the number of `bodyBytes`. */
  readonly path?: string;
  /** Each request is a POST of this body. */
  readonly json?: string;
  readonly scheme?: 'https';
}

export interface LoadResult {
  readonly requests: number;
  readonly durationUs: number;
  readonly p50Us: number;
  readonly p99Us: number;
  /** Connections that broke, answers that are not 2xx or 3xx, and requests without an answer. */
  readonly failed: number;
}

export class LoadGenerator {
  readonly #script: string;
  readonly #headers: readonly string[];

  /** All requests have this Host header and this bearer token. */
  constructor(directory: string, host: string, token?: string) {
    this.#script = join(directory, 'report.lua');
    this.#headers = [
      '-H',
      `Host: ${host}`,
      ...(token === undefined ? [] : ['-H', `Authorization: Bearer ${token}`]),
    ];
    writeFileSync(this.#script, POST + REPORT);
  }

  /** @throws BatonError `unavailable` when wrk fails */
  async run(
    address: string,
    { connections, bodyBytes, path, json, scheme }: Load,
    seconds: number,
  ): Promise<LoadResult> {
    const url = `${scheme ?? 'http'}://${address}/${path ?? bodyBytes}`;
    const flags = ['-t', '1', '-c', `${connections}`, '-d', `${seconds}s`, '-s', this.#script];
    const body = json === undefined ? [] : ['--', json];
    try {
      const { stdout } = await run('wrk', [...flags, ...this.#headers, url, ...body], {
        timeout: seconds * 1_000 + SPARE_MS,
      });
      return JSON.parse(stdout.trim().split('\n').at(-1) ?? '') as LoadResult;
    } catch (error) {
      throw new BatonError('unavailable', `wrk: ${explain(error)}`, { cause: error });
    }
  }
}
