/**
 * Real jails that use more memory than they reserve, on hosts with little of it. Requests may wait, but no
 * neighbour may suffer.
 *
 * There are three hosts of 1.5 GiB. Each has a worker, its jails, and a main application of 250 MiB that must
 * lose no request. No request may fail and no process be killed, unless a check says otherwise:
 *
 *   burst     24 callers of a function of 150 MiB get at least 0.8 times the rate of the same function on
 *             another host, with its `memory` declared
 *   failover  the leader dies during that burst
 *   growth    the burst hits a function that grows with its first request
 *   idle      eight applications of 200 MiB are deployed and called once, and no trial is skipped
 *   leak      a function grows until its host is full. An idle neighbour stops in good order, and the kernel
 *             then kills the leaking one
 *   loss      a host is lost, and its large function fits on no other. Nothing is killed; `baton status`
 *             warns before, and names the function afterwards
 *
 * The run draws the hosts' used memory and the failed requests. It takes about three minutes, and needs root
 * and jails. No other program on the machine may run out of memory meanwhile.
 */
import { assert } from '../../src/lib/assert.ts';
import { judge } from '../judgement.ts';
import { Applications } from '../memory/applications.ts';
import { HOST_MIB, LimitedHosts, memoryCgroup } from '../memory/hosts.ts';
import {
  burst,
  burstAtFailover,
  growth,
  hostLoss,
  idleApplications,
  leak,
  type Scene,
} from '../memory/phases.ts';
import { Play } from '../play.ts';
import { memorySvg } from '../report/memory-svg.ts';
import type { Scenario, ScenarioResult } from '../scenario.ts';
import { verdict, type Verdict } from '../verifiers/verdict.ts';

const HOSTS = 3;
/** The main application of each host. It is the largest function there, so the kernel would kill it first. */
const RESIDENT_MIB = 250;
const TIMEOUT_MS = 60_000;

const PHASES: Readonly<Record<string, (scene: Scene) => Promise<Verdict>>> = {
  burst,
  failover: burstAtFailover,
  idle: idleApplications,
  growth,
  leak,
  loss: hostLoss,
};

export const memory: Scenario = {
  name: 'memory',
  about: 'bursts, idle applications, a leak and the loss of a host, on hosts with little memory',
  plan: { workers: HOSTS, isolation: 'jail' },
  prepare: async () => memoryCgroup('trial').remove(),
  async play(world) {
    const hosts = new LimitedHosts(world.stage);
    try {
      world.progress('limiting the memory of the hosts …');
      await hosts.create();
      const play = await Play.open(world, { functions: HOSTS, sandboxes: 1, ratePerSecond: HOSTS });
      const [first, second, third] = world.stage.ids('worker');
      assert(
        first !== undefined && second !== undefined && third !== undefined,
        'the plan has three workers',
      );
      hosts.sample(() => play.chronicle.now());
      return await playPhases({
        play,
        hosts,
        applications: new Applications(play),
        hostIds: [first, second, third],
      });
    } finally {
      await hosts.remove();
    }
  },
};

const residentOf = (host: string): string => `resident-${host}`;

async function playPhases(scene: Scene): Promise<ScenarioResult> {
  const { play, hosts, applications, hostIds } = scene;
  const verdicts: Record<string, Verdict> = {};
  try {
    await deployResidents(scene);
    await play.act(async () => {
      const stops = hostIds.map((host) => applications.keepBusy(residentOf(host), 1));
      for (const [name, phase] of Object.entries(PHASES)) {
        // The third host is about to be lost.
        if (phase === hostLoss) await stops[2]?.();
        verdicts[name] = await phase(scene);
      }
      await Promise.all(stops.map((stop) => stop()));
      await applications.delete(hostIds.map(residentOf));
    });
  } catch (error) {
    await play.stop();
    throw error;
  } finally {
    applications.close();
  }
  const loss = play.chronicle.faults.find(({ kind }) => kind === 'host-loss');
  const result = await judge(play, {
    faults: Object.keys(PHASES).length,
    leaderChanges: 1,
    verdicts: () => ({ ...verdicts, residents: judgeResidents(scene) }),
    isExcused: (failure) =>
      failure.function === play.warmFunctions[2] && failure.endMs >= (loss?.fromMs ?? Infinity),
  });
  const failedMs = [...applications.samples.keys()].flatMap((name) =>
    applications.failuresOf(name).map(({ dueMs, ms }) => dueMs + ms),
  );
  // The leader's death is part of a phase, and its name would cover that of the phase.
  const phases = result.timeline.faults.filter(({ kind }) => kind !== 'leader-kill');
  const timeline = { ...result.timeline, faults: phases };
  return {
    ...result,
    summary: result.summary.map((line) => `small neighbours: ${line}`),
    pictures: new Map([['memory', memorySvg(timeline, hosts.samples, HOST_MIB, failedMs)]]),
  };
}

/** Each host gets a resident, and a small neighbour whose requests are in the ledger. */
async function deployResidents({ play, applications, hostIds }: Scene): Promise<void> {
  play.say('deploying the functions');
  await applications.upload();
  for (const [i, host] of hostIds.entries()) {
    const keys = { selector: { host }, min: 1 };
    await play.deploy(play.warmFunctions.slice(i, i + 1), keys);
    await applications.deploy(residentOf(host), { LOAD_MIB: RESIDENT_MIB }, keys, true);
  }
  await play.untilSettled(TIMEOUT_MS);
}

function judgeResidents({ applications, hostIds }: Scene): Verdict {
  const wrong = hostIds.map(residentOf).flatMap((name) => {
    const sandboxes = applications.sandboxes.get(name)?.size ?? 0;
    const failures = applications.failuresOf(name).length;
    return sandboxes === 1 && failures === 0
      ? []
      : [`${name} had ${sandboxes} sandboxes, and ${failures} requests failed`];
  });
  return verdict(wrong, 'each host’s main application kept its sandbox, and lost no request');
}
