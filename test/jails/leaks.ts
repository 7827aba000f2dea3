/**
 * `npm run test:leaks [-- --sandboxes 200 --clones 100 --rounds 10 --cells 128 --oci-runtime crun --json
 * FILE]`: one worker's driver starts so many jails and clones and ends them, again and again. Templates end
 * before their clones in every third round. In every second round it pauses them first, and resumes half; at
 * its own end it has paused ones too. Exit code 1: after a round it holds more than after its first two
 * sandboxes, or anything after its own end. A second driver then does the same with a full reserve of stem
 * cells.
 */
import { isDeepStrictEqual } from 'node:util';
import { count, flagsOf, resultFiles, runBench, writeJson } from '../../bench/lib/program.ts';
import { table } from '../../bench/lib/table.ts';
import { examineHost, notIsolated } from '../../src/sandbox/jail/checks/host.ts';
import { makeBench } from '../integration/drivers/harness.ts';
import {
  atRest,
  cloneMany,
  endAll,
  endTemplates,
  holdingsOf,
  NOTHING,
  pauseAll,
  startMany,
} from './holdings.ts';
import { cycleReserve } from './reserve.ts';

/**
 * A jail's port is in a network of its own, and only has to differ from those of other workers of this host.
 */
const PORTS = { from: 40_000, to: 49_999 };

await runBench('test:leaks', async ({ say, atEnd }) => {
  const flags = flagsOf({
    sandboxes: { type: 'string', default: '200' },
    clones: { type: 'string', default: '100' },
    rounds: { type: 'string', default: '10' },
    cells: { type: 'string', default: '128' },
    'oci-runtime': { type: 'string', default: 'crun' },
    json: { type: 'string' },
  });
  const [sandboxes, rounds] = [count('sandboxes', flags.sandboxes), count('rounds', flags.rounds)];
  const { json } = resultFiles(flags);
  const jail = { runtime: flags['oci-runtime'] };
  const host = await examineHost(jail);
  if (!host.canIsolate) throw notIsolated(host);
  const bench = await makeBench({ stemCells: 0, ports: PORTS, jail });
  atEnd(() => bench.remove());
  const first = await startMany(bench, 2);
  const look = holdingsOf(first[0]?.address ?? '');
  // gVisor has no clones. The first ones bring files that stay.
  const clones = jail.runtime.includes('runsc') ? 0 : count('clones', flags.clones);
  const firstClones = await cloneMany(bench, Math.min(clones, 4));
  endTemplates(bench, firstClones);
  await endAll(bench, await pauseAll(bench, [...first, ...firstClones]));
  const before = await atRest(look);
  const rows: object[] = [{ when: 'before', ...before }];
  let ok = true;
  for (let round = 1; round <= rounds; round++) {
    say(`round ${round} of ${rounds}`);
    const cloned = await cloneMany(bench, clones);
    const all = [...(await startMany(bench, sandboxes)), ...cloned];
    if (round === 1) rows.push({ when: `with ${all.length} sandboxes`, ...(await atRest(look)) });
    if (round % 3 === 0) endTemplates(bench, cloned);
    await endAll(bench, round % 2 === 0 ? await pauseAll(bench, all) : all);
    endTemplates(bench, cloned);
    const after = await atRest(look);
    rows.push({ when: `after round ${round}`, ...after });
    ok &&= isDeepStrictEqual(after, before);
  }
  await pauseAll(bench, [...(await startMany(bench, 4)), ...(await cloneMany(bench, Math.min(clones, 4)))]);
  await bench.driver.close();
  await atRest(look);
  rows.push({ when: 'after the worker', ...look() });
  ok &&= isDeepStrictEqual(look(), NOTHING);
  say('a reserve of stem cells');
  const second = await makeBench({ stemCells: 2, hasReserve: true, ports: PORTS, jail });
  atEnd(() => second.remove());
  const reserve = await cycleReserve(second, count('cells', flags.cells));
  rows.push(...reserve.rows);
  ok &&= reserve.ok;
  process.stdout.write(
    table([['', ...Object.keys(before)], ...rows.map((row) => Object.values(row).map(String))]),
  );
  writeJson(json, { ok, rows });
  return ok;
});
