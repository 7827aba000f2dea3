/** Messages as any client may publish them: bytes that no NATS library would check. */
import * as fc from 'fast-check';

const bytesOf = (...parts: readonly (string | Uint8Array)[]): Buffer =>
  Buffer.concat(parts.map((part) => Buffer.from(part)));

const odd = (...known: readonly [string, ...string[]]): fc.Arbitrary<Buffer> =>
  fc
    .oneof(fc.constantFrom(...known), fc.string({ unit: 'binary' }), fc.uint8Array())
    .map((part) => bytesOf(part));

const name = odd(
  'Order Id',
  '',
  ' ',
  'Größe',
  'a\tb',
  '__proto__',
  'Content-Length',
  'Content-Type',
  'Content-Encoding',
  'Host',
  'Cookie',
  'Traceparent',
  'Nats-Pending-Messages',
  'n'.repeat(200_000),
);
const value = odd('', '7', 'a\nb', 'a\rb', '\0', 'gzip', 'application/grpc', 'v'.repeat(20_000));
const line = fc
  .tuple(name, fc.constantFrom(': ', ':', ' : ', ''), value)
  .map((parts) => bytesOf(...parts, '\r\n'));
const MANY_LINES = bytesOf(Array.from({ length: 5_000 }, (_, at) => `h${at}: 1\r\n`).join(''));
const firstLine = fc.constantFrom(
  'NATS/1.0',
  'NATS/1.0 100 Idle Heartbeat',
  'NATS/1.0 409 Consumer Deleted',
  'NATS/1.0 503',
  'HTTP/1.1 200',
  '',
);
const lines = fc.array(fc.oneof({ arbitrary: line, weight: 30 }, fc.constant(MANY_LINES)), { maxLength: 5 });
const headers = fc.oneof(
  {
    arbitrary: fc
      .tuple(firstLine, lines, fc.constantFrom('\r\n', '\n', ''))
      .map(([first, all, end]) => bytesOf(first, '\r\n', ...all, end)),
    weight: 5,
  },
  fc.uint8Array(),
);
/** Without the bytes that end a token or an argument of the protocol. */
const token = odd('*', 'a>b', '%', '\0', '\v', 't'.repeat(3_000)).map((bytes) =>
  bytesOf(
    bytes.filter((byte) => !Buffer.from(' \t\r\n.').includes(byte)),
    'x',
  ),
);

/** An `HPUB` command for a subject under `prefix`. */
export const rawPublish = (prefix: string): fc.Arbitrary<Uint8Array> =>
  fc
    .tuple(token, headers, odd('', '+ACK', '\r\nPING\r\n'))
    .map(([last, head, body]) =>
      bytesOf(
        `HPUB ${prefix}.`,
        last,
        ` ${head.length} ${head.length + body.length}\r\n`,
        head,
        body,
        '\r\n',
      ),
    );
