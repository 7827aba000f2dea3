/**
 * The leader's part in previews, which are temporary copies of functions, named `NAME--PREVIEW`. A tag, which
 * is an alias of a revision, is called by a name of the same form. So the checks here keep a preview and a
 * tag from getting the same name. `PreviewExpiry` is the leader's service that deletes previews when they
 * expire.
 */
import { invalidField } from '../../api/resources/invalid.ts';
import type { Applied, MetadataState } from '../../core/metadata/metadata-state.ts';
import { joinAddress, splitAddress } from '../../core/model/functions/address.ts';
import type { FunctionRecord } from '../../core/model/function.ts';
import type { FunctionSettings } from '../../core/model/functions/settings.ts';
import { BatonError, explain } from '../../lib/errors.ts';
import type { FunctionName, FunctionUid } from '../../lib/ids.ts';
import type { Timer } from '../../ports/system.ts';
import type { Leadership } from '../leader/leadership.ts';
import type { LeaderService } from '../leader/service.ts';

/** The interval at which expiries are checked. The wall clock may jump, so it is polled. */
const POLL_MS = 1_000;
/** The most deletions that are proposed at a time. */
const BATCH = 100;

type Functions = Pick<MetadataState, 'get'>;

/**
 * Checks the deployment of a preview.
 * @param settings the function's settings after the deployment
 * @throws BatonError `invalid-argument`; `conflict` if the name is taken
 */
export function demandValidPreview(
  functions: Functions,
  name: FunctionName,
  { preview, triggers }: FunctionSettings,
  wallMs: number,
): void {
  if (preview === undefined) return;
  const address = splitAddress(name);
  if (address?.which !== preview.name)
    throw invalidField('preview', `${name} does not end in --${preview.name}`, 'use baton deploy --preview');
  if (triggers !== undefined) throw invalidField('triggers', 'a preview has no triggers', 'omit the key');
  if (preview.expiresMs <= wallMs)
    throw invalidField(
      'preview.expiresMs',
      `has passed: the cluster's time is ${new Date(wallMs).toISOString()}`,
      "pass a longer --expires, or correct this machine's clock",
    );
  const current = functions.get(name);
  if (current !== undefined && current.settings?.preview === undefined)
    throw new BatonError('conflict', `${name} exists, and is not a preview`, {
      hint: 'choose another name for the preview',
    });
  if (functions.get(address.name)?.tags.some((tag) => tag.name === preview.name) === true)
    throw new BatonError('conflict', `${name} is the address of a tag of ${address.name}`, {
      hint: `choose another name for the preview, or run baton traffic ${address.name} --untag ${preview.name}`,
    });
}

/** Returns a `conflict` error if a tag has the address of a preview, which would get that tag's requests. */
export function tagRefusalOf(
  functions: Functions,
  name: FunctionName,
  tags: readonly string[],
): BatonError | undefined {
  const taken = tags.find(
    (tag) => functions.get(joinAddress(name, tag) as FunctionName)?.settings?.preview !== undefined,
  );
  if (taken === undefined) return undefined;
  return new BatonError('conflict', `${joinAddress(name, taken)} is the address of a preview`, {
    hint: `choose another tag, or run baton preview delete ${taken}`,
  });
}

export class PreviewExpiry implements LeaderService {
  readonly #term: Leadership;
  readonly #previews = new Map<FunctionUid, FunctionRecord>();
  readonly #deleting = new Set<FunctionUid>();
  #timer: Timer | undefined;

  constructor(term: Leadership) {
    this.#term = term;
  }

  start(): void {
    const { state } = this.#term.raft;
    this.#term.forEach(state.records(), ({ uid }) => this.#note(uid, state.byUid(uid)));
  }

  stop(): void {
    this.#timer?.cancel();
  }

  applied({ change }: Applied): void {
    if (change !== undefined) this.#note(change.uid, change.record);
  }

  #note(uid: FunctionUid, record: FunctionRecord | undefined): void {
    if (record?.settings?.preview === undefined) return void this.#previews.delete(uid);
    this.#previews.set(uid, record);
    this.#timer ??= this.#term.ports.clock.after(POLL_MS, () => this.#poll());
  }

  #poll(): void {
    const { clock } = this.#term.ports;
    // Nothing expires while the leader's wall clock may still be wrong after its start.
    const wallMs = this.#term.awaitsClocks ? 0 : clock.wall();
    const expire = (record: FunctionRecord): void => {
      const isDue = (record.settings?.preview?.expiresMs ?? Infinity) <= wallMs;
      if (isDue && !this.#deleting.has(record.uid) && this.#deleting.size < BATCH) void this.#delete(record);
    };
    this.#term.forEach(this.#previews.values(), expire, () => {
      this.#timer = this.#previews.size === 0 ? undefined : clock.after(POLL_MS, () => this.#poll());
    });
  }

  /**
   * Deletes an expired preview. A deployment that renews it meanwhile changes the generation, and wins. After
   * a failure, the next poll tries again.
   */
  async #delete({ uid, name, generation }: FunctionRecord): Promise<void> {
    const { raft, ports } = this.#term;
    const requestId = { base: raft.state.appliedIndex, nonce: `expiry-${uid}-${generation}` };
    this.#deleting.add(uid);
    try {
      const outcome = await raft.propose(
        { kind: 'delete-function', requestId, name, ifGeneration: generation },
        '',
      );
      if (outcome.kind === 'deleted' && !this.#term.isOver)
        this.#term.event('preview-expired', name, 'deleted with its secrets', name);
    } catch (error) {
      ports.logger.warn({ function: name, error: explain(error) }, 'cannot delete an expired preview');
    } finally {
      this.#deleting.delete(uid);
    }
  }
}
