/**
 * `npm run bench:start [-- --rounds 30 --warm-up 20 --json FILE --svg FILE]`: from zero to the first byte through a data plane, one start at
 * a time, beside the same programs started by hand. A round has one start of each kind.
 *
 * Exit code 1: a JavaScript function or an image starts later than wanted; or this host has no jails.
 *
 * Not measured: fetching code, pulling images, several starts at once.
 */
import { writeFileSync } from 'node:fs';
import { examineHost, notIsolated } from '../../src/sandbox/jail/host.ts';
import { describeMachine, loadAverage } from '../lib/machine.ts';
import { count, flagsOf, resultFiles, runBench, whole, writeJson } from '../lib/program.ts';
import { demandPrograms } from '../lib/programs.ts';
import { resultOf, startSvg, startTable, type Round } from './result.ts';
import { startByHand, StartCluster } from './starts.ts';
import { imageIn, javascriptIn } from './subjects.ts';

/** Before each start, so that the worker has removed the last sandbox and prepared the next jail. */
const REST_MS = 400;
/** A stem cell is replaced a second after the last start; that must not slow down the start by hand. */
const POOL_RESTS = 4;
/** Node reads it when it boots, so no stem cell can take the function. */
const FRESH_PROCESS = { UV_THREADPOOL_SIZE: '4' };

await runBench('bench:start', async (bench) => {
  const flags = flagsOf({
    rounds: { type: 'string', default: '30' },
    'warm-up': { type: 'string', default: '20' },
    json: { type: 'string' },
    svg: { type: 'string' },
  });
  const times = count('rounds', flags.rounds);
  const warmUp = whole('warm-up', flags['warm-up']);
  const { json, svg } = resultFiles(flags);
  const host = await examineHost({ runtime: 'crun' });
  if (!host.canIsolate) throw notIsolated(host);
  demandPrograms('busybox', 'skopeo', 'umoci');
  const [javascript, image] = [await javascriptIn(bench.directory), await imageIn(bench.directory)];
  const cluster = await StartCluster.open(bench, [javascript, image]);
  const play = async (restMs: number): Promise<Round> => ({
    node: await startByHand(javascript, restMs * POOL_RESTS),
    program: await startByHand(image, restMs),
    image: await cluster.start(image, restMs),
    'javascript-no-pool': await cluster.start(javascript, restMs, FRESH_PROCESS),
    javascript: await cluster.start(javascript, restMs),
  });
  bench.say(`warming up for ${warmUp} rounds`);
  for (let i = 0; i < warmUp; i++) await play(0);
  const rounds: Round[] = [];
  while (rounds.length < times) {
    if (rounds.length % 5 === 0) bench.say(`round ${rounds.length + 1} of ${times}`);
    rounds.push(await play(REST_MS));
  }
  const result = resultOf(rounds);
  const machine = describeMachine(bench.directory);
  const footnote = `${machine.cores} cores ${machine.cpu}, Node ${machine.node}; everything on one machine`;
  process.stdout.write(`${startTable(result)}\n  ${footnote}\n`);
  writeJson(json, { ...result, rounds: times, loadAverage: loadAverage(), machine });
  if (svg !== undefined) writeFileSync(svg, startSvg(result, footnote));
  return result.ok;
});
