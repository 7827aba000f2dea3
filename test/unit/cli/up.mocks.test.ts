/** What `baton up` does around the start of the cluster, whose processes are not really started. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi, type MockInstance } from 'vitest';
import * as local from '../../../src/hosting/local/local-cluster.ts';
import { processOf, startDetached, stopProcess } from '../../../src/hosting/processes.ts';
import { makeTopology, topologyDefaults, writeTopology } from '../../../src/hosting/local/topology.ts';
import { run } from '../../../src/cli/program.ts';
import { loadLocalCluster } from '../../../src/config/cluster.ts';
import { BatonError } from '../../../src/lib/errors.ts';
import { supervisorDirectory } from '../../../src/hosting/local/supervisor.ts';

vi.mock(import('../../../src/hosting/local/local-cluster.ts'), async (original) => ({
  ...(await original()),
  up: vi.fn<typeof local.up>(),
  down: vi.fn<typeof local.down>(),
}));

const IDLE = ['-e', 'setTimeout(() => undefined, 60_000)', '--'];
let onSignal: MockInstance<typeof process.on>;
let folder: string;
let said: string;

const serving: local.ClusterView = { dir: '', nats: [], replicas: [], dataPlanes: [], workers: [] };

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'baton-up-'));
  said = '';
  onSignal = vi.spyOn(process, 'on').mockReturnValue(process);
  vi.mocked(local.down).mockReset().mockResolvedValue([]);
  writeTopology(folder, await makeTopology(topologyDefaults));
});
afterEach(async () => {
  vi.restoreAllMocks();
  for (const id of ['supervisor', 'w1']) await stopProcess(join(folder, id), 1_000);
  rmSync(folder, { recursive: true });
});

async function up(...flags: string[]): Promise<void> {
  await upAs([process.execPath, ...IDLE], ...flags);
}

/** @param self runs the command line, as a supervisor */
async function upAs(self: readonly string[], ...flags: string[]): Promise<void> {
  const err = (text: string): void => void (said += text);
  const terminal = { out: () => undefined, err, ask: undefined };
  await run({ terminal, version: '0', self, addProcessCommands: () => undefined }, [
    'up',
    '--dir',
    folder,
    ...flags,
  ]);
}

const SCREEN = { columns: 100, rows: 24, hasColor: false };

it.each([
  ['at a terminal', SCREEN, [], true],
  ['with --json', undefined, ['--json'], true],
  ['in a pipe', undefined, [], false],
  ['in a pipe with -o wide', undefined, ['-o', 'wide'], false],
  ['in a pipe with -o yaml', undefined, ['-o', 'yaml'], false],
])('prints the token only to a terminal or as JSON: %s', async (_where, screen, flags, hasToken) => {
  vi.mocked(local.up).mockResolvedValue(serving);
  const print = (text: unknown): void => void (said += String(text));
  const terminal = { out: print, err: print, ask: undefined, screen };
  const argv = ['up', '--detach', '--dir', folder, ...flags];
  await run({ terminal, version: '0', self: [], addProcessCommands: () => undefined }, argv);
  expect(said).toContain('/dashboard/');
  expect(said.includes(loadLocalCluster(folder).tokens.api ?? '')).toBe(hasToken);
  expect(said.includes(`baton dashboard --dir ${folder}`)).toBe(!hasToken);
});

it('has one supervisor, however often it is asked for', async () => {
  vi.mocked(local.up).mockResolvedValue(serving);
  const supervisor = (): number | undefined => processOf(supervisorDirectory(folder))?.pid;
  await up('--detach', '--supervise');
  const first = supervisor();
  expect(first).toBeDefined();
  await up('--detach', '--supervise');
  expect(supervisor()).toBe(first);
});

it.each([
  ['in the foreground', []],
  ['with --detach', ['--detach']],
])('%s a Ctrl-C reaches it while it starts', async (_where, flags) => {
  vi.mocked(local.up).mockImplementation(async (_directory, _options, _progress, signal) => {
    const [, interrupt] = onSignal.mock.calls.find(([name]) => name === 'SIGINT') ?? [];
    interrupt?.();
    throw new BatonError('canceled', signal?.aborted === true ? 'interrupted' : 'not interrupted');
  });
  await up(...flags);
  expect(said).toBe('baton: interrupted\n');
});

it('that cannot start leaves alone what runs: it may be of another that is starting it', async () => {
  vi.mocked(local.up).mockRejectedValue(new BatonError('conflict', 'process 1 is starting the cluster'));
  await up();
  expect(local.down).not.toHaveBeenCalled();
  expect(said).toBe('baton: process 1 is starting the cluster\n');
});

describe('that has started it, but no supervisor', () => {
  const nobody = ['/nowhere/baton'];
  beforeEach(() => void vi.mocked(local.up).mockResolvedValue(serving));

  it('stops it, and reports its own failure', async () => {
    vi.mocked(local.down).mockRejectedValue(new Error('no'));
    await upAs(nobody, '--detach', '--supervise');
    expect(local.down).toHaveBeenCalledOnce();
    expect(said).toMatch(/baton: cannot start \/nowhere\/baton[^\n]*\n$/);
  });

  it('leaves alone what ran before', async () => {
    startDetached(join(folder, 'w1'), { file: process.execPath, args: IDLE });
    await upAs(nobody, '--detach', '--supervise');
    expect(local.down).not.toHaveBeenCalled();
    expect(said).toMatch(/^baton: cannot start/);
  });
});
