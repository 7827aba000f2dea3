/** The call store of a replica or a data plane. It connects when it is first used. */
import { JetStreamCallStore } from '../../adapters/jetstream/call-store.ts';
import type { NatsClient } from '../../config/common.ts';
import { QUEUE_MIB, queueClient, type QueueAccess, type QueueSettings } from '../../config/queue.ts';
import type { CallStore } from '../../ports/call-store.ts';
import type { Logger } from '../../ports/system.ts';
import { Identity } from '../../tls/identity.ts';

const MIB = 1_048_576;

/** @param settings a replica has them, and applies them to an existing stream */
export function callStoreOf(
  {
    cluster,
    nats,
    queue,
  }: { readonly cluster: string; readonly nats: NatsClient; readonly queue: QueueAccess },
  busIdentity: Identity | undefined,
  logger: Logger,
  settings?: QueueSettings,
): CallStore {
  const client = queueClient(nats, queue);
  const { tls } = queue;
  const identity = tls === 'none' ? undefined : tls === undefined ? busIdentity : new Identity(tls, logger);
  return new JetStreamCallStore(
    { ...client, name: client.user, identity },
    {
      cluster,
      maxBytes: (settings?.maxMiB ?? QUEUE_MIB) * MIB,
      replicas: settings?.replicas,
      isEnforced: settings !== undefined,
    },
    logger,
  );
}
