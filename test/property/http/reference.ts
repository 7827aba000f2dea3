/**
 * HTTP/1 read slowly and obviously: a whole text, line by line, by regular expressions. What the production
 * parser makes of the same bytes has to be the same.
 */
import { METHODS } from 'node:http';

export interface Message {
  /** What the head says, apart from its headers. */
  readonly facts: readonly unknown[];
  readonly headers: readonly (readonly [string, string])[];
  body: string;
}

export interface Reading {
  /** The last may be incomplete. */
  readonly messages: Message[];
  /** Of an answer that refuses; otherwise whether a message has begun and not ended. */
  readonly end: number | 'between' | 'within';
}

class Refused {
  readonly status: number;

  constructor(status: number) {
    this.status = status;
  }
}

const UNFINISHED = Symbol('the text ends within a message');

const TOKEN = "[!#$%&'*+.^_`|~0-9A-Za-z-]+";
const TEXT = '[\\t\\x20-\\x7e\\x80-\\xff]*';

/** A kind of line: what it is in full, and what its beginning may be. */
interface Kind {
  readonly whole: RegExp;
  readonly begun: RegExp;
}

const kind = (whole: string, begun: string): Kind => ({
  whole: new RegExp(`^(?:${whole})$`),
  begun: new RegExp(`^(?:${begun})$`),
});
const FIRST = kind(TEXT, `${TEXT}\\r?`);
const HEADER = kind(`(?:${TOKEN}:${TEXT})?`, `\\r|(?:${TOKEN}(?::${TEXT}\\r?)?)?`);
const SIZE = kind(`[0-9a-fA-F]+(?:;${TEXT})?`, `(?:[0-9a-fA-F]+(?:\\r|;${TEXT}\\r?)?)?`);
const EMPTY = kind('', '\\r?');
const METHOD = new RegExp(`^${TOKEN}$`);

class Text {
  #rest: string;

  constructor(text: string) {
    this.#rest = text;
  }

  skipEmptyLines(): void {
    while (this.#rest.startsWith('\r\n')) this.#rest = this.#rest.slice(2);
  }

  get isAtEnd(): boolean {
    return this.#rest === '' || this.#rest === '\r';
  }

  line({ whole, begun }: Kind): string {
    const end = this.#rest.indexOf('\r\n');
    const line = end === -1 ? this.#rest : this.#rest.slice(0, end);
    if (!(end === -1 ? begun : whole).test(line)) throw new Refused(400);
    if (end === -1) throw UNFINISHED;
    this.#rest = this.#rest.slice(end + 2);
    return line;
  }

  /** The hexadecimal digits that follow. */
  number(): number {
    return Number.parseInt(/^[0-9a-f]*/i.exec(this.#rest)?.[0] ?? '', 16);
  }

  headers(): [string, string][] {
    const headers: [string, string][] = [];
    for (;;) {
      // One too many is refused when it begins, whatever it becomes.
      if (headers.length === 256 && /^[^\r \t:]/.test(this.#rest)) throw new Refused(431);
      const line = this.line(HEADER);
      if (line === '') return headers;
      const [name = ''] = line.split(':');
      headers.push([name.toLowerCase(), line.slice(name.length + 1).replace(/^[ \t]+|[ \t]+$/g, '')]);
    }
  }

  bytes(count: number, message: Message): void {
    const bytes = this.#rest.slice(0, count);
    message.body += bytes;
    this.#rest = this.#rest.slice(bytes.length);
    if (bytes.length < count) throw UNFINISHED;
  }
}

const refuseIf = (isWrong: boolean, status = 400): void => {
  if (isWrong) throw new Refused(status);
};

function requestFacts(line: string, headers: [string, string][]): { facts: unknown[]; length: number } {
  const all = (wanted: string): string[] =>
    headers.filter(([name]) => name === wanted).map(([, value]) => value.toLowerCase());
  const [method = '', target = '', version = '', ...more] = line.split(' ');
  refuseIf(more.length > 0 || !METHOD.test(method) || !/^[!-~]+$/.test(target));
  refuseIf(!/^HTTP\/\d\.\d$/.test(version));
  refuseIf(version.startsWith('HTTP/2'), 505);
  refuseIf(!['HTTP/1.0', 'HTTP/1.1'].includes(version));
  refuseIf(method === 'CONNECT' || !METHODS.includes(method), 501);
  const isOld = version === 'HTTP/1.0';
  const [lengths, codings, hosts] = [all('content-length'), all('transfer-encoding'), all('host')];
  refuseIf(lengths.length + codings.length > 1 || hosts.length > 1);
  refuseIf(codings.length > 0 && (isOld || codings[0] !== 'chunked'));
  refuseIf(lengths.length > 0 && !/^\d{1,15}$/.test(lengths[0] ?? ''));
  refuseIf(!isOld && hosts.length === 0);
  const isHost = (host: string): boolean =>
    /^([a-z0-9_.~-]+|\[[0-9a-f:.]+\])(:\d{1,5})?$/.test(host.toLowerCase());
  refuseIf(hosts.length > 0 && hosts[0] !== '' && !isHost(hosts[0] ?? ''));
  let path = target;
  let host = hosts[0] ?? '';
  if (!target.startsWith('/') && !(method === 'OPTIONS' && target === '*')) {
    refuseIf(!/^http:\/\//i.test(target));
    host = target.slice(7).split(/[/?#]/)[0] ?? '';
    refuseIf(!isHost(host));
    host = host.toLowerCase();
    path = target.slice(7 + host.length);
    refuseIf(path.startsWith('#'));
    if (!path.startsWith('/')) path = `/${path}`;
    const at = headers.findIndex(([name]) => name === 'host');
    if (at === -1) headers.unshift(['host', host]);
    else headers[at] = ['host', host];
  }
  const expected = all('expect').at(-1) ?? '';
  refuseIf(!isOld && expected !== '' && expected !== '100-continue', 417);
  const options = new Set(
    all('connection').flatMap((value) => value.split(',').map((option) => option.trim())),
  );
  const staysOpen = !options.has('close') && (!isOld || options.has('keep-alive'));
  const length = codings.length > 0 ? Number.POSITIVE_INFINITY : Number(lengths[0] ?? 0);
  return { facts: [method, path, host.replace(/:\d+$/, ''), staysOpen], length };
}

function readChunks(text: Text, message: Message): void {
  for (;;) {
    // Refused as soon as it is too large, whatever follows.
    refuseIf(text.number() > Number.MAX_SAFE_INTEGER);
    const size = Number.parseInt(text.line(SIZE), 16);
    if (size === 0) break;
    text.bytes(size, message);
    text.line(EMPTY);
  }
  refuseIf(text.headers().some(([name]) => name === 'content-length' || name === 'transfer-encoding'));
}

/** Requests on one connection, whoever wants to close it. */
export function readRequests(bytes: string): Reading {
  const text = new Text(bytes);
  const messages: Message[] = [];
  try {
    for (;;) {
      text.skipEmptyLines();
      if (text.isAtEnd) return { messages, end: 'between' };
      const line = text.line(FIRST);
      const headers = text.headers();
      const { facts, length } = requestFacts(line, headers);
      const message: Message = { facts, headers, body: '' };
      messages.push(message);
      if (length === Number.POSITIVE_INFINITY) readChunks(text, message);
      else text.bytes(length, message);
    }
  } catch (end) {
    if (end === UNFINISHED) return { messages, end: 'within' };
    if (end instanceof Refused) return { messages, end: end.status };
    throw end;
  }
}
