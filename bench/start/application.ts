/**
 * A small real application, Hono with zod, whose bundle has 0.8 MB. The same kind of server runs under plain
 * Node as its baseline.
 */
import { mkdtempSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { packageRoot } from '../../src/hosting/package-root.ts';
import type { Subject } from './subjects.ts';

const APPLICATION = `import { Hono } from 'hono';
import { z } from 'zod';
const Query = z.object({ name: z.string().max(100).default('world') });
const Order = z.object({ email: z.email(), items: z.array(z.object({ id: z.uuid(), count: z.int().min(1) })) });
export default new Hono()
  .get('/', (c) => c.json({ hello: Query.parse(c.req.query()).name }))
  .post('/orders', async (c) => c.json(Order.parse(await c.req.json()), 201));
`;
const SERVER = `import { serve } from '@hono/node-server';
import application from './application.mjs';
serve({ fetch: application.fetch, hostname: '127.0.0.1', port: Number(process.argv[2]) });
`;

/** It uses the packages of this checkout. @returns the path of its handler */
export function writeApplication(parent: string): string {
  const directory = mkdtempSync(join(parent, 'application-'));
  symlinkSync(join(packageRoot(), 'node_modules'), join(directory, 'node_modules'));
  writeFileSync(join(directory, 'application.mjs'), APPLICATION);
  return join(directory, 'application.mjs');
}

/** Bundled as baton does it, and with Node's compile cache. */
export async function underPlainNode(handler: string): Promise<Pick<Subject, 'byHand'>> {
  const directory = join(handler, '..');
  const outfile = join(directory, 'server.mjs');
  const stdin = { contents: SERVER, resolveDir: directory };
  await build({ stdin, outfile, bundle: true, platform: 'node', format: 'esm' });
  return cachingNode(outfile);
}

/**
 * The server is killed, so it writes its cache right after its load. Node 20 has none.
 * @param server takes its port as an argument
 */
export function cachingNode(server: string): Pick<Subject, 'byHand'> {
  const loader = `${server}.cached.cjs`;
  writeFileSync(
    loader,
    `const Module = require('node:module');
Module.enableCompileCache?.(__filename + '.d');
require(${JSON.stringify(server)});
Module.flushCompileCache?.();`,
  );
  return { byHand: (port) => [process.execPath, loader, String(port)] };
}
