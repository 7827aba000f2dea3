/**
 * The most that a compile cache could save a program: an Express server under plain Node, with and without
 * one. It needs npm's registry.
 */
import { execSync } from 'node:child_process';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Bench } from '../lib/program.ts';
import { cachingNode } from './application.ts';
import { startRow, type StartRow } from './result.ts';
import { startByHand, type Sample } from './starts.ts';

const SERVER = `const express = require('express');
express()
  .use(express.json())
  .get('/', (request, response) => response.json({ hello: 'world' }))
  .listen(Number(process.argv[2]), '127.0.0.1');
`;

export async function measureProgram(bench: Bench, times: number): Promise<readonly StartRow[]> {
  const cwd = mkdtempSync(join(bench.directory, 'express-'));
  const server = join(cwd, 'server.cjs');
  writeFileSync(server, SERVER);
  execSync('npm init --yes && npm install --no-audit express', { cwd, stdio: 'pipe' });
  const plain = { byHand: (port: number): string[] => [process.execPath, server, String(port)] };
  const caching = cachingNode(server);
  await startByHand(caching, 0);
  const compiled: Sample[] = [];
  const cached: Sample[] = [];
  for (let i = 0; i < times; i++) {
    compiled.push(await startByHand(plain, 0));
    cached.push(await startByHand(caching, 0));
  }
  return [
    startRow('Express, plain Node', compiled),
    startRow('Express, plain Node with its compile cache', cached),
  ];
}
