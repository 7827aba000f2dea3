/**
 * Commands that change one function, with the requests that the command line, or a client of the API, makes
 * for them.
 */
import type { ReplyOf, RequestOf, UnaryMethod } from '../../../src/api/methods/types.ts';
import { writtenToWire } from '../../../src/api/resources/documents/document.ts';
import type { WrittenDocument } from '../../../src/api/resources/documents/spec.ts';
import { SETTING_NAMES } from '../../../src/core/model/functions/settings.ts';
import { BatonError, explain, isBatonError, isTransient } from '../../../src/lib/errors.ts';
import type { Prng } from '../../../src/lib/prng.ts';
import type { CallCluster } from '../calls/cluster.ts';
import { ARTIFACT } from '../clients.ts';
import { shuffled } from '../shuffled.ts';

export const NAME = 'shop';
const PREVIEW = 'pr';
export const PREVIEW_NAME = 'shop--pr';
const ATTEMPT_MS = 20_000;
const DAY_MS = 86_400_000;
/** These errors say that the command has changed nothing. */
const REFUSALS = new Set(['conflict', 'not-found', 'trial-failed']);

export type Access = 'public' | 'key';

/**
 * A project file. The version `exits` does not start. A release command is `migrate VERSION MILLISECONDS
 * EXIT-STATUS`.
 */
export interface Code extends Partial<WrittenDocument> {
  readonly env: { readonly VERSION: string };
  readonly access?: Access;
  readonly maxBody?: number;
}

export type Intent =
  /** A preview's deployment also sets the secret DB to its version. */
  | { readonly kind: 'deploy'; readonly code: Code; readonly buildMs: number; readonly trial?: false }
  | { readonly kind: 'rollback'; readonly to: number | undefined }
  /** Of a preview, with `--if-exists`. */
  | { readonly kind: 'delete' }
  /** Deploys the serving code with the other access. */
  | { readonly kind: 'access' }
  /** Reads the function through the API, and writes it back, perhaps with another `maxBody`. */
  | { readonly kind: 'write'; readonly maxBody: number | undefined };

/**
 * `open`: its client does not know whether it has taken effect, or will. `unstarted`: it is stored, but its
 * revision did not start.
 */
export type Outcome = 'succeeded' | 'overtaken' | 'failed' | 'canceled' | 'unstarted' | 'open';

type Common = { readonly begunAt: number | undefined; readonly requestId: string };

const isStored = ({ message }: BatonError): boolean => / stored, but |did not start, and/.test(message);

export class Command {
  readonly id: string;
  readonly name: string;
  readonly intent: Intent;
  /** It began between these two times. */
  sentMs = 0;
  begunMs: number = Number.POSITIVE_INFINITY;
  /** When it first asked for its release command. */
  releaseAskedMs: number = Number.POSITIVE_INFINITY;
  endedMs: number = Number.POSITIVE_INFINITY;
  outcome: Outcome | undefined;
  /** The revision that a rollback has reported, or asks for. */
  revision: number | undefined;
  /** The value that an edit of access has sent. */
  access: Access | undefined;
  /** The reply to a deployment has shown that it did more than edit access rules. */
  hasChosenCode = false;
  readonly #cluster: CallCluster;
  readonly #random: Prng;
  #isChanging = false;
  #isCanceled = false;
  /** The reaction to Ctrl-C at this moment. */
  #interrupt: (() => Promise<unknown>) | undefined;
  #interrupted: Promise<unknown> | undefined;

  constructor(cluster: CallCluster, id: string, name: string, intent: Intent) {
    this.#cluster = cluster;
    this.#random = cluster.world.random.fork(id);
    this.id = id;
    this.name = name;
    this.intent = intent;
    this.revision = intent.kind === 'rollback' ? intent.to : undefined;
  }

  toString(): string {
    return `${this.id} ${this.name} ${JSON.stringify(this.intent)}`;
  }

  /**
   * The client sends no further request. Unless it is killed, it first stops its release command, or cancels
   * its deployment.
   */
  cancel(isKilled: boolean): void {
    if (!isKilled && this.outcome === undefined)
      this.#interrupted = this.#interrupt?.().catch(() => undefined);
    this.#isCanceled = true;
  }

  async run(): Promise<void> {
    const { world } = this.#cluster;
    world.tell(`${this.toString()} begins`);
    this.sentMs = world.nowMs;
    let text = '';
    try {
      const isOrdered = this.intent.kind !== 'write';
      const { begunAt } = isOrdered ? await this.#call('beginCommand', {}) : {};
      if (isOrdered) this.begunMs = world.nowMs;
      await this.#change({ begunAt, requestId: `0-${this.id}` });
      this.outcome = 'succeeded';
    } catch (error) {
      if (!isBatonError(error)) throw error;
      text = explain(error);
      if (this.intent.kind === 'rollback' && /has no room|does not fit/.test(text))
        world.violation(`ROOM: ${this.toString()}: ${text}`);
      await this.#interrupted;
      this.outcome = this.#outcomeOf(error);
    }
    this.endedMs = world.nowMs;
    world.tell(`${this.id}: ${this.outcome} ${text}`);
  }

  #outcomeOf(error: BatonError): Outcome {
    if (error.fields['overtakenBy'] !== undefined) return 'overtaken';
    if (isStored(error)) return 'unstarted';
    if (this.#isChanging && !REFUSALS.has(error.code)) return 'open';
    return error.code === 'canceled' ? 'canceled' : 'failed';
  }

  async #change(common: Common): Promise<void> {
    const { intent, name } = this;
    if (intent.kind === 'deploy') return this.#deploy(intent, common);
    if (intent.kind === 'access' || intent.kind === 'write') return this.#edit(intent, common);
    this.#isChanging = !this.#isCanceled;
    if (intent.kind === 'delete') return this.#delete(common);
    const { traffic } = await this.#call('rollbackFunction', { ...common, name, to: intent.to });
    // The reply has the present traffic, which a later command may have set.
    this.revision ??= Number(Object.keys(traffic)[0]);
  }

  async #deploy(
    { code, buildMs, trial }: Extract<Intent, { kind: 'deploy' }>,
    common: Common,
  ): Promise<void> {
    const { name } = this;
    await this.#cluster.sleep(buildMs);
    const wallMs = this.#cluster.world.replicas.reduce(
      (most, one) => Math.max(most, one.process?.clock.wall() ?? 0),
      0,
    );
    const preview = name === NAME ? undefined : { name: PREVIEW, expiresMs: Math.floor(wallMs) + DAY_MS };
    const request = {
      ...common,
      function: writtenToWire({
        name,
        artifact: ARTIFACT,
        entry: 'index.mjs',
        ...code,
        ...(preview && { preview }),
      }),
      trial: trial ?? true,
      releaseId: `0-${this.id}-release`,
      secrets: preview && { values: [{ key: 'DB', value: Buffer.from(code.env.VERSION) }] },
    };
    if (code.release !== undefined) await this.#release({ ...request, requestId: `0-${this.id}-start` });
    this.#isChanging = !this.#isCanceled;
    this.#interrupt = async () => {
      const reply = await this.#attempt('cancelDeployment', {
        name,
        requestId: `0-${this.id}-cancel`,
        deploymentId: common.requestId,
      });
      if (reply?.isRegistered === false) this.#isChanging = false;
    };
    const { unchanged } = await this.#call('putFunction', request);
    this.hasChosenCode = unchanged || code.access === undefined;
  }

  /** Changes only the generation that it has read. */
  async #edit(intent: Extract<Intent, { kind: 'access' | 'write' }>, common: Common): Promise<void> {
    const { spec, generation } = await this.#call('getFunction', { name: this.name });
    const settings = { ...spec?.settings };
    if (intent.kind === 'access')
      settings['access'] = this.access = settings['access'] === 'key' ? 'public' : 'key';
    else if (intent.maxBody !== undefined) settings['maxBody'] = intent.maxBody;
    const inherited = { keys: SETTING_NAMES.filter((name) => name !== 'access') };
    this.#isChanging = !this.#isCanceled;
    await this.#call('putFunction', {
      ...common,
      function: spec && { ...spec, settings },
      trial: true,
      ifGeneration: generation,
      ...(intent.kind === 'access' && { inheritedSettings: inherited }),
    });
  }

  async #delete(common: Common): Promise<void> {
    const { name } = this;
    if (name !== NAME)
      await this.#call('closePreview', { ...common, requestId: `0-${this.id}-close`, name: PREVIEW });
    await this.#call('deleteFunction', { ...common, name }).catch((error: unknown) => {
      if (name === NAME || !isBatonError(error, 'not-found')) throw error;
    });
  }

  async #release(request: RequestOf<'startRelease'>): Promise<void> {
    this.releaseAskedMs = this.#cluster.world.nowMs;
    let started = await this.#call('startRelease', request);
    while (started.waitsFor !== '') {
      await this.#cluster.sleep(500);
      started = await this.#call('startRelease', request);
    }
    if (started.run === undefined) return;
    const { id, worker } = started.run;
    this.#interrupt = () => this.#attempt('stopRun', { id, force: false });
    for (let at = 0; ;) {
      const { next, end } = await this.#call('readRun', { name: this.name, id, worker, at });
      if (end !== undefined) return;
      at = next;
    }
  }

  /** Repeats the request at any replica until it has a response. */
  async #call<M extends UnaryMethod>(method: M, request: RequestOf<M>): Promise<ReplyOf<M>> {
    while (!this.#isCanceled) {
      const reply = await this.#attempt(method, request).catch((error: unknown) => {
        if (!isTransient(error) || isStored(error)) throw error;
      });
      if (reply !== undefined && !this.#isCanceled) return reply;
      await this.#cluster.sleep(50);
    }
    throw new BatonError('canceled', 'its client has ended');
  }

  async #attempt<M extends UnaryMethod>(method: M, request: RequestOf<M>): Promise<ReplyOf<M> | void> {
    const { world } = this.#cluster;
    const [replica] = shuffled(world.alive(world.replicas), this.#random);
    if (replica?.service === undefined || replica.controlPlane?.isReady() !== true) return undefined;
    const closed = new Promise<void>((resolve) => replica.process?.onExit(resolve));
    return Promise.race([
      replica.service.call(method, request, false),
      closed,
      this.#cluster.sleep(ATTEMPT_MS),
    ]);
  }
}
