/**
 * A data plane that has run out of descriptors: it cannot accept or open connections, while open ones still
 * work, its bus connection included.
 */
import { execFileSync } from 'node:child_process';
import { connect, type Socket } from 'node:net';
import type { Prng } from '../../src/lib/prng.ts';
import { drawn } from '../draw.ts';
import type { Play } from '../play.ts';
import { firstFreeDescriptor } from '../proc.ts';

const SCARCE_MS = { least: 1_000, spread: 1_500 } as const;
const CALLERS = 32;
const BACK_TIMEOUT_MS = 10_000;
const ANSWER_MS = 500;

/** Sets the soft limit to the first free descriptor, and lets callers connect. */
export async function exhaustDescriptors(play: Play, random: Prng): Promise<void> {
  const { stage } = play;
  const dataPlane = stage.dataPlanes[random.below(stage.dataPlanes.length)];
  if (dataPlane === undefined) throw new RangeError('no data plane');
  const { id, url } = dataPlane;
  const path = `/function/${play.warmFunctions[0]}`;
  await play.fault('fd-exhaustion', id, async () => {
    const pid = stage.pid(id) ?? 0;
    const usual = softLimit(pid);
    const limit = firstFreeDescriptor(pid);
    const callers: Socket[] = [];
    try {
      setSoftLimit(pid, limit);
      for (let i = 0; i < CALLERS; i++) callers.push(caller(url));
      const answered = await stage.until('a caller that gets no response', BACK_TIMEOUT_MS, async () => {
        const isAnswered = await answers(url, path);
        return isAnswered ? false : 'none';
      });
      const before = play.ledger.servedVia(id);
      await stage.pause(drawn(random, SCARCE_MS));
      const served = play.ledger.servedVia(id) - before;
      if (served === 0) throw new Error(`${id} served no requests on its existing connections`);
      if (stage.pid(id) !== pid) throw new Error(`pid ${pid} exited: ${stage.logEnd(id)}`);
      setSoftLimit(pid, usual);
      for (const socket of callers) socket.destroy();
      await stage.until(`${id} serves new callers again`, BACK_TIMEOUT_MS, () => answers(url, path));
      return `pid ${pid} with ${limit} of ${usual} descriptors: new callers served: ${answered}, ${served} requests on existing connections; all callers served afterwards`;
    } finally {
      for (const socket of callers) socket.destroy();
      if (stage.pid(id) === pid) setSoftLimit(pid, usual);
    }
  });
}

/** Connects, sends nothing, and ignores errors. */
function caller(url: string): Socket {
  const { hostname, port } = new URL(url);
  return connect(Number(port), hostname).on('error', () => undefined);
}

/** Over a connection of its own. */
function answers(url: string, path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = caller(url);
    const end = (isAnswered: boolean): void => {
      socket.destroy();
      resolve(isAnswered);
    };
    socket.setTimeout(ANSWER_MS, () => end(false));
    socket.on('data', () => end(true));
    socket.on('close', () => end(false));
    socket.write(`GET ${path} HTTP/1.1\r\nhost: ${new URL(url).host}\r\nconnection: close\r\n\r\n`);
  });
}

function softLimit(pid: number): number {
  const text = execFileSync('prlimit', ['--pid', String(pid), '--nofile', '--noheadings', '--output=SOFT']);
  return Number(text.toString().trim());
}

/** Descriptors above the limit stay open. */
function setSoftLimit(pid: number, limit: number): void {
  execFileSync('prlimit', ['--pid', String(pid), `--nofile=${limit}:`]);
}
