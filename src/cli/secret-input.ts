/** Reads the values for `baton secret set`: from a hidden prompt, standard input, a file, or a file of variables. */
import { createInterface } from 'node:readline';
import { Writable } from 'node:stream';
import { isatty } from 'node:tty';
import type { SecretInput } from '../api/client/client.ts';
import { decodeText } from '../config/text.ts';
import { BatonError } from '../lib/errors.ts';
import { parseVariables } from './env-file.ts';
import { usage } from './flags.ts';
import { nameOfInput, readInput, readTextInput } from './input.ts';

export interface ValueFlags {
  readonly fromFile?: string;
  readonly fromEnvFile?: string;
  readonly asFile?: boolean;
}

const BYTE_ORDER_MARKS = ['efbbbf', 'fffe', 'feff'];

export async function readSecrets(key: string | undefined, flags: ValueFlags): Promise<SecretInput[]> {
  const { fromFile, fromEnvFile, asFile = false } = flags;
  if (fromEnvFile !== undefined) {
    if (key !== undefined || fromFile !== undefined)
      throw usage('--from-env-file', 'sets every variable of the file', 'omit KEY and --from-file');
    const source = nameOfInput(fromEnvFile);
    const variables = Object.entries(parseVariables(await readTextInput(fromEnvFile), source));
    if (variables.length === 0)
      throw usage('--from-env-file', `no variables in ${source}`, 'write NAME=VALUE lines');
    return variables.map(([name, text]) => ({ key: name, asFile, value: Buffer.from(text) }));
  }
  if (key === undefined) throw usage('KEY', 'missing', 'name the secret, or pass --from-env-file');
  const file = fromFile ?? '-';
  const bytes =
    fromFile === undefined && isatty(0) ? await askHidden(`value of ${key}: `) : await readInput(file);
  const value = asFile ? bytes : variableOf(Buffer.from(bytes), nameOfInput(file));
  // An unset variable in a script must not replace a password.
  if (value.length === 0 && fromFile === undefined)
    throw usage(
      'VALUE',
      'empty',
      'pass the value on standard input; --from-file /dev/null sets an empty one',
    );
  return [{ key, asFile, value }];
}

/** Drops a byte order mark, and the line end that echo and editors add to a single line. A value of several lines stays as it is. */
function variableOf(bytes: Buffer, source: string): Uint8Array {
  const hasMark = BYTE_ORDER_MARKS.some((mark) => bytes.toString('hex', 0, 3).startsWith(mark));
  const text = hasMark && !bytes.includes('\0\0\0') ? Buffer.from(decodeText(bytes, source)) : bytes;
  if (text.length === 0 || text.indexOf('\n') !== text.length - 1) return text;
  return text.subarray(0, text.at(-2) === 0x0d ? -2 : -1);
}

/** Lines that arrive together with the first were pasted, and belong to the value. */
const PASTE_MS = 50;

export function askHidden(prompt: string): Promise<Uint8Array> {
  const output = new Writable({ write: (_chunk, _encoding, done) => done() });
  const reader = createInterface({ input: process.stdin, output, terminal: true, historySize: 0 });
  process.stderr.write(prompt);
  return new Promise((resolve, reject) => {
    const lines: string[] = [];
    let timer: NodeJS.Timeout | undefined;
    reader.on('line', (line) => {
      lines.push(line);
      clearTimeout(timer);
      timer = setTimeout(() => reader.close(), PASTE_MS);
    });
    reader.once('SIGINT', () => {
      reject(new BatonError('canceled', 'interrupted; nothing was changed'));
      reader.close();
    });
    reader.once('close', () => {
      process.stderr.write('\n');
      resolve(Buffer.from([...lines, ...(reader.line === '' ? [] : [reader.line])].join('\n')));
    });
  });
}
