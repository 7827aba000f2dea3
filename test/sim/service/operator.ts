/**
 * The operator of one function. It records its commands, and the code that they have chosen, in the
 * function's history.
 */
import type { ReplyOf, RequestOf, UnaryMethod } from '../../../src/api/methods/types.ts';
import { writtenToWire } from '../../../src/api/resources/documents/document.ts';
import { explain, isBatonError, isTransient } from '../../../src/lib/errors.ts';
import { functionName } from '../../../src/lib/ids.ts';
import { ARTIFACT } from '../clients.ts';
import { versionOf } from '../sim-sandboxes.ts';
import { SECRET_KEY, type ServiceCluster } from './cluster.ts';
import { during, span, type AppHistory, type Command, type Defect } from './history.ts';
import type { CommandKind, Flaw } from './scenario.ts';

const POLL_MS = 200;

interface Warnings {
  readonly laggards: readonly string[];
  readonly trialSkipped?: string;
}

const lastingOf = (flaw: Flaw | undefined): Flaw | undefined => (flaw === 'failsOnce' ? undefined : flaw);

export class Operator {
  readonly #cluster: ServiceCluster;
  readonly #app: AppHistory;
  /** The stored revisions' numbers, by their code, the oldest first. */
  #numbers = new Map<string, number>();
  #previous: Promise<void> = Promise.resolve();
  #previousSecret: Promise<void> = Promise.resolve();
  #versions = 0;
  #requests = 0;

  constructor(cluster: ServiceCluster, app: AppHistory) {
    this.#cluster = cluster;
    this.#app = app;
  }

  /** The cluster's first secret needs all replicas, so it is set before any is killed. */
  async create(): Promise<void> {
    await this.#setSecret('good');
    await this.#cluster.deploy(this.#app.name, this.#cluster.keysOf(this.#app, `v${++this.#versions}`));
    await this.#readChoice();
  }

  /**
   * Changes of secrets never overlap each other, so that the last one's value is known to be the stored one.
   */
  run(kind: CommandKind, flaw: Flaw | undefined): Promise<void> {
    const mayOverlap = this.#cluster.has('overlap');
    const turn = mayOverlap ? (kind === 'secret' ? this.#previousSecret : undefined) : this.#previous;
    this.#previous = Promise.resolve(turn).then(() => this.#run(kind, flaw));
    if (kind === 'secret') this.#previousSecret = this.#previous;
    return this.#previous;
  }

  /** As when a service that the code needs at its start is gone. */
  breakChosenCode(): void {
    for (const version of this.#app.chosenAt(this.#cluster.nowMs)) this.#setFlaw(version, 'broken');
  }

  async #run(kind: CommandKind, flaw: Flaw | undefined): Promise<void> {
    const versions = this.#versionsFor(kind);
    if (versions === undefined) return;
    const secret = kind === 'secret' ? `${lastingOf(flaw) ?? 'good'} ${++this.#requests}` : undefined;
    const command: Command = { kind, versions, secret, outcome: undefined, text: '', ...this.#fromNow() };
    const defect = this.#plant(command, flaw);
    this.#app.commands.push(command);
    this.#tell(`${kind} of ${versions.join(' and ')} begins`);
    void this.#watch(command);
    let isStored = true;
    try {
      const { laggards, trialSkipped = '' } = await this.#send(command);
      command.text = [laggards.length > 0 ? 'unconfirmed' : '', trialSkipped].join(' ').trim();
      command.outcome = laggards.length > 0 ? 'warned' : 'done';
    } catch (error) {
      if (!isBatonError(error)) throw error;
      command.text = explain(error);
      command.outcome = 'failed';
      isStored = error.code !== 'trial-failed';
    }
    command.toMs = this.#cluster.nowMs;
    this.#tell(`${kind} ${command.outcome} ${command.text}`);
    if (kind === 'secret') this.#endSecretDefects((one) => (one === defect) !== isStored);
    await this.#readChoice();
  }

  /** @returns undefined if the command is not possible now */
  #versionsFor(kind: CommandKind): readonly string[] | undefined {
    if (kind === 'deploy' || kind === 'untried') return [`v${++this.#versions}`];
    const chosen = this.#app.chosenAt(this.#cluster.nowMs);
    if (kind === 'secret' || kind === 'restart') return chosen;
    const earlier = [...this.#numbers.keys()].findLast((version) => !chosen.includes(version));
    if (earlier === undefined) return undefined;
    if (kind === 'rollback' || kind === 'traffic') return [earlier];
    return this.#app.has('stopFirst') ? undefined : [earlier, ...chosen.slice(0, 1)];
  }

  /**
   * Gives the command's code or secret its flaw. A rollback to code without a flaw finds that code repaired.
   */
  #plant({ kind, versions: [version] }: Command, flaw: Flaw | undefined): Defect | undefined {
    const lasting = lastingOf(flaw);
    if (flaw === 'failsOnce') this.#addDefect(undefined, flaw);
    if (kind === 'secret') return lasting && this.#addDefect(undefined, lasting);
    if (kind !== 'restart' || lasting !== undefined) this.#setFlaw(version, lasting);
    return undefined;
  }

  #setFlaw(version: string | undefined, flaw: Flaw | undefined): void {
    for (const defect of during(this.#app.defects, this.#cluster.nowMs))
      if (defect.version === version) defect.toMs = this.#cluster.nowMs - 1e-6;
    if (flaw !== undefined) this.#addDefect(version, flaw);
  }

  #addDefect(version: string | undefined, flaw: Flaw): Defect {
    const defect = { version, flaw, ...this.#fromNow() };
    this.#app.defects.push(defect);
    return defect;
  }

  #endSecretDefects(isOver: (defect: Defect) => boolean): void {
    for (const defect of during(this.#app.defects, this.#cluster.nowMs))
      if (defect.version === undefined && defect.flaw !== 'failsOnce' && isOver(defect))
        defect.toMs = this.#cluster.nowMs;
  }

  async #send({ kind, versions, secret = '' }: Command): Promise<Warnings> {
    const { name } = this.#app;
    if (kind === 'restart') return this.#call('restartFunction', { name });
    if (kind === 'secret') return this.#setSecret(secret);
    const requestId = this.#nextRequestId();
    const common = { requestId, begunAt: (await this.#call('beginCommand', {})).begunAt };
    const numbers = versions.map((version) => this.#numbers.get(version) ?? 0);
    if (kind === 'rollback') return this.#call('rollbackFunction', { ...common, name, to: numbers[0] });
    if (kind === 'split' || kind === 'traffic') {
      const traffic = Object.fromEntries(numbers.map((number) => [number, 100 / numbers.length]));
      return this.#call('routeFunction', { ...common, name, traffic, tags: {} });
    }
    const keys = this.#cluster.keysOf(this.#app, versions.join());
    const document = writtenToWire({ name, artifact: ARTIFACT, entry: 'index.mjs', ...keys });
    return this.#call('putFunction', { ...common, function: document, trial: kind === 'deploy' });
  }

  #setSecret(value: string): Promise<Warnings> {
    const secrets = [{ key: SECRET_KEY, asFile: false, value: Buffer.from(value) }];
    const request = { name: this.#app.name, requestId: this.#nextRequestId(), secrets };
    return this.#call('setSecrets', { ...request, stage: false, trial: true });
  }

  #nextRequestId(): string {
    return `0-${this.#app.name}-${++this.#requests}`;
  }

  /** Repeats the request after a change of leader, as the command line does. */
  async #call<M extends UnaryMethod>(method: M, request: RequestOf<M>): Promise<ReplyOf<M>> {
    for (; ; await this.#cluster.sleep(POLL_MS)) {
      const { service, process } = this.#cluster.world.leader() ?? {};
      const killed = new Promise<undefined>((resolve) => process?.onExit(() => resolve(undefined)));
      const reply = await Promise.race([service?.call(method, request as never, false), killed]).catch(
        (error: unknown) => {
          if (!isTransient(error) || error.code === 'timeout') throw error;
          this.#tell(`${method} is repeated: ${explain(error)}`);
        },
      );
      if (reply !== undefined) return reply;
    }
  }

  /** A command stores its choice long before it ends. */
  async #watch(command: Command): Promise<void> {
    while (command.outcome === undefined) {
      await this.#readChoice();
      await this.#cluster.sleep(POLL_MS);
    }
  }

  /** Reads the stored traffic, as `baton describe` shows it. */
  async #readChoice(): Promise<void> {
    const read = this.#cluster.world.leader()?.controlPlane?.read();
    const state = await Promise.race([read, this.#cluster.sleep(1_000)]).catch(() => undefined);
    const record = state?.get(functionName(this.#app.name));
    if (record === undefined) return this.#cluster.sleep(POLL_MS).then(() => this.#readChoice());
    const { revisions, routes } = record;
    this.#numbers = new Map(revisions.map(({ spec, number }) => [versionOf(spec.sandbox), number]));
    const versions = revisions
      .filter(({ id }) => routes.some(({ revision }) => revision === id))
      .map(({ spec }) => versionOf(spec.sandbox));
    const last = this.#app.choices.at(-1);
    if (last?.versions.join() === versions.join()) return;
    if (last !== undefined) last.toMs = this.#cluster.nowMs;
    this.#app.choices.push({ versions, ...this.#fromNow() });
    this.#tell(`the stored traffic goes to ${versions.join(' and ')}`);
  }

  #fromNow(): { fromMs: number; toMs: number } {
    return span(this.#cluster.nowMs, Infinity);
  }

  #tell(text: string): void {
    this.#cluster.world.tell(`${this.#app.name}: ${text}`);
  }
}
