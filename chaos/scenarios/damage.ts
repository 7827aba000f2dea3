/**
 * Damages one file at a time, on one host of three.
 *
 * The scenario lists the kinds of files in the directories of that host's worker, data plane, replica and
 * NATS server. For each kind, it ends the process, flips a bit in one file, truncates it or removes it, and
 * starts the process. A campaign draws one damage for each kind. Configurations and keys are not damaged.
 *
 * The worker must then start its functions, the data plane serve a domain, the replica lead and write a
 * correct backup, and NATS lead and return every call. The table of outcomes is `steps` in the JSON. For the
 * outcomes `named` and `exception`, the scenario runs the repair that the manual gives for damaged files.
 *
 * A full run takes about 20 minutes. Besides the programs for whole hosts, it needs `skopeo`, `umoci` and
 * `perl`. `--only nats,worker/worker.state:missing` plays only the rows that begin with these texts.
 */
import { join } from 'node:path';
import type { Unit } from '../../src/hosting/deployment/site.ts';
import type { HostMachine } from '../../cluster/testbed/hosts/machine.ts';
import { explain } from '../../src/lib/errors.ts';
import { prng } from '../../src/lib/prng.ts';
import { Obstacle } from '../../src/lib/waiting.ts';
import { Code, EDITED, FIRST } from '../damage/code.ts';
import { dataPlaneRole } from '../damage/data-plane.ts';
import { DAMAGES } from '../damage/files.ts';
import { natsRole } from '../damage/nats.ts';
import { judgeOutcomes, tableOf, type Row } from '../damage/outcomes.ts';
import { lead, replicaRole } from '../damage/replica.ts';
import type { Role, Scene } from '../damage/role.ts';
import { Rounds, type Plan } from '../damage/rounds.ts';
import { Victim } from '../damage/victim.ts';
import { workerRole } from '../damage/worker.ts';
import { pick } from '../draw.ts';
import { Extent } from '../extent.ts';
import type { HostStage } from '../hosts/stage.ts';
import type { ScenarioOptions, ScenarioResult } from '../scenario.ts';
import { verdict } from '../verifiers/verdict.ts';

const ROLES: readonly (readonly [name: string, Unit, (scene: Scene) => Promise<Role>])[] = [
  ['worker', 'worker', workerRole],
  ['data-plane', 'data-plane', dataPlaneRole],
  ['replica', 'control-plane', replicaRole],
  ['nats', 'nats', natsRole],
];

export function damageFiles(stage: HostStage, options: ScenarioOptions): Promise<ScenarioResult> {
  return new DamagePlay(stage, options).play();
}

class DamagePlay {
  readonly #stage: HostStage;
  readonly #options: ScenarioOptions;
  readonly #code: Code;
  readonly #host: HostMachine;
  readonly #other: HostMachine;
  readonly #rows: Row[] = [];
  /** One function is deployed before each damage. */
  readonly #acknowledged: string[] = [...FIRST, ...EDITED];
  readonly #lost: string[] = [];
  readonly #spread: string[] = [];

  constructor(stage: HostStage, options: ScenarioOptions) {
    this.#stage = stage;
    this.#options = options;
    this.#code = new Code(stage);
    // The first host has the scenario's connection to the API.
    [this.#other, , this.#host] = stage.testbed.hosts;
  }

  async play(): Promise<ScenarioResult> {
    const stage = this.#stage;
    const rows = this.#rows;
    await stage.untilWhole();
    await stage.until('a sound host leads', async () => (await lead(stage, this.#other)) === '');
    const { term } = await stage.api.call('getStatus', { brief: true });
    stage.progress('deploying the functions …');
    await this.#code.deploy();
    await this.#cordonOthers(true);
    const misconduct = await this.#playRoles().then(
      () => [],
      (error: unknown) => [explain(error)],
    );
    await this.#checkOthers().catch((error: unknown) => this.#spread.push(explain(error)));
    const { violations } = stage.readLeaders(term);
    return {
      verdicts: {
        outcomes: judgeOutcomes(rows),
        lost: verdict(this.#lost, 'after each damage, all replicas had every acknowledged deployment'),
        spread: verdict(this.#spread, 'the other hosts and the backups were intact'),
        observed: verdict(violations, 'one leader per term'),
        conduct: verdict(misconduct, 'each process worked before the next damage'),
      },
      faults: Object.fromEntries(
        DAMAGES.map((one) => [
          one,
          rows.filter(({ damage, outcome }) => damage === one && outcome !== 'absent').length,
        ]),
      ),
      leaderChanges: stage.chronicle.leaderChanges,
      steps: rows,
      figures: {},
      summary: tableOf(rows),
      timeline: stage.chronicle.timeline(),
      pictures: new Map(),
    };
  }

  async #playRoles(): Promise<void> {
    const stage = this.#stage;
    const { only = [''] } = this.#options;
    const extent = new Extent(this.#options, { kind: 'times', count: Infinity }, 'row', () =>
      stage.chronicle.now(),
    );
    for (const [name, unit, create] of ROLES) {
      if (!extent.goesOn(this.#rows.length)) return;
      if (!only.some((prefix) => prefix.startsWith(name) || name.startsWith(prefix))) continue;
      stage.progress(`${name}: listing its files …`);
      const onSpread = (finding: string): void =>
        void this.#spread.push(`in step ${this.#rows.length + 1}: ${finding}`);
      const scene = {
        stage,
        onSpread,
        code: this.#code,
        other: this.#other,
        victim: new Victim(this.#host, unit),
      };
      const rounds = new Rounds(scene, await create(scene));
      const all = await rounds.survey();
      const plans = this.#shortened(
        all.filter(({ kind, damage }) => only.some((one) => `${name}/${kind}:${damage}`.startsWith(one))),
      );
      for (const [i, plan] of plans.entries()) {
        if (!extent.goesOn(this.#rows.length)) return;
        stage.progress(`${name}, ${i + 1} of ${plans.length}: ${plan.kind} is ${plan.damage}`);
        await this.#playRow(rounds, plan, `${name}/${plan.kind}`);
      }
    }
  }

  /** A short run has one damage for each kind. */
  #shortened(plans: readonly Plan[]): readonly Plan[] {
    const { isShort, seed } = this.#options;
    if (isShort !== true) return plans;
    const kinds = [...new Set(plans.map(({ kind }) => kind))];
    return kinds.map((one) =>
      pick(
        prng(`${seed} ${one}`),
        plans.filter(({ kind }) => kind === one),
      ),
    );
  }

  async #playRow(rounds: Rounds, plan: Plan, kind: string): Promise<void> {
    const { chronicle } = this.#stage;
    const { damage } = plan;
    const row = `${kind}:${damage}`;
    const name = `before-${this.#rows.length + 1}`;
    await this.#code.deployHandler(name, {});
    this.#acknowledged.push(name);
    const over = chronicle.fault(damage, kind);
    const beganMs = chronicle.now();
    // A row draws the same numbers when it runs alone.
    const result = await rounds.play(plan, prng(`${this.#options.seed} ${row}`));
    over(result.evidence);
    if (result.detail !== '')
      this.#stage.progress(`${result.outcome} (${result.evidence}): ${result.detail}`);
    this.#rows.push({ kind, damage, ...result, ms: Math.round(chronicle.now() - beganMs) });
    const lost = await this.#lostMetadata();
    if (lost !== '') this.#lost.push(`after ${row}: ${lost}`);
    const spread = await rounds.spread();
    if (spread !== '') this.#spread.push(`after ${row}: ${spread}`);
  }

  async #lostMetadata(): Promise<string> {
    const stage = this.#stage;
    const { replicas, functions } = await stage.until(
      'the replicas have applied the same entries',
      async () => {
        const status = await stage.api.call('getStatus', {});
        return new Set(status.replicas.map(({ appliedIndex }) => appliedIndex)).size === 1 && status;
      },
    );
    if (new Set(replicas.map(({ stateHash }) => stateHash)).size > 1)
      return 'the states of the replicas differ';
    return this.#acknowledged.filter((one) => !functions.some(({ name }) => name === one)).join(', ');
  }

  async #cordonOthers(on: boolean): Promise<void> {
    const stage = this.#stage;
    for (const { worker } of stage.testbed.othersThan(this.#host))
      await stage.until('the cordon is set', () => stage.api.call('setCordon', { worker, on }));
  }

  /** The other workers have had no code so far. @throws if they cannot run it, or a backup is invalid */
  async #checkOthers(): Promise<void> {
    const stage = this.#stage;
    stage.progress('checking the other hosts and a backup …');
    await this.#cordonOthers(false);
    await new Victim(this.#host, 'worker').end('killed');
    await stage.until('the other workers serve', async () => {
      const failure = await this.#code.call([...FIRST, ...EDITED], this.#other);
      return failure === '' || new Obstacle(failure);
    });
    const file = join(stage.testbed.directory, 'last.backup');
    await stage.testbed.baton(['backup', file]);
    await stage.testbed.baton(['restore', file, '--check']);
  }
}
