/**
 * Real sandboxes on hosts with little CPU get more requests than fit. They must serve what fits, spare their
 * neighbours, and recover.
 *
 * There are three hosts with 0.4 cores each, which a replica, a worker and its jails share. NATS and the two
 * data planes run outside these quotas. Each host gets one function that computes for 50 ms a request: a
 * JavaScript handler with `concurrency: 1`, Flask under gunicorn, and the handler without a limit. Callers
 * arrive at random, use both data planes, and give up after 5 s. A function's capacity is its better rate
 * with one or two fixed sandboxes, in the same run.
 *
 *   goodput    the load is 2 and then 5 times the capacity, for 25 s each, without retries. In the last 20 s,
 *              a function with a limit serves at least 0.8 times its capacity. The other one's rate is only
 *              reported
 *   limited    under that load, each host reaches its quota at least half of the time
 *   recovery   the load is 0.55 times the capacity, and 2.8 times for 10 s, and callers try three times. Each
 *              function serves 99 % of the callers who arrive 40 to 60 s after the burst
 *   patient    the load is 0.6 times the capacity, and twice for 5 s. Callers wait for a minute, and a start
 *              computes for 1.5 s. Those who arrive 45 to 55 s after the burst have a median latency of at
 *              most 2 s
 *   idle       twelve callers saturate one host, and a second one is idle, or is uncordoned later. The second
 *              host responds within 5 s
 *   waiting    ten callers call a function that only waits. It has ten sandboxes within 1.25 times the time
 *              that `min: 10` takes on another host, plus a second
 *   ledger     on each host, a neighbour gets a request a second, and another starts at the burst's peak. No
 *              neighbour loses a request
 *   kept       each sandbox that is ready at the start of a fixed scale, an overload or a burst is still
 *              ready at its end
 *   blameless  no host is avoided or lost, and no sandbox fails
 *   watchdog   no process is restarted
 *   faults     there is no election
 *
 * The run draws the offered and the served rates in `chaos-overload-SEED-rates.svg`, and in the report. It
 * takes about six minutes, and ignores the flags for its length. It needs root, jails, and Python with pip
 * and a package index. It has run only with cgroup v1.
 */
import { watchedMembers } from '../../src/hosting/local/watched.ts';
import { killHungProcesses } from '../../src/hosting/watchdog/watchdog.ts';
import { assert } from '../../src/lib/assert.ts';
import { CpuLimit } from '../faults/cpu-limit.ts';
import { judge } from '../judgement.ts';
import { Callers } from '../overload/callers.ts';
import { deleteFunction, deployOriginals, type Kind } from '../overload/functions.ts';
import { capacityOf, Saturation, type Subject } from '../overload/saturation.ts';
import { HOST_CORES, SmallHosts } from '../overload/small-hosts.ts';
import { reachIdleHost, scaleWaitingFunction } from '../overload/useful-starts.ts';
import { Play } from '../play.ts';
import { ratesSvg } from '../report/rates-svg.ts';
import type { Scenario, ScenarioResult } from '../scenario.ts';
import {
  judgeEvents,
  judgeGoodput,
  judgeIdleHost,
  judgePatientRecovery,
  judgeRecovery,
  judgeScaling,
  MISJUDGEMENTS,
  successesMs,
  type IdleHost,
  type LeaderEvent,
  type Scaling,
} from '../verifiers/overload.ts';
import { all, verdict, type Verdict } from '../verifiers/verdict.ts';
import { judgeWatchdog } from '../verifiers/watchdog.ts';

const KINDS: readonly Kind[] = ['handler', 'flask', 'unlimited'];
/** Two fixed scales, two overloads, two bursts, and twice the idle host. */
const LOADS = 8;
const TIMEOUT_MS = 60_000;

export const overload: Scenario = {
  name: 'overload',
  about: 'functions get up to five times their capacity on small hosts, and callers give up or wait',
  plan: { dataPlanes: 2, workers: KINDS.length, isolation: 'jail' },
  prepare: async () => new CpuLimit('trial', HOST_CORES).remove(),
  async play(world) {
    const hosts = new SmallHosts(world.stage);
    try {
      world.progress('limiting the CPU of the hosts …');
      await hosts.create();
      const play = await Play.open(world, {
        functions: KINDS.length,
        sandboxes: 1,
        ratePerSecond: KINDS.length,
      });
      return await new Run(play, hosts).play();
    } finally {
      await hosts.remove();
    }
  },
};

class Run {
  readonly #play: Play;
  readonly #hosts: SmallHosts;
  readonly #subjects: readonly Subject[];
  readonly #saturation: Saturation;
  readonly #scaling: Scaling[] = [];
  readonly #idleHost: IdleHost[] = [];
  readonly #limited: Verdict[] = [];
  readonly #restarted: string[] = [];
  readonly #events: LeaderEvent[] = [];
  #cursor = { after: 0, afterTerm: 0 };

  constructor(play: Play, hosts: SmallHosts) {
    this.#play = play;
    this.#hosts = hosts;
    this.#subjects = KINDS.map((kind, i) => ({
      kind,
      host: play.stage.ids('worker')[i] ?? '',
      callers: new Callers(play, kind),
      fixedRates: {},
    }));
    this.#saturation = new Saturation(play, this.#subjects);
  }

  async play(): Promise<ScenarioResult> {
    const play = this.#play;
    const { stage } = play;
    const watching = new AbortController();
    void killHungProcesses(
      () => watchedMembers(stage.directory, stage.config),
      (id) => this.#restarted.push(id),
      AbortSignal.any([stage.signal, watching.signal]),
    );
    try {
      await this.#deploy();
      await play.act(() => this.#playPhases());
    } catch (error) {
      await play.stop();
      throw error;
    } finally {
      watching.abort();
      for (const { callers } of this.#subjects) callers.close();
    }
    return this.#judge();
  }

  /** Each host gets a warm and a cold neighbour. Only their requests are in the ledger. */
  async #deploy(): Promise<void> {
    const play = this.#play;
    play.say('deploying the functions');
    for (const [i, { host }] of this.#subjects.entries()) {
      await play.deploy(play.warmFunctions.slice(i, i + 1), { selector: { host }, min: 1 });
      await play.deploy([`cold-${host}`], { selector: { host } });
    }
    await deployOriginals(play);
    await play.untilSettled(TIMEOUT_MS);
    // The restart of the workers has caused events.
    await this.#newEvents();
  }

  async #playPhases(): Promise<void> {
    const play = this.#play;
    const saturation = this.#saturation;
    const cold = this.#subjects.map(({ host }) => `cold-${host}`);
    const [handler] = this.#subjects;
    assert(handler !== undefined, 'the handler is the first subject');
    const phases = [
      async () => this.#scaling.push(await scaleWaitingFunction(play)),
      () => saturation.measureCapacity(),
      async () => this.#limited.push(await this.#hosts.judgeSaturation(() => saturation.overload())),
      () => saturation.retriedBurst(() => play.cold.burst(cold, 1)),
      () => Promise.all(cold.map((name) => deleteFunction(play, name))),
      () => saturation.patientBurst(),
      async () => this.#idleHost.push(await reachIdleHost(play, handler.callers, 'load')),
      async () => this.#idleHost.push(await reachIdleHost(play, handler.callers, 'uncordon')),
    ];
    for (const phase of phases) {
      try {
        await phase();
      } finally {
        this.#events.push(...(await this.#newEvents()));
      }
    }
  }

  async #newEvents(): Promise<readonly LeaderEvent[]> {
    const query = { kinds: MISJUDGEMENTS, function: '', ...this.#cursor };
    const { rows, seq, term, missed } = await this.#play.stage.api.call('listEvents', query);
    if (missed) this.#play.misconduct.push('one phase had more events than the leader keeps');
    this.#cursor = { after: seq, afterTerm: term };
    return rows;
  }

  async #judge(): Promise<ScenarioResult> {
    const { goodput, recovery, patientRecovery, stopped } = this.#saturation;
    const fixedRates = Object.fromEntries(this.#subjects.map((one) => [one.kind, one.fixedRates]));
    const result = await judge(this.#play, {
      faults: LOADS,
      leaderChanges: 0,
      mostLeaderChanges: 0,
      verdicts: () => ({
        goodput: judgeGoodput(goodput),
        recovery: judgeRecovery(recovery),
        patient: judgePatientRecovery(patientRecovery),
        idle: judgeIdleHost(this.#idleHost),
        waiting: judgeScaling(this.#scaling),
        blameless: judgeEvents(this.#events),
        kept: verdict(stopped, 'no sandbox was stopped under a full load'),
        watchdog: judgeWatchdog(this.#restarted),
        limited: all(this.#limited),
      }),
      figures: {
        fixedRates,
        goodput,
        recovery,
        patientRecovery,
        idleHost: this.#idleHost,
        scaling: this.#scaling,
      },
    });
    const rates = this.#subjects.map((subject) => ({
      name: subject.kind,
      offeredMs: subject.callers.offeredMs,
      servedMs: successesMs(subject.callers.samples),
      capacity: capacityOf(subject),
    }));
    return {
      ...result,
      summary: result.summary.map((line) => `neighbours: ${line}`),
      pictures: new Map([['rates', ratesSvg(result.timeline, rates)]]),
    };
  }
}
