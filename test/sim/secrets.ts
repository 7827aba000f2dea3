/**
 * One client changes a secret and rotates the key while others call the function. Leaders are killed at
 * random moments of the changes.
 */
import type { MutationMethod, RequestOf } from '../../src/api/methods/types.ts';
import { writtenToWire } from '../../src/api/resources/documents/document.ts';
import { explain, isBatonError } from '../../src/lib/errors.ts';
import { functionName } from '../../src/lib/ids.ts';
import type { Prng } from '../../src/lib/prng.ts';
import { ARTIFACT } from './clients.ts';
import { drawOptions } from './options.ts';
import { Oracles } from './oracles.ts';
import { shuffled } from './shuffled.ts';
import type { SimReply } from './sim-sandboxes.ts';
import { World } from './world.ts';

const NAME = functionName('api');
const CHANGES = 6;
const CALL_EVERY_MS = 25;
const RUN_MS = 300_000;
const RETRIED = new Set([
  'no-leader',
  'not-leader',
  'no-quorum',
  'outcome-unknown',
  'disconnected',
  'unavailable',
]);

/**
 * @param isFull the function's sandboxes take all capacity
 * @returns the violations
 */
export async function changeSecretsOverFailovers(
  seed: number,
  { isFull = false }: { isFull?: boolean } = {},
): Promise<readonly string[]> {
  const world = new World({
    ...drawOptions(seed),
    replicas: 3,
    workers: 2,
    dataPlanes: 2,
    lyingDisks: false,
  });
  const oracles = new Oracles(world);
  await world.bootstrap();
  for (const replica of world.replicas) {
    replica.disk.artifacts.set(ARTIFACT, { digest: ARTIFACT, bytes: 1 });
    world.startReplica(replica);
  }
  for (const worker of world.workers) world.startWorker(worker);
  for (const plane of world.planes) world.startPlane(plane);
  let isOver = false;
  void new SecretsClient(world, isFull)
    .run()
    .catch((error: unknown) => world.violation(explain(error)))
    .finally(() => (isOver = true));
  if (!(await world.scheduler.runUntil(RUN_MS, () => isOver))) world.violation('the changes did not finish');
  for (let i = 0; i < 100 && oracles.unsettled() !== undefined; i++)
    await world.scheduler.runUntil(world.nowMs + 200);
  const unsettled = oracles.unsettled();
  if (unsettled !== undefined) world.violation(unsettled);
  if (oracles.leaderChanges < 2) world.violation('vacuous: too few failovers');
  return world.violations;
}

class SecretsClient {
  readonly #world: World;
  readonly #random: Prng;
  readonly #isFull: boolean;
  /** The values are 0, 1, 2 …: the last one whose change has returned, and the last one that may be live. */
  #returned = 0;
  #allowed = 0;
  #requests = 0;
  #open = 0;
  #isCalling = true;

  constructor(world: World, isFull: boolean) {
    this.#world = world;
    this.#random = world.random.fork('secrets');
    this.#isFull = isFull;
  }

  async run(): Promise<void> {
    await this.#sleep(5_000);
    await this.#set(0, false);
    await this.#deploy();
    void this.#call();
    for (let value = 1; value <= CHANGES; value++) {
      const failover = this.#killLeaderSoon();
      if (value === 3) await this.#rotate();
      if (value === 5) {
        await this.#set(value, true);
        await this.#sleep(1_000);
        this.#allowed = value;
        await this.#deploy();
      } else {
        this.#allowed = value;
        await this.#set(value, false);
      }
      this.#returned = value;
      await failover;
    }
    this.#isCalling = false;
    while (this.#open > 0 || this.#world.leader() === undefined) await this.#sleep(100);
    const stored = (await this.#world.leader()?.controlPlane?.read())?.tables.secrets.of(NAME);
    if (stored?.live[0]?.version !== CHANGES + 1 || stored.staged !== undefined)
      this.#world.violation(`after ${CHANGES} changes the secrets are ${JSON.stringify(stored)}`);
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.#world.scheduler.after(ms, resolve));
  }

  async #killLeaderSoon(): Promise<void> {
    await this.#sleep(this.#random.float() * 3 * this.#world.options.startMs + this.#random.below(30));
    const leader = this.#world.leader();
    leader?.process?.kill();
    await this.#sleep(1_000);
    if (leader !== undefined) this.#world.startReplica(leader);
    await this.#sleep(1_000);
  }

  #set(value: number, stage: boolean): Promise<void> {
    const secrets = [{ key: 'A', asFile: false, value: Buffer.from(String(value)) }];
    return this.#mutate('setSecrets', { name: NAME, secrets, stage });
  }

  #deploy(): Promise<void> {
    const resources = { memoryMiB: this.#isFull ? 32_768 : 64 };
    const document = {
      name: NAME,
      artifact: ARTIFACT,
      entry: 'index.mjs',
      secrets: ['A'],
      min: 4,
      resources,
    };
    return this.#mutate('putFunction', { function: writtenToWire(document), trial: true });
  }

  /** Every later leader has only the new key. */
  async #rotate(): Promise<void> {
    const { keys } = this.#world;
    keys.unshift({ id: 'second', bytes: new Uint8Array(32).fill(2) });
    await this.#mutate('rotateSecretsKey', { skipUnreachable: true });
    keys.length = 1;
  }

  /** Retries under one request id, as the API's client does. */
  async #mutate<M extends MutationMethod>(method: M, fields: Omit<RequestOf<M>, 'requestId'>): Promise<void> {
    const request = { ...fields, requestId: `0-${++this.#requests}` } as RequestOf<M>;
    for (; ; await this.#sleep(50)) {
      const [replica] = shuffled(this.#world.alive(this.#world.replicas), this.#random);
      if (replica?.service === undefined || replica.controlPlane?.isReady() !== true) continue;
      const killed = new Promise<false>((resolve) => replica.process?.onExit(() => resolve(false)));
      const answered = replica.service.call(method, request, false).then(
        () => true,
        (error: unknown) => {
          if (isBatonError(error) && RETRIED.has(error.code)) return false;
          throw error;
        },
      );
      if (await Promise.race([answered, killed])) return;
    }
  }

  async #call(): Promise<void> {
    while (this.#isCalling) {
      const returned = this.#returned;
      this.#open++;
      shuffled(this.#world.planes, this.#random)[0]?.front.send(
        `/function/${NAME}`,
        [],
        ({ status, reason, body }) => {
          this.#open--;
          if (status !== 200) return this.#world.violation(`a request failed: ${status} ${reason}`);
          const value = Number((JSON.parse(body) as SimReply).secrets?.['A']);
          if (!(value >= returned && value <= this.#allowed))
            this.#world.violation(`value ${value} answered a request that was sent after change ${returned}`);
        },
      );
      await this.#sleep(CALL_EVERY_MS);
    }
  }
}
