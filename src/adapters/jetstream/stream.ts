/** Finds or creates the stream of a cluster's calls. */
import { createHash, randomBytes } from 'node:crypto';
import type { StreamInfo } from '@nats-io/jetstream';
import { explain } from '../../lib/errors.ts';
import type { Logger } from '../../ports/system.ts';
import { codeOf, CODES, type Session } from './connection.ts';
import { NO_LEADER } from './requests.ts';

export const IDENTITY_KEY = 'baton.identity';
/** JetStream's maximum. */
export const MAX_REPLICAS = 5;

export const streamNameOf = (cluster: string): string => `baton-${cluster}`;

/** nats-server 2.9 does not know them, and drops them. */
const newerSettings = (identity: Buffer): Pick<StreamInfo['config'], 'allow_msg_ttl' | 'metadata'> => ({
  allow_msg_ttl: true,
  metadata: { [IDENTITY_KEY]: identity.toString('hex') },
});

export interface StreamSettings {
  readonly cluster: string;
  readonly maxBytes: number;
  /** Undefined: one per server. */
  readonly replicas: number | undefined;
  /** An existing stream is changed to these settings. */
  readonly isEnforced: boolean;
  /** The list of servers is complete, and servers.ts sets the copies of an existing stream. */
  readonly isElastic?: boolean | undefined;
}

export class QueueStream {
  readonly name: string;
  /** Of its subjects, with the final dot. */
  readonly prefix: string;
  readonly #settings: StreamSettings;
  readonly #servers: () => number;
  readonly #logger: Logger;
  /** The number of servers for which the stream was last found to have its settings. */
  #checkedFor: number | undefined;

  constructor(settings: StreamSettings, servers: () => number, logger: Logger) {
    this.name = streamNameOf(settings.cluster);
    this.prefix = `queue.${settings.cluster}.`;
    this.#settings = settings;
    this.#servers = servers;
    this.#logger = logger;
  }

  async info(session: Session): Promise<StreamInfo> {
    const info = await session.manager.streams.info(this.name).catch((error: unknown) => {
      if (codeOf(error) === CODES.streamNotFound) return this.#create(session, this.#replicas(session));
      throw error;
    });
    // Without a leader, any replica answers, possibly with an old state.
    if (info.config.num_replicas > 1 && !info.cluster?.leader) throw new Error(NO_LEADER);
    if (this.#lacksNewerSettings(info)) {
      // Several processes may do this at once, and must choose the same identity.
      const identity = createHash('sha256').update(info.created).digest().subarray(0, 16);
      return session.manager.streams.update(this.name, newerSettings(identity));
    }
    const isChecked = this.#checkedFor === this.#servers();
    return this.#settings.isEnforced && !isChecked ? this.#enforce(session, info) : info;
  }

  /** Baton created it during an upgrade of NATS, while an old server led JetStream. */
  #lacksNewerSettings({ config }: StreamInfo): boolean {
    const isOwn = config.subjects?.join() === `${this.prefix}>` && config.max_msgs_per_subject === 1;
    return isOwn && config.metadata?.[IDENTITY_KEY] === undefined;
  }

  /** A server does not announce the size of its cluster, and a process may know only one of its servers. */
  #replicas({ connection }: Session): number {
    const { replicas, isElastic } = this.#settings;
    const servers = this.#servers();
    if (isElastic) return Math.min(servers, replicas ?? MAX_REPLICAS);
    const perServer = servers === 1 ? 3 : Math.min(servers, MAX_REPLICAS);
    return replicas ?? (connection.info?.cluster ? perServer : 1);
  }

  async #create(session: Session, replicas: number): Promise<StreamInfo> {
    const { streams } = session.manager;
    try {
      const info = await streams.add({
        name: this.name,
        subjects: [`${this.prefix}>`],
        storage: 'file',
        retention: 'limits',
        discard: 'new',
        max_msgs_per_subject: 1,
        max_bytes: this.#settings.maxBytes,
        num_replicas: replicas,
        ...newerSettings(randomBytes(16)),
      });
      this.#logger.info(
        { stream: this.name, replicas: info.config.num_replicas },
        'created the stream of the queue',
      );
      return info;
    } catch (error) {
      // Another process was first.
      if (codeOf(error) === CODES.streamExists) return streams.info(this.name);
      // A listed server has not joined yet, or has left.
      if (codeOf(error) === CODES.noPeers && this.#settings.isElastic && replicas > 1)
        return this.#create(session, replicas - 1);
      throw error;
    }
  }

  /**
   * Only an explicit setting lowers the number of replicas, and no setting lowers the size below the stored
   * bytes: NATS would drop records.
   */
  async #enforce(session: Session, info: StreamInfo): Promise<StreamInfo> {
    const { maxBytes, replicas, isElastic } = this.#settings;
    const { config, state } = info;
    const copies = replicas ?? Math.max(config.num_replicas, this.#replicas(session));
    const wanted = {
      max_bytes: maxBytes < config.max_bytes && state.bytes > maxBytes / 2 ? config.max_bytes : maxBytes,
      num_replicas: isElastic ? config.num_replicas : copies,
    };
    if (wanted.max_bytes === maxBytes) this.#checkedFor = this.#servers();
    if (wanted.max_bytes === config.max_bytes && wanted.num_replicas === config.num_replicas) return info;
    return session.manager.streams.update(this.name, wanted).catch((error: unknown) => {
      this.#logger.warn(
        { stream: this.name, ...wanted, error: explain(error) },
        'cannot change the stream of the queue',
      );
      return info;
    });
  }
}
