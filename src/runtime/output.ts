/** Marks the function's output for the worker, which reads it with lines.ts. */
import { currentCallLabel } from './current-call.ts';
import { CALL_MARK, STDERR_BEGINS, STDERR_ENDS } from './lines.ts';
import { Buffer, process } from './node-globals.ts';

type Done = (error?: Error | null) => void;
type Write = (chunk: string | Uint8Array, encoding?: BufferEncoding | Done, done?: Done) => boolean;

/**
 * Each line begins with the id of its call. stderr goes out by stdout, between marks: two pipes would lose
 * the order of their lines.
 */
export function markOutput(): void {
  const write = process.stdout.write.bind(process.stdout) as Write;
  process.stdout.write = marking(write, '', '');
  process.stderr.write = marking(write, STDERR_BEGINS, STDERR_ENDS);
}

function marking(write: Write, begin: string, end: string): Write {
  let isLineOpen = false;
  return (chunk, encoding, done) => {
    const isEncoded = typeof encoding === 'string';
    const isText = typeof chunk === 'string' && !isEncoded;
    // Node throws the usual error.
    if (typeof chunk !== 'string' && !(chunk instanceof Uint8Array)) return write(chunk);
    // Latin-1 has one character for each byte.
    const text = isText ? chunk : bytesOf(chunk, isEncoded ? encoding : undefined).toString('latin1');
    const marked = withCallId(text, isLineOpen);
    if (text !== '') isLineOpen = !text.endsWith('\n');
    return write(
      begin + marked + end,
      isText ? 'utf8' : 'latin1',
      typeof encoding === 'function' ? encoding : done,
    );
  };
}

function bytesOf(chunk: string | Uint8Array, encoding: BufferEncoding | undefined): Buffer {
  return typeof chunk === 'string' ? Buffer.from(chunk, encoding) : Buffer.from(chunk);
}

function withCallId(text: string, isLineOpen: boolean): string {
  const label = currentCallLabel();
  if (label === undefined || text === '') return text;
  const mark = CALL_MARK + label + CALL_MARK;
  return (isLineOpen ? '' : mark) + text.replaceAll(/\n(?!$)/g, `\n${mark}`);
}
