/**
 * Tracks the replicas, workers and data planes that a replica refuses because they are older than the last
 * release (docs/internals/adr/0015-two-versions-side-by-side.md). The Raft driver and the leader's inbox
 * consult it for the messages that they receive.
 *
 *   OG1  Only the version in a message leads to a refusal. From then on, the replica drops the process's
 *        messages and sends it none, until it announces a supported version.
 *   OG2  A refusal is logged once, and is shown only while the process keeps sending.
 */
import { OLDEST_PEER_VERSION, ROLE_NAMES, type VersionedProcess } from '../core/model/capabilities.ts';
import { olderReleaseError } from '../core/model/older-release.ts';
import type { Clock, Logger } from '../ports/system.ts';

type Role = VersionedProcess['role'];

/** A process that is silent for this long has stopped. */
const RUNNING_MS = 5_000;
/** Beyond this number of refused processes, the first is forgotten until its next message with a version. */
const MAX_REFUSED = 10_000;

export class OlderProcesses {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #logger: Pick<Logger, 'error'>;
  /** The time of each refused process's last message, by a name such as `worker w1`. */
  readonly #refused = new Map<string, number>();

  constructor(clock: Pick<Clock, 'now'>, logger: Pick<Logger, 'error'>) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /**
   * Whether a message of this process may be handled. Call this for each message, and drop it otherwise.
   * @param version is undefined if this kind of message has none
   */
  admits(role: Role, id: string, version?: number): boolean {
    const isSupported = version === undefined ? !this.isRefused(role, id) : version >= OLDEST_PEER_VERSION;
    if (!isSupported) this.#refuse(nameOf(role, id));
    else if (this.#refused.size > 0) this.#refused.delete(nameOf(role, id));
    return isSupported;
  }

  isRefused(role: Role, id: string): boolean {
    return this.#refused.size > 0 && this.#refused.has(nameOf(role, id));
  }

  /** Returns the names of the refused processes that are running. */
  running(): string[] {
    const sinceMs = this.#clock.now() - RUNNING_MS;
    return [...this.#refused].filter(([, heardMs]) => heardMs > sinceMs).map(([name]) => name);
  }

  #refuse(name: string): void {
    if (!this.#refused.has(name)) {
      const { message, hint } = olderReleaseError(name);
      this.#logger.error({}, `${message}; ${hint}`);
    }
    this.#refused.set(name, this.#clock.now());
    const [first = ''] = this.#refused.keys();
    if (this.#refused.size > MAX_REFUSED) this.#refused.delete(first);
  }
}

const nameOf = (role: Role, id: string): string => `${ROLE_NAMES[role]} ${id}`;
