/** Finds or creates the stream of a cluster's calls. */
import { randomBytes } from 'node:crypto';
import type { StreamInfo } from '@nats-io/jetstream';
import { BatonError, explain } from '../../lib/errors.ts';
import type { Logger } from '../../ports/system.ts';
import { codeOf, CODES, type Session } from './connection.ts';

export const IDENTITY_KEY = 'baton.identity';
/** JetStream's maximum. */
const MAX_REPLICAS = 5;

export interface StreamSettings {
  readonly cluster: string;
  readonly maxBytes: number;
  /** Undefined: one per server. */
  readonly replicas: number | undefined;
  /** An existing stream is changed to these settings. */
  readonly isEnforced: boolean;
}

export class QueueStream {
  readonly name: string;
  /** Of its subjects, with the final dot. */
  readonly prefix: string;
  readonly #settings: StreamSettings;
  readonly #servers: number;
  readonly #logger: Logger;
  #isChecked = false;

  constructor(settings: StreamSettings, servers: number, logger: Logger) {
    this.name = `baton-${settings.cluster}`;
    this.prefix = `queue.${settings.cluster}.`;
    this.#settings = settings;
    this.#servers = servers;
    this.#logger = logger;
  }

  async info(session: Session): Promise<StreamInfo> {
    const info = await session.manager.streams.info(this.name).catch((error: unknown) => {
      if (codeOf(error) === CODES.streamNotFound) return this.#create(session);
      throw error;
    });
    // Without a leader, any replica answers, possibly with an old state.
    if (info.config.num_replicas > 1 && !info.cluster?.leader)
      throw new BatonError('unavailable', 'the queue is unavailable: its stream has no leader');
    return this.#settings.isEnforced && !this.#isChecked ? this.#enforce(session, info) : info;
  }

  /** A server does not announce the size of its cluster, and a process may know only one of its servers. */
  #replicas({ connection }: Session): number {
    const perServer = this.#servers === 1 ? 3 : Math.min(this.#servers, MAX_REPLICAS);
    return this.#settings.replicas ?? (connection.info?.cluster ? perServer : 1);
  }

  async #create(session: Session): Promise<StreamInfo> {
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
        num_replicas: this.#replicas(session),
        allow_msg_ttl: true,
        metadata: { [IDENTITY_KEY]: randomBytes(16).toString('hex') },
      });
      this.#logger.info(
        { stream: this.name, replicas: info.config.num_replicas },
        'created the stream of the queue',
      );
      return info;
    } catch (error) {
      // Another process was first.
      if (codeOf(error) === CODES.streamExists) return streams.info(this.name);
      throw error;
    }
  }

  /** Only an explicit setting lowers the number of replicas, and no setting lowers the size below the stored bytes: NATS would drop records. */
  async #enforce(session: Session, info: StreamInfo): Promise<StreamInfo> {
    const { maxBytes, replicas } = this.#settings;
    const { config, state } = info;
    const wanted = {
      max_bytes: maxBytes < config.max_bytes && state.bytes > maxBytes / 2 ? config.max_bytes : maxBytes,
      num_replicas: replicas ?? Math.max(config.num_replicas, this.#replicas(session)),
    };
    this.#isChecked = wanted.max_bytes === maxBytes;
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
