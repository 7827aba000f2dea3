/**
 * `npm run bench:start [-- --rounds 30 --warm-up 20 --paused 200 --only starts|resumes --tls --json FILE --svg FILE]`: from zero to the first byte
 * through a data plane. `starts`: one start at a time, beside the same programs started by hand; a round has one start of each kind.
 * `resumes`: JavaScript, FastAPI and a Go image, booted, resumed and warm; then `--paused` functions that are resumed at once.
 *
 * Exit code 1: a start or a resume failed, or this host has no jails.
 *
 * Not measured: fetching code, pulling images, several starts at once.
 */
import { writeFileSync } from 'node:fs';
import { BatonError } from '../../src/lib/errors.ts';
import { examineHost, notIsolated } from '../../src/sandbox/jail/host.ts';
import { barsSvg } from '../lib/bars.ts';
import { describeMachine, loadAverage } from '../lib/machine.ts';
import { count, flagsOf, resultFiles, runBench, whole, writeJson, type Bench } from '../lib/program.ts';
import { demandPrograms } from '../lib/programs.ts';
import { resultOf, startPanels, startTable, type Round, type StartResult } from './result.ts';
import { resumePanels, resumeResultOf, resumeTable } from './resume-result.ts';
import { measureBurst, measureResumes } from './resumes.ts';
import { startByHand, Starter } from './starts.ts';
import { fastApiIn, goImageIn, imageIn, javascriptIn, type Subject } from './subjects.ts';

/** Before each start, so that the worker has removed the last sandbox and prepared the next jail. */
const REST_MS = 400;
/** A stem cell is replaced a second after the last start; that must not slow down the start by hand. */
const POOL_RESTS = 4;
/** Node reads it when it boots, so no stem cell can take the function. */
const FRESH_PROCESS = { UV_THREADPOOL_SIZE: '4' };

async function measureStarts(
  { say }: Bench,
  starter: Starter,
  { javascript, image }: Readonly<Record<'javascript' | 'image', Subject>>,
  { times, warmUp }: Readonly<Record<'times' | 'warmUp', number>>,
): Promise<StartResult> {
  const play = async (restMs: number): Promise<Round> => ({
    node: await startByHand(javascript, restMs * POOL_RESTS),
    program: await startByHand(image, restMs),
    image: await starter.start(image, restMs),
    'javascript-no-pool': await starter.start(javascript, restMs, FRESH_PROCESS),
    javascript: await starter.start(javascript, restMs),
  });
  say(`warming up for ${warmUp} rounds`);
  for (let i = 0; i < warmUp; i++) await play(0);
  const rounds: Round[] = [];
  while (rounds.length < times) {
    if (rounds.length % 5 === 0) say(`round ${rounds.length + 1} of ${times}`);
    rounds.push(await play(REST_MS));
  }
  return resultOf(rounds);
}

await runBench('bench:start', async (bench) => {
  const flags = flagsOf({
    rounds: { type: 'string', default: '30' },
    'warm-up': { type: 'string', default: '20' },
    paused: { type: 'string', default: '200' },
    only: { type: 'string' },
    tls: { type: 'boolean', default: false },
    json: { type: 'string' },
    svg: { type: 'string' },
  });
  const [times, paused] = [count('rounds', flags.rounds), count('paused', flags.paused)];
  const warmUp = whole('warm-up', flags['warm-up']);
  const { only } = flags;
  if (only !== undefined && only !== 'starts' && only !== 'resumes')
    throw new BatonError('invalid-argument', `--only: ${JSON.stringify(only)} is not a part`, {
      hint: 'use starts or resumes',
    });
  const { json, svg } = resultFiles(flags);
  const host = await examineHost({ runtime: 'crun' });
  if (!host.canIsolate) throw notIsolated(host);
  demandPrograms('busybox', 'skopeo', 'umoci', ...(only === 'starts' ? [] : ['python3', 'go']));
  const { directory } = bench;
  const [javascript, image] = [await javascriptIn(directory), await imageIn(directory)];
  const pausing =
    only === 'starts'
      ? undefined
      : {
          javascript,
          fastapi: { packaged: await fastApiIn(directory) },
          'go-image': { packaged: await goImageIn(directory) },
        };
  const starter = await Starter.open(bench, [image, ...Object.values(pausing ?? { javascript })], flags.tls);
  const starts =
    only === 'resumes'
      ? undefined
      : await measureStarts(bench, starter, { javascript, image }, { times, warmUp });
  // The burst also warms up the cluster for the single resumes.
  const burst = pausing && (await measureBurst(bench, starter, javascript, paused));
  if (burst !== undefined) bench.say(`${times} rounds of resumes`);
  const resumes = pausing && burst && resumeResultOf(await measureResumes(starter, pausing, times), burst);
  const machine = describeMachine(directory);
  const footnote = `${machine.cores} cores ${machine.cpu}, Node ${machine.node}; everything on one machine`;
  const tables = [...(starts ? [startTable(starts)] : []), ...(resumes ? [resumeTable(resumes)] : [])];
  process.stdout.write(`${tables.join('\n')}\n  ${footnote}\n`);
  const rows = [...(starts?.rows ?? []), ...(resumes?.rows ?? [])];
  writeJson(json, {
    ...starts,
    ...resumes,
    ok: true,
    rows,
    rounds: times,
    tls: flags.tls,
    loadAverage: loadAverage(),
    machine,
  });
  const panels = [...(starts ? startPanels(starts) : []), ...(resumes ? resumePanels(resumes) : [])];
  if (svg !== undefined) writeFileSync(svg, barsSvg('Starts of real sandboxes', panels, footnote));
  return true;
});
