/** Cases in which the simulator once reported a violation that was none. */
import { expect, it } from 'vitest';
import { prng } from '../../../src/lib/prng.ts';
import { drawOptions } from '../../sim/options.ts';
import { SimProcess } from '../../sim/process.ts';
import { Scheduler } from '../../sim/scheduler.ts';
import { SimDisk, WitnessedLogStore } from '../../sim/sim-disk.ts';
import { World } from '../../sim/world.ts';
import { IDENTITY } from '../log-file/directory.ts';

it('a directory whose creation a power failure interrupts is not a loss of durability', async () => {
  const found = new Set<string>();
  const violations: string[] = [];
  for (let seed = 0; seed < 60; seed++) {
    const [disk, scheduler] = [new SimDisk(false), new Scheduler()];
    const start = (): [SimProcess, WitnessedLogStore] => {
      const process = new SimProcess('r1', scheduler);
      return [process, new WitnessedLogStore(disk, process, prng(seed), (text) => violations.push(text))];
    };
    const [process, store] = start();
    let syncs = seed % 12;
    disk.drive.onSync = () => {
      if (syncs-- === 0) process.kill();
    };
    void store.open().then(() => store.create(IDENTITY));
    await scheduler.runUntil(1_000);
    process.kill();
    void start()[1]
      .open()
      .then(({ kind }) => found.add(kind));
    await scheduler.runUntil(2_000);
  }
  expect(found).toContain('damaged');
  expect(violations).toEqual([]);
});

it('a replica that stops for a full disk breaks no promise, also if the disk has room again by then', async () => {
  const world = new World({ ...drawOptions(1), replicas: 3 });
  await world.bootstrap();
  for (const replica of world.replicas) world.startReplica(replica);
  await world.scheduler.runUntil(10_000, () => world.leader() !== undefined);
  world.leader()?.process?.kill();
  // The election writes to the other disks. Each is full for one write, which reads the flag twice.
  for (const { disk } of world.alive(world.replicas)) {
    let reads = 2;
    Object.defineProperty(disk.drive, 'full', { get: () => reads-- > 0 });
  }
  await world.scheduler.runUntil(20_000, () => world.leader() !== undefined);
  expect(world.trace.lines.join('\n')).toMatch(/r\d stops: .*no space left/);
  expect(world.violations).toEqual([]);
});
