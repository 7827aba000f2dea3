/**
 * `baton run f -- cat` returns a gibibyte unchanged across a leader kill, with bounded memory in every
 * process and no further election. Before that, `baton run f -- true` is timed against `baton invoke` of a
 * cold program.
 *
 *   start   the median is at most 300 ms above that of `baton invoke`; the two take turns
 *   output  the output equals the input, which is 128 MiB in a campaign
 *   memory  no process grows by more than 192 MiB, the command line included. This replaces the check of
 *           memory in `res`
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { batonProgram } from '../../src/hosting/package-root.ts';
import { documentFromWire } from '../../src/api/client/client.ts';
import { assert } from '../../src/lib/assert.ts';
import type { Prng } from '../../src/lib/prng.ts';
import { killLeader } from '../faults/outages.ts';
import { judge } from '../judgement.ts';
import { Play } from '../play.ts';
import { memoryOf } from '../proc.ts';
import type { Scenario } from '../scenario.ts';
import type { Stage } from '../stage.ts';
import { verdict, type Verdict } from '../verifiers/verdict.ts';
import { AttachedCat } from '../workloads/attached-run.ts';
import { MIB } from '../../src/lib/quantities.ts';

const USUAL = { mebibytes: 1_024, turns: 9 };
const SHORT = { mebibytes: 128, turns: 3 };
/** Buffers, and garbage that is not collected yet. */
const GROWTH_MIB = 192;
const LOOK_MS = 100;
const MARGIN_MS = 300;
const STREAM_TIMEOUT_MS = 600_000;
const SERVER = "require('node:http').createServer((_, response) => response.end()).listen(process.env.PORT);";

export const runs: Scenario = {
  name: 'runs',
  about: 'a gibibyte through an attached command, across a leader kill',
  plan: { dataPlanes: 1, workers: 1 },

  async play(world) {
    const { mebibytes, turns } = world.options.isShort === true ? SHORT : USUAL;
    const play = await Play.open(world, { functions: 1, sandboxes: 1, ratePerSecond: 20 });
    const verdicts: Record<string, Verdict> = {};
    await play.act(async () => {
      play.say('timing the start of a command');
      verdicts['start'] = await timeStarts(play.stage, turns);
      Object.assign(verdicts, await stream(play, world.random.fork('kill'), mebibytes));
    });
    return judge(play, {
      faults: 1,
      leaderChanges: 1,
      mostLeaderChanges: 1,
      verdicts: () => verdicts,
      // `memory` judges it. An idle process has no reason to collect its garbage.
      unbounded: () => ['rssMiB'],
    });
  },
};

/** In turns, so that both meet the same load. Each call goes to a function that has never had a sandbox. */
async function timeStarts(stage: Stage, turns: number): Promise<Verdict> {
  const directory = join(stage.directory, 'program');
  mkdirSync(directory);
  writeFileSync(join(directory, 'server.cjs'), SERVER);
  const time = async (command: string, name: string, ...rest: string[]): Promise<number> => {
    const beganMs = performance.now();
    const argv = ['--no-warnings', batonProgram(), command, name, '--dir', stage.directory, ...rest];
    const running = promisify(execFile)(process.execPath, argv, { signal: stage.signal });
    running.child.stdin?.end();
    await running;
    return performance.now() - beganMs;
  };
  await time('deploy', directory, '--name', 'program', '--', 'node', 'server.cjs');
  const { spec } = await stage.api.call('getFunction', { name: 'program' });
  assert(spec !== undefined, 'a function has a specification');
  const invokes: number[] = [];
  const commands: number[] = [];
  for (let turn = 1; turn <= turns; turn++) {
    const name = `program-${turn}`;
    await stage.api.putFunction({ ...documentFromWire(spec), name }, { ifGeneration: 0, trial: false });
    commands.push(await time('run', name, '--', 'true'));
    invokes.push(await time('invoke', name, '--url', stage.dataPlaneInTurn(turn).url));
    await stage.api.deleteFunction(name);
  }
  await stage.api.deleteFunction('program');
  const [runMs, invokeMs] = [medianOf(commands), medianOf(invokes)];
  const told = `run ${runMs} ms, cold invoke ${invokeMs} ms (medians of ${turns})`;
  return verdict(runMs > invokeMs + MARGIN_MS ? [told] : [], told);
}

const medianOf = (times: readonly number[]): number =>
  Math.round(times.toSorted((a, b) => a - b)[times.length >> 1] ?? 0);

async function stream(play: Play, random: Prng, mebibytes: number): Promise<Record<string, Verdict>> {
  const { stage, warmFunctions } = play;
  const beganMs = performance.now();
  const cat = new AttachedCat(stage, warmFunctions[0] ?? '', mebibytes * MIB);
  const memory = new Map<string, { readonly firstMiB: number; readonly peakMiB: number }>();
  const look = (): void => {
    // The client is measured from its first output on, when it has loaded.
    const client = cat.receivedBytes > 0 ? cat.pid : undefined;
    const pids = stage.members.map(({ id }) => [id, stage.pid(id)] as const);
    for (const [id, pid] of [...pids, ['client', client] as const]) {
      const nowMiB = pid === undefined ? 0 : memoryOf(pid);
      const { firstMiB = nowMiB, peakMiB = 0 } = memory.get(id) ?? {};
      if (nowMiB > peakMiB) memory.set(id, { firstMiB, peakMiB: nowMiB });
    }
    play.note(`${Math.floor(cat.receivedBytes / MIB)} of ${mebibytes} MiB`);
  };
  look();
  const timer = setInterval(look, LOOK_MS);
  const untilShare = (share: number): Promise<unknown> =>
    stage.until(
      'the output',
      STREAM_TIMEOUT_MS,
      () => cat.isOver || cat.receivedBytes > share * mebibytes * MIB,
    );
  try {
    await untilShare(0.2 + 0.4 * random.float());
    if (!cat.isOver) await killLeader(play, random);
    await untilShare(Number.POSITIVE_INFINITY);
  } finally {
    clearInterval(timer);
  }
  const seconds = (performance.now() - beganMs) / 1_000;
  const peaks = Array.from(memory, ([id, { firstMiB, peakMiB }]) => ({
    text: `${id} ${firstMiB} to ${peakMiB} MiB`,
    isBounded: peakMiB - firstMiB <= GROWTH_MIB,
  }));
  return {
    output: verdict(await cat.ended, `${mebibytes} MiB came back unchanged in ${seconds.toFixed(1)} s`),
    memory: verdict(
      peaks.filter(({ isBounded }) => !isBounded).map(({ text }) => text),
      peaks.map(({ text }) => text).join(', '),
    ),
  };
}
