import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { afterAll, afterEach, expect, it, vi } from 'vitest';
import { newSecret } from '../../../src/api/resources/credentials/token-secret.ts';
import { Context } from '../../../src/cli/context.ts';
import { makeTopology, topologyDefaults, writeTopology } from '../../../src/hosting/local/topology.ts';

const dir = mkdtempSync(join(tmpdir(), 'baton-token-'));
const cluster = await makeTopology({ ...topologyDefaults, basePort: 10_000 });
writeTopology(dir, cluster);
afterEach(() => void vi.unstubAllEnvs());
afterAll(() => rmSync(dir, { recursive: true }));

const OWN = cluster.tokens.api ?? 'missing';
const NAMED = newSecret();
const replica = `${cluster.host}:${cluster.replicas[0]?.grpc}`;

it.each([
  ['the cluster’s token', {}, '', OWN],
  ['it to a replica that --server names', { server: [replica] }, '', OWN],
  ['no token if --server also names another server', { server: [replica, '127.0.0.1:1'] }, '', undefined],
  ['the cluster’s token although BATON_TOKEN has another root token', {}, 'of-another-cluster', OWN],
  ['a named token from BATON_TOKEN', {}, NAMED, NAMED],
  ['any token from --token', { token: 'given' }, NAMED, 'given'],
])('a command beside a local cluster sends %s', (_title, flags, variable, expected) => {
  vi.stubEnv('BATON_TOKEN', variable);
  const command = new Command();
  for (const [name, value] of Object.entries({ dir, ...flags })) command.setOptionValue(name, value);
  const terminal = { out: () => undefined, err: () => undefined, ask: undefined };
  expect(new Context(terminal, command).token).toBe(expected);
});
