import { PassThrough, Readable } from 'node:stream';
import { describe, expect, onTestFinished, test } from 'vitest';
import { eachLine, eachLineOfShim, SPLIT_MARK, Tail } from '../../../src/runtime/lines.ts';
import { limits } from '../../../src/lib/limits.ts';

async function linesOf(chunks: readonly (string | Buffer)[], maxBytes?: number): Promise<string[]> {
  const stream = new PassThrough();
  const lines: string[] = [];
  eachLine(stream, (text) => lines.push(text), maxBytes);
  const ended = new Promise((resolve) => stream.once('end', resolve));
  for (const chunk of chunks) stream.write(chunk);
  stream.end();
  await ended;
  return lines;
}

describe('lines of output', () => {
  test('are put together across chunks, the last one without its end too', async () => {
    expect(await linesOf(['on', 'e\ntwo\n\nth', 'ree'])).toEqual(['one', 'two', '', 'three']);
  });

  test('keep characters whole that a chunk cuts in two', async () => {
    const bytes = Buffer.from('häuser 🦉\n');
    expect(await linesOf(Array.from(bytes, (byte) => Buffer.of(byte)))).toEqual(['häuser 🦉']);
  });

  test('that are too long come in marked pieces, none above the limit, nothing lost', async () => {
    const text = '🦉é'.repeat(40);
    const pieces = await linesOf([text.slice(0, 33), text.slice(33), '\nnext'], 32);
    expect(pieces.pop()).toBe('next');
    for (const piece of pieces) expect(Buffer.byteLength(piece)).toBeLessThanOrEqual(32);
    expect(pieces.join('\n').split(`${SPLIT_MARK}\n${SPLIT_MARK}`)).toHaveLength(pieces.length);
    expect(pieces.join('').replaceAll(SPLIT_MARK, '')).toBe(text);
  });

  test('of the longest length stay whole, without a mark', async () => {
    const text = 'x'.repeat(limits.logLineBytes);
    expect(await linesOf([text, '\n'])).toEqual([text]);
  });

  test('of both kinds keep their order in the one pipe of a shim, wherever a chunk or a mark cuts them', async () => {
    const text = 'a\nb\x0eerr\n\x0f\x0eor\n\x0fc\n\x0elast\x0f';
    for (const size of [1, 4, 100]) {
      const stream = new PassThrough();
      const lines: string[] = [];
      eachLineOfShim(stream, (source, line) => lines.push(`${source} ${line}`));
      const ended = new Promise((resolve) => stream.once('end', resolve));
      for (let i = 0; i < text.length; i += size) stream.write(text.slice(i, i + size));
      stream.end();
      await ended;
      expect(lines).toEqual(['stdout a', 'stderr err', 'stderr or', 'stdout bc', 'stderr last']);
    }
  });

  test('without an end are not kept waiting', async () => {
    const stream = new PassThrough();
    const lines: string[] = [];
    eachLine(stream, (text) => lines.push(text));
    stream.write('x'.repeat(limits.logLineBytes * 3));
    await new Promise((resolve) => setImmediate(resolve));
    expect(lines.length).toBeGreaterThanOrEqual(2);
    expect(lines.every((line) => line.length <= limits.logLineBytes)).toBe(true);
  });

  test('of a writer that never stops leave every turn to others too', async () => {
    let chunks = 0;
    const flood = new Readable({ read: () => void flood.push(`${++chunks}\n`) });
    onTestFinished(() => void flood.destroy());
    const seen: string[] = [];
    eachLine(flood, (text) => seen.push(text));
    for (let turn = 0; turn < 10; turn++) await new Promise((resolve) => setImmediate(resolve));
    expect(seen.length).toBeGreaterThan(1);
    expect(seen.length).toBeLessThanOrEqual(20);
  });
});

describe('the tail', () => {
  test('keeps the last lines only', () => {
    const tail = new Tail();
    for (let i = 1; i <= limits.exitLogLines + 10; i++) tail.add(`line ${i}`);
    const lines = tail.toString().split('\n');
    expect(lines).toHaveLength(limits.exitLogLines);
    expect(lines[0]).toBe('line 11');
  });

  test('is bounded in bytes, and marks the lines that it cuts', () => {
    const tail = new Tail();
    for (let i = 0; i < 18; i++) tail.add(String(i % 10).repeat(limits.logLineBytes));
    expect(Buffer.byteLength(tail.toString())).toBeLessThanOrEqual(limits.exitLogBytes);
    expect(tail.toString().split('\n').at(-1)).toMatch(/^7{1000,}…$/);
  });
});
