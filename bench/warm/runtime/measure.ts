/**
 * `bench -- warm --only runtime`: the CPU and memory of a handler beside Hono's Node server, and the CPU of
 * its start beside plain Node's. The processes take turns, and a ratio is the median of the turns' ratios.
 */
import { BatonError } from '../../../src/lib/errors.ts';
import { median, round } from '../../lib/figures.ts';
import type { Bench } from '../../lib/program.ts';
import { table } from '../../lib/table.ts';
import { LoadGenerator } from '../load.ts';
import {
  compileRuntime,
  startHono,
  startPlainNode,
  startRuntime,
  type Handler,
  type Server,
} from './servers.ts';

const LOAD = { connections: 32, bodyBytes: 0 } as const;
const ORDER = JSON.stringify({ customer: 'ada', items: [{ sku: 'a-1', count: 2 }], note: 'by Friday' });
/** A start is short, so it gets more turns than a load. */
const STARTS_PER_ROUND = 3;

export interface RuntimeRow {
  readonly target: string;
  readonly value: number;
  /** Of Hono's Node server, or of plain Node for a start. */
  readonly baseline: number;
  readonly ratio: number;
}

interface Options {
  readonly rounds: number;
  readonly seconds: number;
  readonly warmUp: number;
}

export async function measureRuntime(bench: Bench, options: Options): Promise<RuntimeRow[]> {
  await compileRuntime(bench);
  return [
    ...(await measureRequests(bench, 'text', options)),
    ...(await measureRequests(bench, 'json', options)),
    ...(await measureStarts(bench, options.rounds * STARTS_PER_ROUND)),
  ];
}

function rowOf(target: string, own: readonly number[], base: readonly number[]): RuntimeRow {
  const ratio = median(own.map((value, turn) => value / (base[turn] ?? 0)));
  return { target, value: round(median(own)), baseline: round(median(base)), ratio };
}

async function measureRequests(bench: Bench, handler: Handler, options: Options): Promise<RuntimeRow[]> {
  const name = handler === 'text' ? 'GET of a text' : 'POST of JSON';
  bench.say(name);
  const generator = new LoadGenerator(bench.directory, 'handler.test');
  const load = handler === 'json' ? { json: ORDER, ...LOAD } : LOAD;
  const turnOf = async (server: Server, seconds: number): Promise<{ cpuUs: number; miB: number }> => {
    const beforeUs = server.cpuUs();
    const { requests, failed } = await generator.run(server.address, load, seconds);
    if (failed > 0) throw new BatonError('unavailable', `${name}: ${failed} of ${requests} requests failed`);
    return { cpuUs: (server.cpuUs() - beforeUs) / requests, miB: server.anonymousMiB() };
  };
  const servers = [await startRuntime(bench, handler), await startHono(bench, handler)] as const;
  if (options.warmUp > 0) for (const server of servers) await turnOf(server, options.warmUp);
  const own: Awaited<ReturnType<typeof turnOf>>[] = [];
  const hono: typeof own = [];
  while (own.length < options.rounds) {
    own.push(await turnOf(servers[0], options.seconds));
    hono.push(await turnOf(servers[1], options.seconds));
  }
  for (const server of servers) await server.stop();
  const figures = (key: 'cpuUs' | 'miB'): [number[], number[]] => [
    own.map((turn) => turn[key]),
    hono.map((turn) => turn[key]),
  ];
  return [
    rowOf(`${name}: CPU, µs/req`, ...figures('cpuUs')),
    rowOf(`${name}: memory, MiB`, ...figures('miB')),
  ];
}

/** From the launch to the end of the first response. */
async function startCpuMs(starting: Promise<Server>): Promise<number> {
  const server = await starting;
  const text = await (await fetch(`http://${server.address}/`)).text();
  const usedUs = server.cpuUs();
  await server.stop();
  if (text !== 'hello') throw new BatonError('unavailable', `the first response is ${JSON.stringify(text)}`);
  return usedUs / 1_000;
}

async function measureStarts(bench: Bench, turns: number): Promise<RuntimeRow[]> {
  bench.say('starts');
  const kinds = [
    { target: 'start: CPU, ms', options: {} },
    { target: 'start of a stem cell, with its warm-up', options: { isStemCell: true } },
    { target: 'start with Node’s own classes', options: { env: { BATON_WEB_CLASSES: 'node' } } },
  ].map((kind) => ({ usedMs: [] as number[], ...kind }));
  const plainMs: number[] = [];
  while (plainMs.length < turns) {
    plainMs.push(await startCpuMs(startPlainNode(bench)));
    for (const { usedMs, options } of kinds)
      usedMs.push(await startCpuMs(startRuntime(bench, 'text', options)));
  }
  return kinds.map(({ target, usedMs }) => rowOf(target, usedMs, plainMs));
}

export function runtimeTable(rows: readonly RuntimeRow[]): string {
  return table([
    ['the runtime of handlers', 'baton', 'Hono, or plain Node', 'ratio'],
    ...rows.map(({ target, value, baseline, ratio }) => [target, `${value}`, `${baseline}`, `${ratio}`]),
  ]);
}
