/** Traces as files: what is read, and what is refused with file, line and column. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { readDays, type DayFiles } from '../../../bench/trace/azure-2019.ts';
import { readInvocations } from '../../../bench/trace/azure-2021.ts';
import type { Pick, Trace } from '../../../bench/trace/trace.ts';
import { prng } from '../../../src/lib/prng.ts';

const ALL = { fromMs: 0, lastsMs: 86_400_000 };
const everything: Pick = (counts) => new Set(counts.keys());
let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'baton-trace-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

function file(name: string, content: string | Buffer): string {
  const path = join(folder, name);
  writeFileSync(path, content);
  return path;
}

const lines = (...all: string[]): string => `${all.join('\n')}\n`;
const told = (trace: Trace): unknown[] =>
  trace.map(({ function: { name }, startMs, busyMs }) => [name, Math.round(startMs), Math.round(busyMs)]);

describe('the format of 2021', () => {
  const TEXT = lines('app,func,end_timestamp,duration', 'a,f,12.5,0.5', 'a,g,11.25,0.25', 'b,f,72,2');
  const READ = [
    ['a/g', 0, 250],
    ['a/f', 1_000, 500],
    ['b/f', 59_000, 2_000],
  ];
  const read = async (content: string | Buffer): Promise<unknown[]> =>
    told(await readInvocations([file('t.csv', content)], ALL, everything));

  it('has the end of each invocation; time begins with the first start', async () => {
    expect(await read(TEXT)).toEqual(READ);
  });

  it('may be in several files, of which a window is replayed', async () => {
    const paths = [file('1.csv', TEXT), file('2.csv', lines('app,func,end_timestamp,duration', 'c,f,82,1'))];
    expect(told(await readInvocations(paths, { fromMs: 59_000, lastsMs: 11_001 }, everything))).toEqual([
      ['b/f', 0, 2_000],
      ['c/f', 11_000, 1_000],
    ]);
  });

  it.each([
    ['UTF-8 with a byte order mark', `\uFEFF${TEXT}`],
    ['UTF-16, little end first', Buffer.from(`\uFEFF${TEXT}`, 'utf16le')],
    ['UTF-16, big end first', Buffer.from(`\uFEFF${TEXT}`, 'utf16le').swap16()],
    ['line ends of Windows', TEXT.replaceAll('\n', '\r\n')],
    ['line ends of old Macs', TEXT.replaceAll('\n', '\r')],
    ['no last line end', TEXT.trimEnd()],
    ['empty lines', TEXT.replaceAll('\n', '\n\n')],
    ['semicolons', TEXT.replaceAll(',', ';')],
    ['quotes', TEXT.replaceAll(/[^,\n]+/g, '"$&"')],
    ['names in capitals', TEXT.replace('app,func', 'App, FUNC')],
    [
      'other columns, and another order',
      lines('duration,region,func,app,end_timestamp', '0.5,"x, y",f,a,12.5', '0.25,,g,a,11.25', '2,,f,b,72'),
    ],
  ])('is read with %s', async (_what, content) => {
    expect(await read(content)).toEqual(READ);
  });

  it.each([
    ['a column that is missing', TEXT.replace('duration', 'time'), 'line 1, column duration: it is missing'],
    ['a column that is there twice', TEXT.replace('func', 'app'), 'line 1, column app: it appears twice'],
    [
      'a text for a number',
      TEXT.replace('0.25', 'fast'),
      'line 3, column duration: "fast" is not a non-negative number',
    ],
    [
      'a negative duration',
      TEXT.replace('0.25', '-1'),
      'line 3, column duration: "-1" is not a non-negative number',
    ],
    ['an empty field', TEXT.replace('a,g', ',g'), 'line 3, column app: it is empty'],
    ['a field too few', TEXT.replace('b,f,72,2', 'b,f,72'), 'line 4, column duration: the line has 3 fields'],
    ['a field too many', TEXT.replace('72,2', '72,2,3'), 'line 4, column 5: the line has 5 fields'],
    ['an open quote', TEXT.replace('a,g', 'a,"g'), 'line 3, column 2: its quotes do not match'],
    [
      'another encoding',
      Buffer.from(TEXT.replace('a,g', 'a,é'), 'latin1'),
      'line 3, column func: it is neither',
    ],
    ['nothing in it', '', 'line 1: the file is empty'],
  ])('is refused with %s', async (_what, content, message) => {
    await expect(read(content)).rejects.toMatchObject({
      code: 'invalid-argument',
      message: expect.stringContaining(`${join(folder, 't.csv')}, ${message}`) as string,
    });
  });

  it('is refused when there is no such file', async () => {
    await expect(readInvocations([join(folder, 'none')], ALL, everything)).rejects.toThrow(
      'none: cannot be read',
    );
  });
});

describe('the format of 2019', () => {
  const KEY = 'HashOwner,HashApp,HashFunction';
  const PERCENTILES = [0, 1, 25, 50, 75, 99, 100].map((percent) => `percentile_Average_${percent}`);
  const day = (name: string, ...rows: string[]): string => file(name, lines(`${KEY},Trigger,1,2,3`, ...rows));

  function files(more: Partial<DayFiles> = {}): DayFiles {
    const durations = lines(
      `${KEY},Average,Count,${PERCENTILES.join(',')}`,
      'o,a,f,100,9,100,100,100,100,100,100,100',
      'o,a,g,50,9,0,10,20,40,80,90,1000',
    );
    return {
      invocations: [day('1.csv', 'o,a,f,http,2,0,1', 'o,a,g,timer,0,500,0')],
      durations: [file('durations.csv', durations)],
      memory: [],
      ...more,
    };
  }
  const read = (own: DayFiles, window = ALL, say: (line: string) => void = () => undefined): Promise<Trace> =>
    readDays(own, window, prng(1), everything, say);
  const of = (trace: Trace, name: string): Trace => trace.filter((call) => call.function.name === name);

  it('has as many invocations in a minute as the file says, at random times that the seed decides', async () => {
    const trace = await read(files());
    const minutes = of(trace, 'o/a/f').map(({ startMs }) => Math.floor(startMs / 60_000));
    expect(minutes).toEqual([0, 0, 2]);
    expect(of(trace, 'o/a/g')).toHaveLength(500);
    expect(trace).toEqual(await read(files()));
    expect(trace).toEqual(trace.toSorted((a, b) => a.startMs - b.startMs));
  });

  it('spaces the invocations of a timer evenly, from the beginning of the minute', async () => {
    const timer = of(await read(files()), 'o/a/g');
    expect(timer.slice(0, 3).map(({ startMs }) => startMs)).toEqual([60_000, 60_120, 60_240]);
  });

  it('has execution times that are distributed as its percentiles say', async () => {
    const busy = of(await read(files()), 'o/a/g').map(({ busyMs }) => busyMs);
    const share = (ms: number): number => busy.filter((taken) => taken <= ms).length / busy.length;
    const expected = [0, 0.25, 0.5, 0.75, 1];
    const off = [0, 20, 40, 80, 1_000].map((ms, i) => Math.abs(share(ms) - (expected[i] ?? 0)));
    expect(Math.max(...off)).toBeLessThan(0.07);
  });

  it('goes on from day to day', async () => {
    const invocations = [day('d1.csv', 'o,a,f,http,1,1,1'), day('d2.csv', 'o,a,f,http,0,4,0')];
    const trace = await read(files({ invocations }), { fromMs: 240_000, lastsMs: 60_000 });
    expect(trace).toHaveLength(4);
    expect(Math.max(...trace.map(({ startMs }) => startMs))).toBeLessThan(60_000);
  });

  it('has the memory of an application, or of a function', async () => {
    const ofApps = file('apps.csv', lines('HashOwner,HashApp,SampleCount,AverageAllocatedMb', 'o,a,1,170'));
    const ofFunctions = file('functions.csv', lines(`${KEY},AverageAllocatedMb`, 'o,a,f,120'));
    const trace = await read(files({ memory: [ofFunctions, ofApps] }));
    const memory = ['o/a/f', 'o/a/g'].map((name) => of(trace, name)[0]?.function.memoryMiB);
    expect(memory).toEqual([120, 170]);
  });

  it('has only the functions that are picked by their numbers of invocations', async () => {
    const rare: Pick = (counts) => new Set([...counts.keys()].filter((fn) => (counts.get(fn) ?? 0) < 10));
    expect(await readDays(files(), ALL, prng(1), rare, () => undefined)).toHaveLength(3);
  });

  it('leaves out functions whose execution time is unknown, and says so', async () => {
    const say = vi.fn<(line: string) => void>();
    const invocations = [day('own.csv', 'o,a,f,http,1,0,0', 'o,a,new,http,9,9,9')];
    expect(await read(files({ invocations }), ALL, say)).toHaveLength(1);
    expect(say).toHaveBeenCalledWith('functions skipped because no file has their execution time: 1');
  });

  it('is refused with file, line and column', async () => {
    const wrong = day('wrong.csv', 'o,a,f,http,1,many,1');
    await expect(read(files({ invocations: [wrong] }))).rejects.toThrow(
      `${wrong}, line 2, column 2: "many" is not a non-negative number`,
    );
  });
});
