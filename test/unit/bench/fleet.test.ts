import { expect, it } from 'vitest';
import { missesOf, type Row, type Settling } from '../../../bench/fleet/result.ts';

const cost = (value: number): Row['deploy'] => ({ ms: { n: 1, p50: 1, p99: 1, max: 1 }, kiB: value });

const idle = {
  corePercent: 1,
  memoryMiB: 1,
  sentKiBPerSecond: 1,
  leaderCorePercent: 1,
  leaderMemoryMiB: 1,
  leaderKiBPerSecond: 1,
  connections: 1,
};

function misses(grows: Row['grows'], last: Partial<Row>, settling?: Settling): string[] {
  const size = { hosts: 4, functions: 100 };
  const commands = { deploy: cost(1), list: cost(1), status: cost(1), backup: cost(1) };
  const first = {
    grows,
    idle,
    failoverMs: 1,
    restartMs: 1,
    restoreMs: 1,
    loadAverage: 0,
    ...size,
    ...commands,
  };
  return missesOf({
    rows: [first, { ...first, ...last }],
    atOnce: { ...size, deployments: 0, errors: [] },
    settling,
  });
}

it('lets a figure grow with the functions, except those of a deployment', () => {
  expect(misses('functions', { functions: 1_000, list: cost(10), deploy: cost(2), restoreMs: 11 })).toEqual([
    'deploy, KiB: 2 × at 1000 functions, above 1.5 ×',
    'restore, ms: 11 × at 1000 functions, above 10 ×',
  ]);
});

it('lets only the connections grow faster than the hosts, which must also settle', () => {
  const settling = {
    hosts: 8,
    watchMs: 1,
    idleElections: 1,
    burstMs: 1,
    burstElections: 0,
    healthyMs: null,
    afterBurst: idle,
  };
  expect(misses('hosts', { hosts: 8, idle: { ...idle, connections: 4, memoryMiB: 3 } }, settling)).toEqual([
    'memory, MiB: 3 × at 8 hosts, above 2 ×',
    '8 idle hosts had an election',
    '8 hosts were not healthy a minute after the burst',
  ]);
});
