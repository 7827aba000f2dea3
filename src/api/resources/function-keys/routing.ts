/**
 * The schemas of the function keys that data planes read, such as timeouts and concurrency. document.ts
 * combines them with the other keys. The texts in `meta` become the rows of docs/reference/function-keys.md.
 */
import { z } from 'zod';
import { LOAD_BALANCING, type FunctionSpec } from '../../../core/model/function.ts';
import { FIXED_DEFAULTS } from '../../../core/model/functions/set-keys.ts';
import { whole, type Schemas } from './schemas.ts';

/**
 * The headers that cannot be an `affinityHeader`. Proxies and clients act on them, so their values must stay
 * as they are.
 */
const RESERVED_HEADER =
  /^(?:(?:set-)?cookie|host|location|date|etag|vary|cache-control|connection|keep-alive|upgrade|te|trailer|transfer-encoding|authorization|x-call-id|x-real-ip|(?:content|grpc|sec|x-baton|x-forwarded)-.*)$/;

export type RoutingKeys = FunctionSpec['routing'];

export const routing: Schemas<RoutingKeys> = {
  timeoutMs: whole(1, 3_600_000).default(FIXED_DEFAULTS.timeoutMs).meta({
    section: 'Requests',
    description:
      "[Time until the response headers](../functions/servers.md#timeouts). gRPC calls use the caller's deadline instead.",
  }),
  queueTimeoutMs: whole(1, 600_000).default(FIXED_DEFAULTS.queueTimeoutMs).meta({
    section: 'Requests',
    description: 'Longest [wait for a free sandbox](../functions/servers.md#timeouts).',
  }),
  concurrency: whole(0, 10_000).default(FIXED_DEFAULTS.concurrency).meta({
    section: 'Requests',
    description: 'Hard limit of requests in flight per sandbox, across all data planes; 0: no limit.',
  }),
  loadBalancing: z.enum(LOAD_BALANCING).default(FIXED_DEFAULTS.loadBalancing).meta({
    section: 'Requests',
    description:
      "How a data plane chooses among a revision's sandboxes; the default prefers [near ones](requests.md#the-choice-of-a-sandbox); `cookie` gives [session affinity](../functions/scaling.md#session-affinity).",
  }),
  bufferBodyMiB: whole(0, 64).optional().meta({
    section: 'Requests',
    description:
      'A [request body without a length](requests.md#bodies) is buffered up to this size, and gets a `Content-Length`. `baton deploy` sets 16 for WSGI applications.',
    byDefault: '0',
  }),
  affinityHeader: z
    .string()
    .regex(/^[\w-]{1,128}$/, 'write the name of a header, such as Mcp-Session-Id')
    .toLowerCase()
    .refine(
      (name) => !RESERVED_HEADER.test(name),
      'name a header of the application, such as Mcp-Session-Id; for a cookie, use loadBalancing: cookie',
    )
    .optional()
    .meta({
      section: 'Requests',
      description:
        'A header in which the function assigns session ids, such as `Mcp-Session-Id`; it gives [affinity by that header](../functions/scaling.md#session-affinity).',
      range: "a header's name",
    }),
  web: z.boolean().optional().meta({
    section: 'Commands and processes',
    description: '`false`: the function has only processes, and requests get 404.',
    byDefault: '`true`',
  }),
  stopFirst: z.boolean().optional().meta({
    section: 'Scaling',
    description:
      '[One sandbox at most](../functions/data.md#one-instance), which exits before the next starts; sets `max` to 1.',
    byDefault:
      '`true` with a [writable volume](../functions/data.md#one-instance), unless `min` or `max` is above 1',
  }),
};
