import { createServer, type AddressInfo } from 'node:net';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { PortCursor } from '../../../src/sandbox/process/ports.ts';
import type { SandboxId } from '../../../src/lib/ids.ts';
import { limits } from '../../../src/lib/limits.ts';
import { prng } from '../../../src/lib/prng.ts';
import { freeRange } from '../../fixtures/free-range.ts';
import { manualClock, temporaryDirectory } from './fixtures.ts';

const HOST = '127.0.0.1';
const id = (name: string): SandboxId => name as SandboxId;

describe('ports for programs', () => {
  test('a port that data planes may hold rests for ten minutes after its release, however long it was in use', async () => {
    const clock = manualClock();
    const cursor = new PortCursor(temporaryDirectory(), await freeRange(2), clock, prng('rest'));
    const first = await cursor.take(HOST);
    const second = await cursor.take(HOST);
    expect(new Set([first, second]).size).toBe(2);

    clock.advance(limits.portRestMs * 3);
    cursor.announce(first, id('a'));
    cursor.release(first);
    clock.advance(limits.portRestMs - 1);
    await expect(cursor.take(HOST)).rejects.toMatchObject({ code: 'no-capacity' });
    clock.advance(1);
    expect(await cursor.take(HOST)).toBe(first);
  });

  test('ports that are taken at the same time differ, and all of them rest after a restart', async () => {
    const directory = temporaryDirectory();
    const open = () => new PortCursor(directory, { from: 1_000, to: 1_095 }, manualClock(), prng('many'));
    const cursor = open();
    const ports = await Promise.all(Array.from({ length: 96 }, () => cursor.take(undefined)));
    expect(new Set(ports).size).toBe(96);
    await expect(open().take(undefined)).rejects.toMatchObject({ code: 'no-capacity' });
  });

  test('a port that no data plane was told can be given out again at once', async () => {
    const cursor = new PortCursor(temporaryDirectory(), await freeRange(1), manualClock(), prng('untold'));
    const port = await cursor.take(HOST);
    cursor.release(port);
    expect(await cursor.take(HOST)).toBe(port);
  });

  test.each([
    [['release', 'a', 'b'], true],
    [['a', 'b', 'release'], true],
    [['a', 'release', 'b'], true],
    [['a', 'release'], false],
    [['a', 'b'], false],
  ])('a port of two sandboxes is free once it is released and both are freed: %j', async (steps, isFree) => {
    const cursor = new PortCursor(temporaryDirectory(), await freeRange(1), manualClock(), prng('freed'));
    const port = await cursor.take(HOST);
    for (const sandbox of ['a', 'b']) cursor.announce(port, id(sandbox));
    for (const step of steps) {
      if (step === 'release') cursor.release(port);
      else cursor.free(id(step));
    }
    expect(await cursor.take(HOST).catch(() => undefined)).toBe(isFree ? port : undefined);
  });

  test('a late word about an earlier sandbox does not end the rest of a later one', async () => {
    const clock = manualClock();
    const cursor = new PortCursor(temporaryDirectory(), await freeRange(1), clock, prng('late'));
    for (const sandbox of ['earlier', 'later']) {
      clock.advance(limits.portRestMs);
      const port = await cursor.take(HOST);
      cursor.announce(port, id(sandbox));
      cursor.release(port);
    }
    cursor.free(id('earlier'));
    await expect(cursor.take(HOST)).rejects.toMatchObject({ code: 'no-capacity' });
  });

  test('a port in use is never given out a second time', async () => {
    const clock = manualClock();
    const cursor = new PortCursor(temporaryDirectory(), await freeRange(1), clock, prng('once'));
    await cursor.take(HOST);
    clock.advance(limits.portRestMs * 100);
    await expect(cursor.take(HOST)).rejects.toMatchObject({ code: 'no-capacity' });
  });

  test('takes that overlap get different ports', async () => {
    const cursor = new PortCursor(temporaryDirectory(), await freeRange(100), manualClock(), prng('overlap'));
    const ports = await Promise.all(Array.from({ length: 40 }, () => cursor.take(HOST)));
    expect(new Set(ports).size).toBe(40);
  });

  test('a restarted worker gives out none that its earlier incarnations may have used lately', async () => {
    const directory = temporaryDirectory();
    const clock = manualClock();
    const range = await freeRange(400);
    const given = new Set<number>();
    for (let life = 0; life < 4; life++) {
      const cursor = new PortCursor(directory, range, clock, prng(`life ${life}`));
      for (let i = 0; i < 50; i++) {
        const port = await cursor.take(HOST);
        expect(given).not.toContain(port);
        given.add(port);
        cursor.release(port);
      }
      clock.advance(60_000);
    }
    expect(given.size).toBe(200);
  });

  test.each([1, 2, 3, 4, 5, 6])(
    'one that was in use for an hour before a restart rests after it (%i)',
    async (seed) => {
      const directory = temporaryDirectory();
      const range = await freeRange(96);
      const clock = manualClock();
      const before = new PortCursor(directory, range, clock, prng(seed));
      const longRunning = await before.take(HOST);
      // Many laps later the blocks of all others have been forgotten and named again, the last at a place
      // that differs.
      for (let lap = 0; lap < 5; lap++) {
        const taken: number[] = [];
        for (let i = 0; i < 40 + 8 * seed; i++) taken.push(await before.take(HOST));
        for (const port of taken) before.release(port);
        clock.advance(limits.portRestMs);
      }
      const after = new PortCursor(directory, range, clock, prng(seed));
      const all: number[] = [];
      await expect(
        (async () => {
          for (;;) all.push(await after.take(HOST));
        })(),
      ).rejects.toMatchObject({ code: 'no-capacity' });
      expect(all).not.toContain(longRunning);
      clock.advance(limits.portRestMs);
      const later: number[] = [];
      for (let i = 0; i < 96 - all.length; i++) later.push(await after.take(HOST));
      expect(later).toContain(longRunning);
    },
  );

  test.for(['127.0.0.1', '::1'])(
    'a port that somebody else listens on, at %s, is skipped',
    async (host, { skip }) => {
      const squatter = createServer();
      const fault = await new Promise<NodeJS.ErrnoException | undefined>((ready) =>
        squatter.once('error', ready).listen({ host, port: 0 }, () => ready(undefined)),
      );
      skip(host === '::1' && ['EADDRNOTAVAIL', 'EAFNOSUPPORT'].includes(fault?.code ?? ''), 'no IPv6 here');
      expect(fault).toBeUndefined();
      onTestFinished(() => void squatter.close());
      const { port } = squatter.address() as AddressInfo;
      const cursor = new PortCursor(
        temporaryDirectory(),
        { from: port, to: port },
        manualClock(),
        prng('squatter'),
      );
      await expect(cursor.take('0.0.0.0')).rejects.toMatchObject({ code: 'no-capacity' });
    },
  );

  test.each(['', 'nonsense', '42', 'null', '{"next":-1,"blocks":[]}', '{"next":1e9,"blocks":"x"}'])(
    'a file that says %j is as good as none',
    async (text) => {
      const directory = temporaryDirectory();
      writeFileSync(join(directory, 'port-cursor'), text);
      const range = await freeRange(64);
      const cursor = new PortCursor(directory, range, manualClock(), prng('damage'));
      const port = await cursor.take(HOST);
      expect(port).toBeGreaterThanOrEqual(range.from);
      expect(port).toBeLessThanOrEqual(range.to);
    },
  );
});
