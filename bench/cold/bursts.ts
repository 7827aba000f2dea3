/** Bursts and rests for a long time, with the memory of each process at the end of each rest. */
import { rssMiB } from '../lib/machine.ts';
import { table } from '../lib/table.ts';
import { Cycle, REST_MS, type Setup } from './cycle.ts';
import type { Callers } from './loads.ts';
import { holds, type NamedRow, type Part } from './result.ts';

const PERIODS = 5;

export async function measureBursts(setup: Setup, burst: Callers, minutes: number): Promise<Part> {
  const cycle = await Cycle.open(setup, 'bursts');
  const { cluster } = cycle;
  const { id: leader, term } = await cluster.untilLeader();
  const processes = Object.entries(cluster.pids()).map(([id, pid]) => ({
    id,
    pid,
    memoryMiB: [] as number[],
  }));
  const rows: NamedRow[] = [];
  for (const endMs = performance.now() + minutes * 60_000; performance.now() < endMs;) {
    const name = `burst ${rows.length + 1}`;
    rows.push({ name, ...(await cycle.measure(burst)) });
    await cluster.pause(REST_MS);
    for (const { pid, memoryMiB } of processes) memoryMiB.push(Math.round(rssMiB(pid)));
    setup.bench.say(
      `${name}, MiB: ${processes.map(({ id, memoryMiB }) => `${id} ${memoryMiB.at(-1)}`).join(', ')}`,
    );
  }
  const elections = (await cluster.untilLeader()).term - term;
  await cluster.close();
  const length = Math.ceil(rows.length / PERIODS);
  const firsts = [...rows.keys()].filter((n) => n % length === 0);
  const memory = table([
    ['most MiB, from burst', ...firsts.map((first) => `${first + 1}`)],
    ...processes.map(({ id, memoryMiB }) => [
      id === leader ? `${id} (leader)` : id,
      ...firsts.map((first) => `${Math.max(...memoryMiB.slice(first, first + length))}`),
    ]),
  ]);
  return {
    ok: holds(rows) && elections === 0,
    rows,
    figures: { bursts: { leader, elections, processes } },
    text: `${memory}  elections: ${elections}\n`,
  };
}
