/** The settings of the queue of asynchronous calls. */
import * as z from 'zod';
import type { TlsFiles } from '../tls/files.ts';
import { natsShape, orUndefined, tlsFilesField, type NatsClient } from './common.ts';
import type { ParseContext } from './parse.ts';

/**
 * How a process reaches the queue. Each key that is undefined follows from its connection to the bus: see
 * {@link queueClient}.
 */
export interface QueueAccess {
  readonly servers: readonly string[] | undefined;
  readonly user: string | undefined;
  readonly password: string | undefined;
  /** `none`: the queue's servers have no TLS although the bus has. */
  readonly tls: TlsFiles | 'none' | undefined;
  /** `nats.servers` lists all servers, and their number changes: the leader sets the copies of the stream. */
  readonly elastic: boolean | undefined;
}

export interface QueueSettings extends QueueAccess {
  /** Copies of the stream. Undefined: one per server. */
  readonly replicas: number | undefined;
  readonly maxMiB: number;
}

export const QUEUE_MIB = 4_096;

function accessShape(context: ParseContext): { [Key in keyof QueueAccess]: z.ZodType<QueueAccess[Key]> } {
  return {
    servers: orUndefined(natsShape.servers).meta({
      description:
        '[NATS servers of the queue](../operate/other-installations.md#separate-servers-for-the-queue), if it has its own.',
      range: '1–16 URLs',
      byDefault: '`nats.servers`',
    }),
    user: orUndefined(natsShape.user).meta({
      description: 'NATS user in an account with JetStream.',
      byDefault: '`queue-` and `nats.user`',
    }),
    password: orUndefined(natsShape.password).meta({
      description: 'Password of `queue.user`.',
      range: 'a secret',
      byDefault: '`nats.password`',
    }),
    tls: orUndefined(z.union([z.literal('none'), tlsFilesField(context)])).meta({
      description: "TLS for the queue's servers. `none` does not apply to `tls://` URLs.",
      range: '`{ ca, cert, key }` or `none`',
      byDefault: '`tls`',
    }),
    elastic: orUndefined(z.boolean()).meta({
      description:
        'The [number of NATS servers changes](../operate/repairs.md#the-queue), and `nats.servers` lists all. `baton host` sets it.',
      byDefault: '`false`',
    }),
  };
}

export function queueAccessField(context: ParseContext): z.ZodType<QueueAccess> {
  return z.strictObject(accessShape(context)).prefault({} as QueueAccess);
}

export function queueField(context: ParseContext): z.ZodType<QueueSettings> {
  return z
    .strictObject({
      ...accessShape(context),
      replicas: orUndefined(z.int().min(1).max(5)).meta({
        description: "Copies of the queue's stream.",
        byDefault: 'one per server',
      }),
      maxMiB: z
        .int()
        .min(64)
        .max(1_000_000)
        .default(QUEUE_MIB)
        .describe('Size of the stream on each server: waiting calls, results and dead letters.'),
    })
    .prefault({} as QueueSettings);
}

/** By default the queue is on the servers of the bus, in the account that deploy/nats.conf gives it. */
export function queueClient(nats: NatsClient, queue: Partial<QueueAccess>): NatsClient {
  return {
    servers: queue.servers ?? nats.servers,
    user: queue.user ?? `queue-${nats.user}`,
    password: queue.password ?? nats.password,
  };
}
