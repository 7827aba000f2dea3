import { defineConfig, type TestProjectInlineConfiguration, type ViteUserConfig } from 'vitest/config';
import { Sequencer } from './test/setup/sequencer.ts';

type Options = NonNullable<TestProjectInlineConfiguration['test']>;

const e2e = (...names: readonly string[]): string[] => names.map((name) => `test/e2e/${name}.test.ts`);

/** Long runs, and the tests of the test tools. */
const LONG = [
  'test/{unit,property,sim}/**/*.long.test.ts',
  'test/mutants/**/*.test.ts',
  'test/unit/{bench,chaos,mutants,sim}/**/*.test.ts',
  'test/unit/house/{commit,flags,layers,parts,result-file}.test.ts',
];
/** These change globals for good. The other logic tests share processes, so each module is loaded and optimized once. */
const ISOLATED = ['test/unit/runtime/**/*.test.ts'];
/** These package projects or start programs, but need no cluster. */
const PROGRAMS = [
  'test/{unit/packaging,golden/projects,property/sites}/**/*.test.ts',
  'test/unit/cli/{completion,default-name,project,revisions,ticker}.test.ts',
  'test/unit/docs/types.test.ts',
  'test/unit/local/processes.test.ts',
  'test/unit/system/{clock,logger}.test.ts',
];
/** These start programs too, and replace modules, which needs Vite's module runner. */
const MOCKING = ['test/unit/{cli,local}/up.test.ts'];
const LONG_SYSTEM = ['test/{integration,e2e}/**/*.long.test.ts'];
const FAILOVER = e2e('leader-kill');
/** These only deploy and call functions of their own, so one cluster serves them all. */
const SHARED = e2e(
  'async',
  'broken-releases',
  'builds',
  'call-access',
  'database',
  'formats',
  'grpc',
  'habits',
  'hanging',
  'metrics',
  'previews',
  'remembered',
  'routes',
  'runs',
  'shop',
  'volumes',
);
/** These count on a stable leader under load, or inspect the whole host. */
const EXCLUSIVE = [
  // Chromium aborts its connects with ERR_NETWORK_CHANGED whenever a jail of another test gets an address.
  ...e2e('dashboard'),
  ...e2e('host-commands', 'hosts', 'isolation', 'partitions'),
  'test/integration/jail/doctor.test.ts',
  'test/integration/nats-moves.test.ts',
];

/** Every start of Node would read these certificates, which only downloads need. */
const NO_AUTHORITIES = { NODE_EXTRA_CA_CERTS: '' };
const BUILD = 'test/setup/build.ts';
const SERVERS = 'test/setup/servers.ts';

const SETUP = ['patience', 'port-range', 'restore', 'user-files'].map((name) => `test/setup/${name}.ts`);

/** For processes that run many files. The cores are busy, so helper threads only add work. */
const V8_FLAGS = [
  '--max-semi-space-size=32',
  '--single-threaded-gc',
  '--v8-pool-size=1',
  '--no-memory-reducer',
  '--no-allocation-site-pretenuring',
  '--no-flush-bytecode',
];
const STRIP_TYPES = ['--import', new URL('test/setup/strip-types.mjs', import.meta.url).href];

/** Their steps bound these tests, so the timeout only catches a hang. */
const logic: Options = { env: NO_AUTHORITIES, maxWorkers: 2, testTimeout: 300_000 };
/** Node imports the modules itself, so a test cannot replace them or their exports. */
const native: Options = {
  ...logic,
  execArgv: STRIP_TYPES,
  experimental: { viteModuleRunner: false, nodeLoader: false },
};
const sharing: Options = {
  ...native,
  execArgv: [...V8_FLAGS, ...STRIP_TYPES],
  isolate: false,
  setupFiles: [...SETUP, 'test/setup/logic.ts'],
};
const processes: Options = { globalSetup: [BUILD] };
const system: Options = {
  globalSetup: [BUILD, SERVERS],
  // See `TestCluster.run`. The other tiers start a process for every command.
  env: { ...NO_AUTHORITIES, BATON_TEST_IN_PROCESS: '1' },
};
/** End-to-end files are only clients of a cluster, so they share processes, and the command line is loaded and optimized once. */
const clients: Options = { ...system, maxWorkers: 3, isolate: false };

/**
 * Groups run one after the other. The projects of a group share one queue, in the order of their names, so no process idles while
 * a project's last file ends. package.json combines projects into tiers (docs/internals/testing.md).
 */
const GROUPS: readonly Readonly<Record<string, Options>>[] = [
  {
    logic: {
      ...sharing,
      include: ['test/{unit,golden,property,sim}/**/*.test.ts'],
      exclude: [...LONG, ...ISOLATED, ...PROGRAMS, ...MOCKING],
    },
    'logic-isolated': { ...native, include: ISOLATED },
  },
  // On a busy machine, `baton up` alone may wait for five minutes.
  { failover: { ...processes, include: FAILOVER, hookTimeout: 360_000 } },
  { 'system-exclusive': { ...system, maxWorkers: 1, include: EXCLUSIVE } },
  {
    'system-integration': {
      ...system,
      maxWorkers: 3,
      include: ['test/integration/**/*.test.ts', ...MOCKING],
      exclude: [...LONG_SYSTEM, ...EXCLUSIVE],
    },
    'system-parallel': {
      ...clients,
      include: ['test/e2e/**/*.test.ts'],
      exclude: [...LONG_SYSTEM, ...FAILOVER, ...SHARED, ...EXCLUSIVE],
    },
    'system-shared': {
      ...clients,
      include: SHARED,
      globalSetup: [BUILD, SERVERS, 'test/setup/shared-cluster.ts'],
    },
    // Last, because its files are the shortest.
    'system-unit': { ...sharing, maxWorkers: 3, include: PROGRAMS, exclude: LONG },
  },
  { 'long-logic': { ...logic, include: LONG } },
  { 'long-system': { ...processes, maxWorkers: 1, include: LONG_SYSTEM } },
];

const config: ViteUserConfig = defineConfig({
  test: {
    sequence: { sequencer: Sequencer },
    projects: GROUPS.flatMap((group, groupOrder) =>
      Object.entries(group).map(([name, options]) => ({
        test: {
          name,
          pool: 'forks',
          testTimeout: 60_000,
          hookTimeout: 180_000,
          expect: { poll: { timeout: 30_000 } },
          setupFiles: SETUP,
          sequence: { groupOrder },
          ...options,
        },
      })),
    ),
  },
});

export default config;
