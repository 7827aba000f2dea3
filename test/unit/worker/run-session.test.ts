import { PassThrough } from 'node:stream';
import { setImmediate as turn } from 'node:timers/promises';
import { describe, expect, it, vi } from 'vitest';
import type { Task, TaskRequest } from '../../../src/core/model/task.ts';
import { functionName, functionUid, sandboxId } from '../../../src/lib/ids.ts';
import { limits } from '../../../src/lib/limits.ts';
import { RunSession } from '../../../src/worker/run-session.ts';
import { ManualClock } from '../turn-loop/manual-clock.ts';

const about = { sandbox: sandboxId('shop-run-1'), function: functionName('shop'), token: 'ci' };
const EXIT = { exitStatus: 3, reason: 'exit 3', log: '' };

function held(kind: 'run' | 'release' = 'run') {
  const origin = { key: 'a', token: 'ci', wallMs: 0, timeoutMs: 3_600_000, isAttached: kind === 'run' };
  const resources = { cpuMillis: 0, memoryMiB: 1 };
  const identity = { function: about.function, uid: functionUid(1), number: 1, secretsStamp: 0 };
  const task: Task = {
    kind,
    name: kind,
    ...identity,
    resources,
    command: 'cat',
    graceMs: 0,
    request: origin,
  };
  const [clock, stop, begun] = [new ManualClock(), vi.fn<() => void>(), vi.fn<() => void>()];
  const session = new RunSession(task, origin, clock, stop);
  void session.hold().then(begun);
  const ask = (request: Partial<TaskRequest>) => session.exchange({ ...about, ...request });
  return { session, clock, stop, begun, ask };
}

async function attached() {
  const run = held();
  await run.ask({ begin: true });
  const [stdout, stderr] = [new PassThrough(), new PassThrough()];
  const written: string[] = [];
  const write = async (data: Uint8Array) => void written.push(Buffer.from(data).toString());
  run.session.attach({ stdout, stderr, write, resize: () => undefined, close: () => undefined });
  return { ...run, stdout, stderr, written };
}

const textOf = ({ output }: { output: readonly { data: Uint8Array }[] }) =>
  Buffer.concat(output.map(({ data }) => data)).toString();

describe('a held command', () => {
  it('waits for begin', async () => {
    const { begun, ask } = held();
    await turn();
    expect(begun).not.toHaveBeenCalled();
    await ask({ begin: true });
    await turn();
    expect(begun).toHaveBeenCalledOnce();
  });

  it('is given up after a minute, and a late begin does not start it', async () => {
    const { clock, stop, begun, ask } = held();
    clock.advance(limits.runClientMs);
    await ask({ begin: true });
    await turn();
    expect([stop.mock.calls.length, begun.mock.calls.length]).toEqual([1, 0]);
  });
});

describe('an attached run', () => {
  it('belongs to its function and its token', () => {
    const { session } = held();
    const others = [{ token: 'other' }, { function: functionName('other') }];
    expect([{}, ...others].map((one) => session.admits({ ...about, ...one }))).toEqual([true, false, false]);
  });

  it('takes each piece of input once, and in order', async () => {
    const { ask, written } = await attached();
    for (const seq of [1, 1, 3, 2, 1])
      await ask({ input: { seq, data: Buffer.from(`${seq}`), isLast: false } });
    expect(written).toEqual(['1', '2']);
  });

  it('repeats output until the client has confirmed it, and ends after the last byte', async () => {
    const { session, ask, stdout, stderr } = await attached();
    stdout.write('one');
    expect(textOf(await ask({ readAt: 0 }))).toBe('one');
    session.ended(EXIT);
    expect(await ask({ readAt: 0 })).toMatchObject({ output: [{ stream: 'stdout' }], end: undefined });
    stdout.end();
    stderr.end('two');
    await turn();
    expect(await ask({ readAt: 1 })).toMatchObject({
      outputAt: 1,
      output: [{ stream: 'stderr' }],
      end: EXIT,
    });
  });

  it('fills a reply while the command writes in bulk', async () => {
    const { ask, stdout } = await attached();
    const reply = ask({ readAt: 0 });
    for (let written = 0; written < limits.runChunkBytes; written += 65_536) {
      stdout.write(Buffer.alloc(65_536));
      await turn();
    }
    expect(textOf(await reply)).toHaveLength(limits.runChunkBytes);
  });

  it('stops reading the command while its client is behind', async () => {
    const { clock, ask, stdout } = await attached();
    let accepted = 0;
    for (let turns = 0; turns < 200; turns++) {
      await turn();
      if (stdout.writableNeedDrain) continue;
      stdout.write(Buffer.alloc(65_536));
      accepted += 65_536;
    }
    expect(accepted).toBeLessThan(2 * limits.runOutputBytes);
    let [at, bytes] = [0, 0];
    while (bytes < accepted) {
      const asked = ask({ readAt: at });
      await turn();
      clock.advance(10);
      const reply = await asked;
      at += reply.output.length;
      bytes += textOf(reply).length;
    }
    expect(bytes).toBe(accepted);
  });

  it('is stopped when its client has not read for a minute', async () => {
    const { session, clock, stop, ask, stdout } = await attached();
    clock.advance(limits.runClientMs - 1);
    stdout.write('x');
    await ask({ readAt: 0 });
    clock.advance(limits.runClientMs - 1);
    expect(stop).not.toHaveBeenCalled();
    clock.advance(1);
    expect(stop).toHaveBeenCalledOnce();
    expect(session.ended(EXIT).reason).toBe('its client is gone');
  });
});

describe('a release command', () => {
  it('needs no client, and ends at its timeout with the status of timeout(1)', async () => {
    const { session, clock, stop, ask } = held('release');
    await ask({ begin: true });
    clock.advance(3_599_999);
    expect(stop).not.toHaveBeenCalled();
    clock.advance(1);
    expect(session.ended(EXIT)).toMatchObject({ reason: 'timed out after 1h', exitStatus: 124 });
  });

  it('never waits for a reader, and tells a late one where its lines continue', async () => {
    const { session, ask } = held('release');
    for (let line = 0; line < 100_000; line++) session.onLine('stdout', `${line}`);
    const reply = await ask({ readAt: 0 });
    expect(reply.outputAt).toBeGreaterThan(50_000);
    expect(textOf(reply).split('\n')[0]).toBe(`${reply.outputAt}`);
  });
});
