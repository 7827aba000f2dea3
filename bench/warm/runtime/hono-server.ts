/** `node hono-server.js PORT MODULE`: Hono's Node server around the module's handler. */
import { serve } from '@hono/node-server';

const [port = '', module = ''] = process.argv.slice(2);
const { default: handler } = (await import(module)) as { default: { fetch: () => Response } };
serve({ fetch: handler.fetch, hostname: '127.0.0.1', port: Number(port) });
