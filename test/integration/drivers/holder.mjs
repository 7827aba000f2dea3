/**
 * A worker reduced to its driver, to be killed: `node holder.mjs COMPILED DIRECTORY ARTIFACT FROM TO`, with a
 * range of ports; speaks JSON lines.
 */
import { pathToFileURL } from 'node:url';

const [compiled, directory, artifactDir, from, to] = process.argv.slice(2);
const { processDriver, jailDriver } = await import(pathToFileURL(compiled).href);
const driver = (jailDriver ?? processDriver)({
  runtime: 'crun',
  directory,
  stemCells: 2,
  ports: { from: Number(from), to: Number(to) },
  host: undefined,
  clock: {
    now: () => performance.now(),
    wall: () => Date.now(),
    after(delayMs, run) {
      const timer = setTimeout(() => run(), delayMs);
      return { cancel: () => clearTimeout(timer) };
    },
    soon: (run) => void setImmediate(() => run()),
  },
  random: { below: () => 0 },
});
const say = (message) => process.stdout.write(`${JSON.stringify(message)}\n`);
driver.onExit((exit) => say({ exit }));
driver.onLog(({ text }) => say({ log: text }));
await driver.prepare();
const start = (sandbox, spec) =>
  driver.start({
    sandbox,
    uid: 1,
    generation: 1,
    artifactDir,
    spec: { name: 'f', env: [], resources: { cpuMillis: 50, memoryMiB: 64 }, entry: 'main.mjs', ...spec },
  });
const command = [process.execPath, 'program.mjs'];
const all = await Promise.all([
  start('holder-js', { runtime: 'javascript', command: [] }),
  start('holder-program', { runtime: 'program', command }),
]);
say({ sandboxes: all.map(({ pid }) => pid), address: all[0].address });
process.once('SIGTERM', () => void driver.close().then(() => process.exit(0)));
setInterval(() => undefined, 1_000_000);
