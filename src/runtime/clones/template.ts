/**
 * A shim that loads its function and then only forks (docs/internals/adr/0045-clones.md). While it forks it
 * never returns to the event loop, so no timer of the function runs in it, and all clones begin in the same
 * state.
 */
import {
  closeSync,
  existsSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  readSync,
  writeSync,
} from 'node:fs';
import { readFile } from 'node:fs/promises';
import { devNull } from 'node:os';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { shortened } from '../../lib/text.ts';
import { Buffer, process } from '../node-globals.ts';
import { uptimeMs } from '../uptime.ts';
import { stopWatchingDraws, watchDraws } from './draws.ts';
import { Forker } from './forking.ts';
import { NODE_FLAGS } from '../protocol-clones.ts';
import type { BeginClone, FromTemplate, Loaded, ToTemplate } from '../protocol-clones.ts';
import { CHANNEL } from '../protocol.ts';
import { randomSample, replaceMathRandom, reseed } from './reseeding.ts';
import { SnapshotCallbacks } from './snapshot-callbacks.ts';

const SELF_TEST_CLONES = 2;
const SELF_TEST_SECONDS = 5;
/** For file operations and lookups that the function has begun and not awaited. */
const SETTLE_MS = 1_000;
const [STDOUT, STDERR] = [1, 2];

export interface Clone extends Pick<BeginClone, 'sandbox' | 'listen'> {
  /** The descriptor for messages to the worker. Commands still arrive on the channel. */
  readonly replies: number;
}

export class Template {
  readonly #forker: Forker;
  readonly #loaded: Omit<Loaded, 'drawers'>;
  readonly #callbacks = new SnapshotCallbacks();

  private constructor(forker: Forker) {
    this.#forker = forker;
    // The listing includes the descriptor of the directory itself.
    const ownFiles = readdirSync('/proc/self/fd').filter((fd) => existsSync(`/proc/self/fd/${fd}`));
    const ownThreads = readdirSync('/proc/self/task').length;
    this.#loaded = { kind: 'loaded', pid: process.pid, ownFiles: ownFiles.map(Number), ownThreads };
    // `new Worker(file, { execArgv: process.execArgv })` would reject them.
    process.execArgv = process.execArgv.filter((flag) => !NODE_FLAGS.includes(flag));
    this.#callbacks.install();
    watchDraws();
  }

  /** Call this before the function loads. @throws if this version of Node cannot be forked */
  static async prepare(addon: string): Promise<Template> {
    const forker = new Forker(addon);
    replaceMathRandom();
    // The first read starts libuv's threads, which are not the function's.
    await readFile(devNull);
    await selfTest(forker);
    return new Template(forker);
  }

  /** Resolves in each clone, and never in the template. */
  async forkOnCommand(): Promise<Clone> {
    const forker = this.#forker;
    this.#callbacks.runInTemplate();
    await untilSettled(forker);
    const drawers = stopWatchingDraws(this.#callbacks.resetting);
    // Compiled here once, instead of in every clone.
    for (let round = 0; round < 8; round++) reseed();
    forker.setBlocking(CHANNEL, true);
    tell({ drawers, ...this.#loaded });
    const zombies = new Set<number>();
    for (const line of linesOf(CHANNEL)) {
      const command = JSON.parse(line) as ToTemplate;
      if (command.kind === 'reap') zombies.add(command.pid);
      for (const pid of zombies) if (forker.reap(pid)) zombies.delete(pid);
      const clone = command.kind === 'fork' ? this.#fork() : undefined;
      if (clone !== undefined) return clone;
    }
    return process.exit(0);
  }

  /** In a clone: runs the callbacks of libraries. */
  resume(): void {
    this.#callbacks.runInClone();
  }

  /** @returns undefined in the template */
  #fork(): Clone | undefined {
    const forker = this.#forker;
    const [out, err, commands, replies] = [forker.pipe(), forker.pipe(), forker.pipe(), forker.pipe()];
    const ends = [out, err, commands, replies].flatMap(({ reader, writer }) => [reader, writer]);
    const pid = forker.fork();
    if (pid > 0) {
      for (const fd of ends) closeSync(fd);
      tell({ kind: 'forked', pid, pipes: [out.writer, err.writer, commands.reader, replies.writer] });
      return undefined;
    }
    // Until the worker has moved this process, each page that it writes is charged to the template.
    forker.replace(CHANNEL, commands.reader);
    const [line = ''] = linesOf(CHANNEL);
    const { sandbox, listen, root, reopened } = JSON.parse(line) as BeginClone;
    forker.replace(STDOUT, out.writer);
    forker.replace(STDERR, err.writer);
    for (const fd of ends) if (fd !== replies.writer) closeSync(fd);
    forker.changeRoot(root);
    for (const { fd, from, flags, position } of reopened) {
      const path =
        from === undefined ? readlinkSync(`/proc/self/fd/${fd}`, 'buffer') : `/proc/self/fd/${from}`;
      const own = openSync(path, flags);
      if (position > 0) forker.seek(own, position);
      forker.replace(fd, own);
      closeSync(own);
    }
    forker.setBlocking(CHANNEL, false);
    forker.becomeClone();
    return { sandbox, listen, replies: replies.writer };
  }
}

/** For `catch`: gives the worker the reason why the function is not cloned. */
export function refuse(prefix: string): (error: unknown) => never {
  return (error) => {
    tell({
      kind: 'failed',
      message: prefix + shortened(error instanceof Error ? error.message : String(error), 1_000),
    });
    return process.exit(1);
  };
}

function tell(message: FromTemplate): void {
  writeSync(CHANNEL, `${JSON.stringify(message)}\n`);
}

const chunk = Buffer.alloc(4_096);

/** Blocks between two lines. They are ASCII. */
function* linesOf(fd: number): Generator<string> {
  let rest = '';
  for (let bytes = readSync(fd, chunk); bytes > 0; bytes = readSync(fd, chunk)) {
    const lines = (rest + chunk.toString('latin1', 0, bytes)).split('\n');
    rest = lines.pop() ?? '';
    yield* lines;
  }
}

/** Ends outside of libuv's poll phase, whose events would be the template's. */
async function untilSettled(forker: Forker): Promise<void> {
  const endMs = uptimeMs() + SETTLE_MS;
  do {
    if (uptimeMs() > endMs) throw new Error('it has a file operation, lookup or connection under way');
    await nextTurn();
  } while (forker.pendingRequests > 0);
}

/** Clones must run their event loop and libuv's threads, and differ in every source of random numbers. */
async function selfTest(forker: Forker): Promise<void> {
  // This fills Node's caches.
  const { length } = randomSample();
  const values = new Set<string>();
  for (let clone = 0; clone < SELF_TEST_CLONES; clone++) {
    await untilSettled(forker);
    const { reader, writer } = forker.pipe();
    const pid = forker.fork();
    if (pid === 0) await sampleInClone(forker, writer).finally(() => forker.exit(0));
    closeSync(writer);
    for (const value of readFileSync(reader, 'latin1').split(' ')) values.add(value);
    closeSync(reader);
    forker.reap(pid, true);
  }
  if (values.has('') || values.size !== SELF_TEST_CLONES * length)
    throw new Error(`Node ${process.version} fails the self-test for forks`);
}

async function sampleInClone(forker: Forker, writer: number): Promise<void> {
  forker.exitAfter(SELF_TEST_SECONDS);
  forker.becomeClone();
  await readFile(devNull);
  writeSync(writer, randomSample().join(' '));
}
