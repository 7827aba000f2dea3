/** Output of sandboxes outlives their worker, within bounds that functions share fairly. */
import {
  appendFileSync,
  existsSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { OutputFiles } from '../../../src/adapters/output-file/output-file.ts';
import {
  NO_FILTER,
  type LogQuery,
  type LogRecord,
  type LogReply,
} from '../../../src/core/model/messages/query.ts';
import { matchesFilter } from '../../../src/core/requests/call-logs.ts';
import { LogSearch } from '../../../src/core/worker/log-search.ts';
import { functionUid, sandboxId } from '../../../src/lib/ids.ts';
import { temporaryDirectory } from '../sandbox/fixtures.ts';

const DAY_MS = 86_400_000;
const [QUIET, NOISY] = [functionUid(7), functionUid(8)];
const ALL = { uid: functionUid(0), sandbox: '', after: 0, limit: 1_000 } as const;

const line = (cursor: number, text: string, more: Partial<LogRecord> = {}): LogRecord => ({
  cursor,
  sandbox: sandboxId('s1'),
  uid: QUIET,
  wallMs: 1_000 + cursor,
  stream: cursor % 2 === 0 ? 'stderr' : 'stdout',
  text,
  ...more,
});

async function opened(folder: string): Promise<OutputFiles> {
  const files = new OutputFiles(folder, { maxMiB: 1, maxAgeMs: 7 * DAY_MS });
  await files.load();
  return files;
}

async function write(files: OutputFiles, ...lines: LogRecord[]): Promise<void> {
  const uid = lines[0]?.uid ?? QUIET;
  await files.append({ uid, name: uid === QUIET ? 'shop-night' : 'bank', lines });
}

async function restarted(files: OutputFiles, folder: string, wallMs = 0): Promise<OutputFiles> {
  await files.tidy(wallMs);
  await files.close();
  return opened(folder);
}

/** As after `kill -9`: the open segments have no index. */
async function afterCrash(files: OutputFiles, folder: string): Promise<OutputFiles> {
  await files.tidy(0);
  await files.tidy(0);
  return opened(folder);
}

async function read(files: OutputFiles, query: Partial<LogQuery> = {}, isLate = false): Promise<LogReply> {
  const search = new LogSearch({ ...ALL, ...query });
  await files.search(search, () => isLate);
  return search.reply();
}

it('is read as it was written; a line that a crash has cut off costs itself alone', async () => {
  const folder = temporaryDirectory();
  const before = [line(1, 'one\ttab "quoted"'), line(2, 'zwei 🦉', { callId: 'c.1', revision: 3 })];
  const first = await opened(folder);
  await write(first, ...before);
  appendFileSync(join(folder, 'output/7/1.log'), '3\t1003\ts1\tr\tstdout\t\tthr');
  const next = await afterCrash(first, folder);
  expect((await read(next)).lines).toEqual(before);
  await write(next, line(4, 'four'));
  expect((await read(await restarted(next, folder))).lines).toEqual([...before, line(4, 'four')]);
});

it('zeros that a crash has left in a file cost only the lines that they cover', async () => {
  const folder = temporaryDirectory();
  const first = await opened(folder);
  await write(first, ...[1, 2, 3, 4, 5].map((cursor) => line(cursor, 'text')));
  const path = join(folder, 'output/7/1.log');
  writeFileSync(path, readFileSync(path, 'utf8').replace('3\t1003', '\0'.repeat(6)));
  const files = await afterCrash(first, folder);
  expect((await read(files)).lines.map(({ cursor }) => cursor)).toEqual([1, 2, 4, 5]);
  expect((await read(files, { before: 2 })).lines.map(({ cursor }) => cursor)).toEqual([1]);
});

it('keeps the periods of crashes in a bounded number of files, for as long as lines', async () => {
  const folder = temporaryDirectory();
  const files = await opened(folder);
  for (let start = 1; start <= 40; start++) await files.crashes.begin(start * DAY_MS, start);
  expect(readdirSync(join(folder, 'output'))).toHaveLength(33);
  expect((await read(files)).discarded).toMatchObject([{ fromMs: DAY_MS - 35_000, toMs: 40 * DAY_MS }]);
  const filter = { ...NO_FILTER, sinceMs: 39.5 * DAY_MS };
  expect((await read(files, { filter })).discarded).toMatchObject([{ fromMs: 39 * DAY_MS - 35_000 }]);
  await files.tidy(48 * DAY_MS);
  expect(readdirSync(join(folder, 'output'))).toEqual(['running']);
});

it('is nothing where a worker has not written any yet', async () => {
  expect(await read(await opened(temporaryDirectory()))).toMatchObject({
    lines: [],
    discarded: [],
    more: false,
  });
});

it('takes over the two files of release 0.3', async () => {
  const folder = temporaryDirectory();
  const lines = [line(1, 'one'), line(2, 'two', { uid: NOISY }), line(3, 'three', { callId: 'c' })];
  const [older, ...newer] = lines.map((one) => `\n${JSON.stringify(one)}`);
  writeFileSync(join(folder, 'output.older.log'), older ?? '');
  writeFileSync(join(folder, 'output.log'), `${newer.join('')}\n{"cursor":4,"sand`);
  expect((await read(await restarted(await opened(folder), folder))).lines).toEqual(lines);
  expect(readdirSync(folder)).toEqual(['output']);
});

it('a function that writes three times the budget loses only its own oldest lines, and the reply counts them', async () => {
  const folder = temporaryDirectory();
  const first = await opened(folder);
  await write(first, line(1, 'the ledger does not balance'));
  for (let n = 2; n <= 201; n++) await write(first, line(n, 'x'.repeat(16_000), { uid: NOISY }));
  const files = await restarted(first, folder);
  expect(await read(files, { uid: QUIET })).toMatchObject({ lines: [{ cursor: 1 }], discarded: [] });
  const { lines, discarded } = await read(files, { uid: NOISY });
  const lost = (lines[0]?.cursor ?? 0) - 2;
  expect(lost).toBeLessThan(160);
  expect(discarded).toEqual([
    { uid: NOISY, reason: 'size', lines: lost, fromMs: 1_002, toMs: 1_001 + lost, cursor: lost + 1 },
  ]);
  const later = { ...NO_FILTER, sinceMs: 1_002 + lost };
  expect((await read(files, { uid: NOISY, filter: later })).discarded).toEqual([]);
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' });
  expect(names.reduce((sum, name) => sum + statSync(join(folder, name)).size, 0)).toBeLessThan(1_048_576);
});

it('old lines expire, and at last the directory of their function', async () => {
  const folder = temporaryDirectory();
  const first = await opened(folder);
  await write(first, line(1, 'old'));
  await first.tidy(DAY_MS);
  await write(first, line(2, 'new', { wallMs: 2 * DAY_MS }));
  const files = await restarted(first, folder, 8 * DAY_MS);
  expect(await read(files)).toMatchObject({
    lines: [{ text: 'new' }],
    discarded: [{ reason: 'age', lines: 1 }],
  });
  await files.tidy(40 * DAY_MS);
  expect(existsSync(join(folder, 'output/7'))).toBe(false);
  expect(files.bytes).toBe(0);
});

it('reports lines that were purged, and those whose file is gone', async () => {
  const folder = temporaryDirectory();
  const files = await opened(folder);
  await write(files, line(1, 'a password'));
  await write(files, line(2, 'other', { uid: NOISY }));
  await files.purge(QUIET);
  expect(readdirSync(join(folder, 'output/7'))).toEqual(['function.json']);
  rmSync(join(folder, 'output/8/2.log'));
  expect(await read(files)).toMatchObject({
    lines: [],
    discarded: [{ reason: 'purged' }, { reason: 'disk' }],
  });
  await files.close();
});

it.for([
  ['truncates', (path: string) => truncateSync(path), [], 2],
  ['shortens', (path: string) => truncateSync(path, statSync(path).size - 3), [1], 1],
  ['removes', (path: string) => rmSync(path), [], 2],
] as const)('reports the lines of a file that another program %s', async ([, damage, kept, lines]) => {
  for (const isRunning of [true, false]) {
    const folder = temporaryDirectory();
    const first = await opened(folder);
    await write(first, line(1, 'one'), line(2, 'two', { callId: 'c.2' }));
    if (!isRunning) await first.close();
    damage(join(folder, 'output/7/1.log'));
    const next = isRunning ? first : await opened(folder);
    await write(next, line(3, 'three'));
    for (const files of [next, await restarted(next, folder)]) {
      const discarded = [{ reason: 'disk', lines, fromMs: 1_001, toMs: 1_002 }];
      expect(await read(files)).toMatchObject({
        lines: [...kept, 3].map((cursor) => ({ cursor })),
        discarded,
      });
      expect(await read(files, { filter: { ...NO_FILTER, callId: 'c.2' } })).toMatchObject({ discarded });
    }
  }
});

it('with a prefix, other functions change nothing in the reply', async () => {
  const folder = temporaryDirectory();
  const first = await opened(folder);
  await write(first, line(1, 'hello'));
  await write(
    first,
    line(2, 'password hunter2hunter2', { uid: NOISY }),
    line(3, 'hunter2hunter2', { uid: NOISY }),
  );
  const files = await restarted(first, folder);
  const probe = (callId: string, prefix: string): Promise<LogReply> =>
    read(files, { prefix, limit: 1, filter: { ...NO_FILTER, callId } });
  expect(await probe('hunter2hunter2', '')).toMatchObject({ more: true });
  expect(await probe('hunter2hunter2', 'shop')).toEqual(await probe('not-in-any-line', 'shop'));
});

it('pages in either direction have each matching line once, also when every search runs out of time', async () => {
  const folder = temporaryDirectory();
  const files = await opened(folder);
  const lines = Array.from({ length: 120 }, (_, n) =>
    line(n + 1, `word${n % 7} ${n % 11 === 0 ? `quotes\torder-${n % 5}0000` : ''} ${'x'.repeat(3_000)}`, {
      uid: n % 3 === 0 ? QUIET : NOISY,
      sandbox: sandboxId(`s${Math.floor(n / 30)}`),
      revision: 1 + Math.floor(n / 50),
      callId:
        n % 2 === 0 ? undefined : `order-${Math.floor(n / 25)}0000${n % 4 === 1 ? '.0123456789ab' : ''}`,
    }),
  );
  for (const one of lines) await write(files, one);
  const sometimes = <T>(none: T, ...values: T[]): fc.Arbitrary<T> => fc.constantFrom(none, none, ...values);
  const filters = fc.record({
    callId: sometimes('', 'order-00000', 'order-30000'),
    windows: sometimes([], [{ sandbox: 's2', fromMs: 1_065, toMs: 1_080 }]),
    sinceMs: sometimes(0, 1_040),
    untilMs: sometimes(0, 1_100),
    revision: sometimes(0, 2),
    contains: sometimes('', 'word3'),
    search: sometimes('', 'word2', 'order-3'),
    containsAny: sometimes<string[]>([], ['word1', 'quotes']),
  });
  const paging = { limit: fc.constantFrom(7, 1_000), isBack: fc.boolean(), isLate: fc.boolean() };
  const queries = fc.record({ filter: filters, sandbox: sometimes('', 's1'), ...paging });
  const property = fc.property(queries, async ({ filter, sandbox, limit, isBack, isLate }) => {
    const found: number[] = [];
    for (let page: LogReply | undefined; page?.more !== false;) {
      const place = { [isBack ? 'before' : 'after']: page?.cursor ?? 0 };
      page = await read(files, { filter, limit, sandbox: sandbox && sandboxId(sandbox), ...place }, isLate);
      found.push(...page.lines.map(({ cursor }) => cursor));
    }
    const wanted = lines.filter(
      (one) => one.sandbox.startsWith(sandbox) && matchesFilter(one.sandbox, one, filter),
    );
    expect(isBack ? found.toReversed() : found).toEqual(wanted.map(({ cursor }) => cursor));
  });
  await fc.assert(property, { seed: 1, numRuns: 50 });
  await files.close();
});
