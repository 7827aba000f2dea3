/**
 * Wall clocks that are wrong, and jump. libfaketime shows a process a shifted time and reads the offset from
 * a file each second. Monotonic clocks are right: decisions may depend on them alone.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { request } from 'undici';
import type { Wrap } from '../../cluster/testbed/testbed.ts';
import type { Prng } from '../../src/lib/prng.ts';
import { drawn } from '../draw.ts';
import type { Play } from '../play.ts';
import type { Stage } from '../stage.ts';
import { ProcessLog } from '../histories/process-log.ts';

const HOUR_S = 3_600;
const MOST_HOURS = 24;
/** libfaketime reads its file again after a second. */
const SKEWED_MS = { least: 1_500, spread: 1_500 } as const;
const SEEN_TIMEOUT_MS = 20_000;
/** Tolerance of the measured offset: a log line may be this old. */
const SLACK_MS = 60_000;
const ANSWER_MS = 500;
const ORDER_TIMEOUT_MS = 2_000;

/**
 * Restarts a process with its clock hours wrong, lets the clock jump to the opposite error, and restarts it
 * with the right time.
 */
export async function skewClock(play: Play, id: string, preload: string, random: Prng): Promise<void> {
  const { stage } = play;
  const file = join(stage.directory, `${id}.clock`);
  const seconds = HOUR_S + random.below(MOST_HOURS * HOUR_S);
  const offsets = random.below(2) === 0 ? [seconds, -seconds] : [-seconds, seconds];
  await play.fault('clock-skew', id, async () => {
    const log = new ProcessLog(stage.logPath(id));
    await stage.stop(id);
    log.read();
    for (const [jump, offset] of offsets.entries()) {
      writeFileSync(file, `${offset < 0 ? '' : '+'}${offset}\n`);
      if (jump === 0) await stage.start(id, through(preload, file));
      await stage.pause(drawn(random, SKEWED_MS));
      await stage.until(`${id} with its clock ${offset} s off`, SEEN_TIMEOUT_MS, async () => {
        const walls = await wallsOf(stage, id, log);
        return walls.some((wallMs) => Math.abs(wallMs - Date.now() - offset * 1_000) < SLACK_MS);
      });
    }
    await stage.stop(id);
    const told = offsets.join(' s, then ');
    return `its clock was observed ${told} s off; restarted with the correct clock as pid ${await stage.start(id)}`;
  });
  await stage.untilServing();
}

/** The process' time: from its HTTP answers, or for a worker, which has none, from its log. */
async function wallsOf(stage: Stage, id: string, log: ProcessLog): Promise<number[]> {
  const url = stage.httpOf(id);
  if (url === undefined) {
    // A command that changes nothing: the log shows when it was carried out.
    await stage.api.call('setCordon', { worker: id, on: false }, ORDER_TIMEOUT_MS).catch(() => undefined);
    return log.read().map(({ atWallMs }) => atWallMs);
  }
  try {
    const { headers, body } = await request(url, { headersTimeout: ANSWER_MS, dispatcher: stage.dispatcher });
    await body.dump();
    return [Date.parse(String(headers['date']))];
  } catch {
    return [];
  }
}

const through =
  (preload: string, file: string): Wrap =>
  ({ file: program, args }) => ({
    file: 'env',
    args: [
      `LD_PRELOAD=${preload}`,
      `FAKETIME_TIMESTAMP_FILE=${file}`,
      'FAKETIME_CACHE_DURATION=1',
      'FAKETIME_DONT_FAKE_MONOTONIC=1',
      program,
      ...args,
    ],
  });
