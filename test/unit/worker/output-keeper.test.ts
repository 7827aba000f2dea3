/**
 * The output of sandboxes is written and exported beside their work. A disk or a collector that fails costs
 * only output.
 */
import { once } from 'node:events';
import { appendFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { OtelLogs } from '../../../src/adapters/otel/otel-logs.ts';
import { OutputFiles } from '../../../src/adapters/output-file/output-file.ts';
import { logExportOf } from '../../../src/config/logs.ts';
import { LogBuffer } from '../../../src/core/worker/log-buffer.ts';
import { functionUid, sandboxId } from '../../../src/lib/ids.ts';
import { limits } from '../../../src/lib/limits.ts';
import type { LogExporter } from '../../../src/ports/log-exporter.ts';
import { OutputKeeper } from '../../../src/worker/output-keeper.ts';
import { temporaryDirectory } from '../sandbox/fixtures.ts';
import { quiet } from '../system/quiet-logger.ts';
import { ManualClock } from '../turn-loop/manual-clock.ts';

const ALL = { uid: functionUid(0), sandbox: '', after: 0, limit: 1_000 } as const;

async function stage(folder: string | undefined, logExporter?: LogExporter, cursor = 0) {
  const clock = new ManualClock();
  const logs = new LogBuffer(cursor);
  const warn = vi.fn<() => void>();
  const output =
    folder === undefined ? undefined : new OutputFiles(folder, { maxMiB: 1, maxAgeMs: limits.logAgeMs });
  const keeper = new OutputKeeper(logs, {
    clock,
    logger: { ...quiet, warn },
    logExporter,
    ...(output && { output }),
  });
  for (const [at, name] of ['quiet', 'noisy'].entries())
    logs.belongsTo(sandboxId(name), { uid: functionUid(7 + at), name, revision: 1 });
  const say = (text: string, from = 'quiet'): void =>
    keeper.add({ sandbox: sandboxId(from), stream: 'stdout', text, wallMs: clock.wall() });
  const texts = async (): Promise<string[]> => (await keeper.query(ALL)).lines.map(({ text }) => text);
  return { clock, logs, keeper, warn, say, texts, atStart: await texts() };
}

it('the lines of a second are written together, and the rest when the worker ends', async () => {
  const folder = temporaryDirectory();
  const { clock, logs, keeper, say, texts } = await stage(folder);
  say('a');
  clock.advance(500);
  say('b');
  expect(await texts()).toEqual(['a', 'b']);
  expect(keeper.figures().logBytes).toBe(0);
  clock.advance(500);
  await vi.waitFor(() => expect(keeper.figures().logBytes).toBeGreaterThan(0));
  expect(logs.size).toBe(0);
  say('last words');
  await keeper.close();
  expect(clock.timers).toBe(0);
  expect((await stage(folder)).atStart).toEqual(['a', 'b', 'last words']);
});

it('a worker that was killed names the period to every function, once to a follower; one that stopped cleanly does not', async () => {
  const folder = temporaryDirectory();
  await (await stage(folder)).keeper.close();
  const killed = await stage(folder, undefined, 100);
  expect((await killed.keeper.query(ALL)).discarded).toEqual([]);
  killed.say('never saved');
  const next = await stage(folder, undefined, 200);
  const { discarded, cursor } = await next.keeper.query({ ...ALL, uid: functionUid(7), after: 101 });
  expect(discarded).toMatchObject([{ reason: 'crash', lines: 0, toMs: next.clock.wall() }]);
  expect((await next.keeper.query({ ...ALL, after: cursor })).discarded).toEqual([]);
  await next.keeper.close();
  expect((await (await stage(folder, undefined, 300)).keeper.query(ALL)).discarded).toEqual(discarded);
});

it('a worker that was killed logs the end of each sandbox that it still had, once', async () => {
  const folder = temporaryDirectory();
  const killed = await stage(folder);
  killed.logs.end(sandboxId('noisy'));
  killed.keeper.onSandboxes();
  killed.clock.advance(1_000);
  await vi.waitFor(() => expect(readFileSync(join(folder, 'output/running'), 'utf8')).toContain('quiet'));
  appendFileSync(join(folder, 'output/running'), 'incomplete 8 noisy 1');
  const next = await stage(folder, undefined, 100);
  const { lines } = await next.keeper.query(ALL);
  expect(lines).toMatchObject([{ sandbox: 'quiet', uid: 7, revision: 1 }]);
  expect(lines[0]?.text).toContain('the sandbox ended: its worker was killed');
  await next.keeper.close();
  expect((await stage(folder, undefined, 200)).atStart).toEqual(next.atStart);
});

it('a disk that refuses is logged once and tried again, and the lines stay readable meanwhile', async () => {
  const folder = temporaryDirectory();
  const { clock, keeper, say, warn, texts } = await stage(folder);
  rmSync(join(folder, 'output'), { recursive: true });
  writeFileSync(join(folder, 'output'), 'a file in the place of the directory');
  for (const text of ['a', 'b']) {
    say(text);
    clock.advance(1_000);
    // The timers of the next attempt, and of the expiry.
    await vi.waitFor(() => expect(clock.timers).toBe(2));
  }
  expect(warn).toHaveBeenCalledOnce();
  expect(await texts()).toEqual(['a', 'b']);
  rmSync(join(folder, 'output'));
  await keeper.close();
  expect((await stage(folder)).atStart).toEqual(['a', 'b']);
});

it('a collector that hangs costs bounded memory, and only lines of the noisy function', async () => {
  const received: string[] = [];
  let recover = (): void => undefined;
  const hang = new Promise<void>((resolve) => (recover = resolve));
  const { keeper, say, warn } = await stage(undefined, {
    export: (lines) => hang.then(() => void received.push(...lines.map((line) => line.function))),
  });
  const text = 'x'.repeat(16_000);
  for (let n = 0; n < 2_000; n++) {
    say(text, 'noisy');
    if (n % 500 === 100) say('rare');
  }
  recover();
  await keeper.close();
  expect(received.filter((name) => name === 'quiet')).toHaveLength(4);
  expect(received.length * text.length).toBeLessThan(1.1 * limits.logExportBytes);
  expect(received.length + keeper.figures().unexportedLines).toBe(2_004);
  expect(warn).toHaveBeenCalledOnce();
});

it.each([
  ['http/json', '{"partialSuccess":{"rejectedLogRecords":"2","errorMessage":"old"}}'],
  ['http/protobuf', Buffer.from('0a07080212036f6c64', 'hex')],
] as const)(
  'lines that a collector rejects in a successful response of %s count as dropped',
  async (protocol, partial) => {
    const bodies = [partial];
    const server = createServer((request, response) =>
      request.resume().on('end', () => response.end(bodies.pop())),
    );
    onTestFinished(() => void server.close());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const exporter = new OtelLogs(
      { protocol, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` },
      'w1',
    );
    const sendThree = async (): Promise<unknown[]> => {
      const { keeper, say, warn } = await stage(undefined, exporter);
      for (const text of ['a', 'b', 'c']) say(text);
      await keeper.close();
      return [keeper.figures().unexportedLines, ...warn.mock.calls.flat().slice(0, 1)];
    };
    expect(await sendThree()).toEqual([2, { dropped: 2, error: 'the collector rejected them: old' }]);
    expect(await sendThree()).toEqual([0]);
  },
);

it('the export is on only if a key or a variable asks for logs', () => {
  const endpoint = 'http://127.0.0.1:4318';
  const common = { OTEL_EXPORTER_OTLP_ENDPOINT: endpoint };
  expect(logExportOf(undefined, common)).toBeUndefined();
  expect(logExportOf(undefined, { ...common, OTEL_LOGS_EXPORTER: 'otlp' })).toEqual({
    protocol: 'http/protobuf',
  });
  expect(logExportOf(undefined, { OTEL_LOGS_EXPORTER: 'console' })).toBe(
    'OTEL_LOGS_EXPORTER: use otlp or none',
  );
  expect(logExportOf({ endpoint, protocol: undefined }, {})).toMatchObject({ url: `${endpoint}/v1/logs` });
});
