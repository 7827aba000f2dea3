/** The baseline of a handler: the same `fetch` function on Hono's Node server. Its argument is the port. */
import { serve } from '@hono/node-server';

serve({ fetch: () => new Response('hello'), hostname: '127.0.0.1', port: Number(process.argv[2]) });
