/**
 * Replicas are added and removed under partitions, kills and lost disks, while clients register, update,
 * delete and read through every replica. Their results must be linearizable, and no term may have two
 * leaders.
 *
 * It makes 18 changes through the API, between three and five replicas, beside twelve clients. Half of the
 * removals aim at the leader, and a removed replica keeps running for up to two seconds. Every change must be
 * committed once its fault is repaired, and the cluster must then list exactly the expected voters. The
 * checks `lin`, `lost` and `hash` apply.
 */
import { explain, isBatonError } from '../../src/lib/errors.ts';
import { changeUnder, FAULTS, type MembershipWorld, type Round } from '../faults/membership.ts';
import { Chronicle } from '../histories/chronicle.ts';
import { Observer } from '../observer.ts';
import type { Scenario, ScenarioResult, ScenarioWorld } from '../scenario.ts';
import { verdict } from '../verifiers/verdict.ts';
import { equalHashes } from '../views.ts';
import { RegistryClients } from '../workloads/registry.ts';

/**
 * Each needs proxies to all others, so their number is fixed at the start. Each allows an addition and a
 * removal.
 */
const SPARES = 9;
const ROUNDS = 2 * SPARES;
const SHORT_ROUNDS = 3;
const CLIENTS = 12;
/** As in the scenario `metadata`: changes after a failover wait for the leases of data planes. */
const LEASE_MS = 600;

export const membership: Scenario = {
  name: 'membership',
  about: 'replicas are added and removed under partitions, kills and lost disks',
  plan: { nats: 3, dataPlanes: 1, workers: 0, leaseMs: LEASE_MS, proxied: ['bus'], spareReplicas: SPARES },

  async play(world) {
    const { stage, options, random } = world;
    const chronicle = new Chronicle();
    const observer = new Observer(stage, chronicle);
    const clients = await RegistryClients.prepare(stage, observer, chronicle);
    const isShort = options.isShort === true && options.faultsMs === undefined;
    const due = Math.min(ROUNDS, options.count ?? (isShort ? SHORT_ROUNDS : ROUNDS));
    const rounds: Round[] = [];
    let misconduct: string | undefined;
    try {
      observer.start();
      clients.start(CLIENTS, random.fork('clients'));
      const endMs = chronicle.now() + (options.faultsMs ?? Number.POSITIVE_INFINITY);
      const first = random.below(FAULTS.length);
      for (let i = 0; i < due && (i === 0 || chronicle.now() < endMs); i++) {
        world.progress(
          `changes ${i}/${due}  replicas ${stage.ids('replica').join(' ')}  operations ${clients.history.operations}`,
        );
        const fault = FAULTS[(first + i) % FAULTS.length] ?? 'kill';
        rounds.push(await changeUnder({ stage, chronicle, observer }, fault, random.fork(`round ${i}`)));
      }
    } catch (error) {
      if (isBatonError(error, 'canceled')) throw error;
      // The clients' results until here are still checked.
      misconduct = explain(error);
      await stage.heal().catch(() => undefined);
    } finally {
      await clients.stop().finally(() => observer.stop());
    }
    return judge(world, { stage, chronicle, observer, clients, rounds, misconduct });
  },
};

interface Played extends MembershipWorld {
  readonly clients: RegistryClients;
  /** Each has committed its change. */
  readonly rounds: readonly Round[];
  readonly misconduct: string | undefined;
}

async function judge(world: ScenarioWorld, played: Played): Promise<ScenarioResult> {
  const { stage, chronicle, observer, clients, rounds, misconduct } = played;
  clients.enterLatencies(chronicle);
  const { wrong, verdicts: registry } = await clients.judge(`seed ${world.options.seed}`, (line) =>
    world.progress(line),
  );
  const hash = await equalHashes(stage);
  observer.read();
  const count = (kind: string): number =>
    rounds.filter(({ change, fault }) => change === kind || fault === kind).length;
  const faults = Object.fromEntries(['add', 'remove', ...FAULTS].map((kind) => [kind, count(kind)]));
  const { operationMs, ...figures } = clients.figures();
  const changes = `${count('add')} replicas added and ${count('remove')} removed`;
  return {
    leaderChanges: chronicle.leaderChanges,
    faults,
    verdicts: {
      lin: registry.lin,
      lost: registry.lost,
      hash,
      fence: observer.judgeFences(),
      observed: verdict(observer.agreement.violations, 'one leader per term, one state per index'),
      conduct: verdict(
        misconduct === undefined ? wrong : [misconduct, ...wrong],
        'every change was committed, and all members agreed on it',
      ),
      faults: { ok: rounds.length > 0, what: `${changes}, each under a fault` },
    },
    steps: rounds,
    figures: { ...figures, lostRegistrations: registry.lostRegistrations, latencyMs: operationMs },
    summary: [
      `${figures.operations} operations; ${changes}; members at the end: ${stage.ids('replica').join(', ')}`,
    ],
    timeline: chronicle.timeline(),
    pictures: registry.pictures,
  };
}
