/**
 * A program that packages the directories in its arguments, and prints the work for each as JSON. The work is
 * the number of times that any block of JavaScript has run, which does not depend on the machine's load.
 */
import { Session } from 'node:inspector/promises';

const session = new Session();
session.connect();
await session.post('Profiler.enable');
await session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true });
// Only the code that is loaded from here on counts its blocks.
const { finished } = await import('./finished.ts');
const work: number[] = [];
for (const directory of process.argv.slice(2)) {
  await session.post('Profiler.takePreciseCoverage');
  await finished(directory, {
    command: ['node', 'server.js'],
    volumes: [{ path: 'uploads', isReadOnly: false }],
  });
  const { result } = await session.post('Profiler.takePreciseCoverage');
  const ranges = result.flatMap(({ functions }) => functions.flatMap((one) => one.ranges));
  work.push(ranges.reduce((sum, { count }) => sum + count, 0));
}
process.stdout.write(JSON.stringify(work));
