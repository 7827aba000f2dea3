/**
 * Validates and interprets the head of a caller's request: its target and host, the framing of its body, and
 * whether the connection continues. caller-connection.ts calls it with a head from h1-head.ts.
 * h2-connection.ts applies it to HTTP/2 requests too, so that both versions follow the same rules.
 */
import { METHODS } from 'node:http';
import type { HeaderList } from '../../ports/http-front.ts';
import { type Head, ProtocolError, REFUSALS } from '../common/h1-head.ts';

export interface RequestHead {
  readonly method: string;
  /**
   * The path and query (the origin form), even if the caller has sent an absolute URL. With OPTIONS, it may
   * also be `*`.
   */
  readonly target: string;
  /** The requested host in lower case, without its port. */
  readonly host: string;
  readonly headers: HeaderList;
  readonly isChunked: boolean;
  readonly contentLength: number | undefined;
  readonly isHttp10: boolean;
  /** Whether the caller wants to send another request on the connection. */
  readonly keepAlive: boolean;
  /** Whether the caller waits for `100 Continue` before it sends the body. */
  readonly expectsContinue: boolean;
  /**
   * The protocol to which the caller asks to change. It is undefined if that upgrade is ignored
   * (`otherProtocol`), as it is in HTTP/1.0.
   */
  readonly upgrade: string | undefined;
}

/** The head that stands in for a request that could not be parsed, so that it can get an error response. */
export const UNREADABLE: RequestHead = {
  method: '',
  target: '',
  host: '',
  headers: [],
  isChunked: false,
  contentLength: undefined,
  isHttp10: false,
  keepAlive: false,
  expectsContinue: false,
  upgrade: undefined,
};

const LINE = /^([!#$%&'*+\-.^_`|~0-9A-Za-z]+) ([\x21-\x7e]+) HTTP\/([0-9]\.[0-9])$/;
const HOST = /^(?:[a-z0-9_.~-]+|\[[0-9a-f:.]+\])(?::[0-9]{1,5})?$/;
const LENGTH = /^[0-9]{1,15}$/;
/** Matches a target that is an absolute URL, and captures the `s` of https, the authority, and the rest. */
const ABSOLUTE = /^http(s?):\/\/([^/?#]+)([/?].*)?$/i;
/** The methods that sandboxes on Node can parse. These are accepted, except for CONNECT. */
const KNOWN: ReadonlySet<string> = new Set(METHODS);
const PROTOCOL = /^[!#$%&'*+\-./^_`|~0-9A-Za-z]+$/;
/**
 * Upgrades to these protocols are ignored. The proxy does not inspect an upgraded connection, so a caller
 * could use them to send HTTP requests to a sandbox past every check.
 */
const MORE_HTTP = /^(?:h2|h3|http|tls)/i;

/**
 * The values of the headers that this file interprets. Those of `connection` and `upgrade` are joined with
 * commas.
 */
interface Own {
  host: string | undefined;
  length: string | undefined;
  encoding: string | undefined;
  connection: string;
  expect: string;
  upgrade: string;
}

/**
 * Validates the head of a request, and returns its meaning.
 * @throws ProtocolError
 */
export function parseRequestHead({ startLine, headers }: Head, isEncrypted = false): RequestHead {
  const [, method = '', target = '', version = ''] = LINE.exec(startLine) ?? [];
  if (version === '') throw new ProtocolError('malformed request line');
  if (version.startsWith('2')) throw new ProtocolError('HTTP/2 has no request line', REFUSALS.version);
  if (version !== '1.1' && version !== '1.0') throw new ProtocolError(`HTTP/${version} is not supported`);
  if (!KNOWN.has(method)) throw new ProtocolError('unknown method', REFUSALS.method);
  if (method === 'CONNECT') throw new ProtocolError('CONNECT: not supported', REFUSALS.method);
  const isHttp10 = version === '1.0';
  const own = ownHeaders(headers);
  const contentLength = checkFraming(own, isHttp10);
  if (own.host === undefined && !isHttp10) throw new ProtocolError('Host is missing');
  if (own.host !== undefined && own.host !== '' && !HOST.test(own.host))
    throw new ProtocolError('malformed Host');
  const called = locate(method, target, own.host ?? '', headers, isEncrypted);
  return {
    method,
    target: called.target,
    host: called.authority.replace(/:[0-9]*$/, ''),
    headers,
    isChunked: own.encoding !== undefined,
    contentLength,
    isHttp10,
    keepAlive: keepsAlive(own.connection, isHttp10),
    expectsContinue: expectsContinue(own.expect, isHttp10),
    upgrade: own.upgrade === '' || isHttp10 ? undefined : otherProtocol(own),
  };
}

function ownHeaders(headers: HeaderList): Own {
  const own: Own = {
    host: undefined,
    length: undefined,
    encoding: undefined,
    connection: '',
    expect: '',
    upgrade: '',
  };
  for (const [name, value] of headers) {
    switch (name) {
      case 'host':
        if (own.host !== undefined) throw new ProtocolError('two Host headers');
        own.host = value.toLowerCase();
        break;
      case 'content-length':
        if (own.length !== undefined) throw new ProtocolError('repeated Content-Length');
        own.length = value;
        break;
      case 'transfer-encoding':
        if (own.encoding !== undefined) throw new ProtocolError('repeated Transfer-Encoding');
        own.encoding = value.toLowerCase();
        break;
      case 'connection':
        own.connection += `,${value.toLowerCase()}`;
        break;
      case 'expect':
        own.expect = value.toLowerCase();
        break;
      case 'upgrade':
        own.upgrade += `,${value}`;
        break;
    }
  }
  return own;
}

/**
 * Checks that the body is framed in at most one way (RFC 9112, section 6.3), and returns its declared length.
 */
function checkFraming({ length, encoding }: Own, isHttp10: boolean): number | undefined {
  if (encoding !== undefined) {
    if (encoding !== 'chunked') throw new ProtocolError('Transfer-Encoding must be chunked');
    if (isHttp10) throw new ProtocolError('Transfer-Encoding in HTTP/1.0');
    if (length !== undefined) throw new ProtocolError('both Content-Length and Transfer-Encoding');
  }
  if (length === undefined) return undefined;
  if (!LENGTH.test(length)) throw new ProtocolError('malformed Content-Length');
  return Number(length);
}

/**
 * Returns the target in origin form, and the authority. The authority of an absolute target overrides `Host`
 * (RFC 9112, section 3.2.2), and replaces it in `headers`.
 */
function locate(
  method: string,
  target: string,
  host: string,
  headers: [string, string][],
  isEncrypted: boolean,
): { readonly target: string; readonly authority: string } {
  if (target.startsWith('/') || (target === '*' && method === 'OPTIONS')) return { target, authority: host };
  const [, secure = '', named = '', rest = '/'] = ABSOLUTE.exec(target) ?? [];
  const authority = named.toLowerCase();
  if (!HOST.test(authority)) throw new ProtocolError('malformed request target');
  // RFC 9110, section 7.4, requires this rejection.
  if (secure !== '' && !isEncrypted) throw new ProtocolError('an https target requires TLS');
  const at = headers.findIndex(([name]) => name === 'host');
  headers.splice(Math.max(0, at), at === -1 ? 0 : 1, ['host', authority]);
  return { target: rest.startsWith('/') ? rest : `/${rest}`, authority };
}

function keepsAlive(connection: string, isHttp10: boolean): boolean {
  if (connection === '') return !isHttp10;
  const options = optionsOf(connection);
  return !options.has('close') && (!isHttp10 || options.has('keep-alive'));
}

function optionsOf(connection: string): ReadonlySet<string> {
  return new Set(connection.split(',').map((option) => option.trim()));
}

/**
 * Returns the first protocol in `Upgrade` that may be passed on to the sandbox. A server may always ignore an
 * upgrade (RFC 9110, section 7.8). This server does so if the request has a body, which would have to be sent
 * before the protocol changes.
 */
function otherProtocol({ upgrade, connection, encoding, length }: Own): string | undefined {
  const hasBody = encoding !== undefined || Number(length ?? 0) > 0;
  if (hasBody || !optionsOf(connection).has('upgrade')) return undefined;
  const protocols = upgrade.split(',').map((protocol) => protocol.trim());
  return protocols.find((protocol) => PROTOCOL.test(protocol) && !MORE_HTTP.test(protocol));
}

function expectsContinue(expect: string, isHttp10: boolean): boolean {
  // HTTP/1.0 has no expectations (RFC 9110, section 10.1.1).
  if (expect === '' || isHttp10) return false;
  if (expect !== '100-continue')
    throw new ProtocolError('Expect: only 100-continue is supported', REFUSALS.expectation);
  return true;
}
