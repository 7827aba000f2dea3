/** Seeded random input for the parser of frames, and for the sessions behind it. */
import { expect, it } from 'vitest';
import { prng, type Prng } from '../../../../src/lib/prng.ts';
import {
  EMPTY,
  encodeFrames,
  FRAME,
  FrameParser,
  MuxError,
  type Frame,
  type FrameType,
} from '../../../../src/proxy/mux/frames.ts';
import { Link } from './link.ts';

const SEEDS = 2_000;
const TYPES = Object.values(FRAME);

const encoded = (frames: readonly Frame[]): Buffer => Buffer.concat(encodeFrames(frames));

const bytesOf = (random: Prng, length: number): Buffer =>
  Buffer.alloc(length, Buffer.from(Array.from({ length: 7 }, () => random.below(256))));

function frameOf(random: Prng, type = TYPES[random.below(TYPES.length)] as FrameType): Frame {
  const stream = 1 + random.below(4);
  switch (type) {
    case FRAME.data:
      return { type, stream, payload: bytesOf(random, 1 + random.below(2 ** random.below(16))) };
    case FRAME.credit:
      return { type, stream, payload: bytesOf(random, 4) };
    case FRAME.open:
    case FRAME.reset:
      return { type, stream, payload: bytesOf(random, random.below(513)) };
    case FRAME.goAway:
      return { type, stream: 0, payload: bytesOf(random, random.below(513)) };
    case FRAME.ping:
    case FRAME.pong:
      return { type, stream: 0, payload: EMPTY };
    case FRAME.accept:
    case FRAME.end:
    case FRAME.close:
      return { type, stream, payload: EMPTY };
    default:
      return type satisfies never;
  }
}

const framesOf = (random: Prng): Frame[] =>
  Array.from({ length: 1 + random.below(12) }, () => frameOf(random));

/** Changes, drops or inserts bytes, mostly in headers. */
function damaged(random: Prng, frames: readonly Frame[]): Buffer {
  const parts = frames.map((frame) => {
    const bytes = encoded([frame]);
    const choice = random.below(12);
    if (choice === 0) bytes[random.below(8)] = random.below(256);
    if (choice === 1) bytes[random.below(8)] = random.below(4);
    if (choice === 2) return bytes.subarray(0, random.below(bytes.length));
    return choice === 3 ? Buffer.concat([bytesOf(random, random.below(9)), bytes]) : bytes;
  });
  return Buffer.concat(parts);
}

function cut(random: Prng, bytes: Buffer): Buffer[] {
  const pieces: Buffer[] = [];
  for (let at = 0; at < bytes.length;)
    pieces.push(bytes.subarray(at, (at += random.below(2 ** random.below(13)))));
  return pieces;
}

/** Adjacent data of one stream is joined, since the parser passes it on in pieces. */
function describeFrames(frames: readonly Frame[]): string {
  return frames
    .map(({ type, stream, payload }, i) => {
      const isJoined =
        type === FRAME.data && frames[i - 1]?.type === type && frames[i - 1]?.stream === stream;
      return `${isJoined ? '' : `\n${type} ${stream} `}${payload.toString('latin1')}`;
    })
    .join('');
}

/** @returns the message of the MuxError, if there is one. Any other error fails the test */
function errorOf(run: () => void): string | undefined {
  try {
    run();
    return undefined;
  } catch (error) {
    if (error instanceof MuxError) return error.message;
    throw error;
  }
}

function parse(pieces: readonly Buffer[]): { frames: string; error: string | undefined } {
  const frames: Frame[] = [];
  const parser = new FrameParser((type, stream, payload) => frames.push({ type, stream, payload }));
  const error = errorOf(() => pieces.forEach((piece) => parser.read(piece)));
  return { frames: describeFrames(frames), error };
}

it('reads the frames that were written, however the bytes are cut', () => {
  for (let seed = 0; seed < SEEDS; seed++) {
    const random = prng(seed);
    const frames = framesOf(random);
    const expected = { frames: describeFrames(frames), error: undefined };
    expect(parse(cut(random, encoded(frames))), `seed ${seed}`).toEqual(expected);
  }
});

it('reads damaged bytes the same way however they are cut, and fails only with its own error', () => {
  let rejected = 0;
  for (let seed = 0; seed < SEEDS; seed++) {
    const random = prng(seed);
    const bytes = damaged(random, framesOf(random));
    const whole = parse([bytes]);
    expect(parse(cut(random, bytes)), `seed ${seed}`).toEqual(whole);
    if (whole.error !== undefined) rejected++;
  }
  expect(rejected / SEEDS).toBeGreaterThan(0.3);
  expect(rejected / SEEDS).toBeLessThan(0.9);
});

it.each(['dataPlane', 'worker'] as const)(
  'a session of the %s survives any frames, and ends each stream once',
  (side) => {
    const errors = new Set<string | undefined>();
    for (let seed = 0; seed < SEEDS; seed++) {
      const random = prng(seed);
      const link = new Link();
      const ends = [link.open(), link.open()].map(({ caller, sandbox }) =>
        side === 'worker' ? sandbox : caller,
      );
      for (const end of ends) end.isPaused = random.below(2) === 0;
      const frames = framesOf(random);
      const bytes = seed % 2 === 0 ? encoded(frames) : damaged(random, frames);
      const error = errorOf(() => cut(random, bytes).forEach((piece) => link[side].receive(piece)));
      errors.add(error?.split(' ', 1)[0]);
      link[side].close();
      for (const end of ends) end.resume();
      for (const { events } of ends)
        expect(events.join(), `seed ${seed}`).toMatch(/^(end,)?(close|reset|lost)$/);
    }
    expect(errors).toEqual(new Set([undefined, 'unknown', 'invalid', 'unexpected', 'pong']));
  },
);

it.each([
  ['a length above the limit, before its payload', '03ffffff00000001', 'invalid frame'],
  ['data on stream 0', '0300000100000000', 'invalid frame'],
  ['a stream that is opened again', '0100000000000001', 'unexpected frame'],
  ['a frame for a stream that was never opened', '0500000000000002', 'unexpected frame'],
  ['data after the end', '0500000000000001030000010000000161', 'unexpected frame'],
  ['data beyond the credit', `0300800000000001${'00'.repeat(32_768)}`.repeat(6), 'beyond the credit'],
])('a worker rejects %s', (_title, hex, message) => {
  const link = new Link();
  link.open().sandbox.isPaused = true;
  expect(errorOf(() => link.worker.receive(Buffer.from(hex, 'hex')))).toContain(message);
});
