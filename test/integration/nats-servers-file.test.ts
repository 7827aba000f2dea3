/** A process follows the NATS servers in its configuration file. */
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { followServers } from '../../src/bin/processes/nats-servers.ts';
import { until } from '../e2e/harness.ts';
import { quiet } from '../unit/system/quiet-logger.ts';

type File = Parameters<typeof followServers>[1];
const load = (path: string): File => JSON.parse(readFileSync(path, 'utf8')) as File;

it('keeps its servers while the file is invalid, and then takes up each list', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'baton-servers-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, 'config.json');
  const replace = (text: string): void => {
    writeFileSync(`${path}.new`, text);
    renameSync(`${path}.new`, path);
  };
  const seen: string[] = [];
  const logger = { ...quiet, warn: (_fields: object, line: string) => void seen.push(line) };
  const first = { nats: { servers: ['n1'] }, queue: { servers: ['q1'] } };
  const lists = followServers(path, first, load, logger);
  lists.bus.onServers?.((servers) => seen.push(`bus ${servers.join()}`));
  lists.queue.onServers?.((servers) => seen.push(`queue ${servers.join()}`));

  replace('{');
  await until('the warning', () => seen.length > 0);
  replace(JSON.stringify({ nats: { servers: ['n1', 'n2'] }, queue: { servers: ['q2'] } }));
  await until('the lists', () => seen.length > 2);

  expect(seen).toEqual([
    'cannot reload the configuration; keeping the current NATS servers',
    'bus n1,n2',
    'queue q2',
  ]);
});
