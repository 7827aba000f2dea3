/** A request byte for byte, what the sandbox saw of it, and what the caller got. */

/** @returns a whole head with these header lines */
export const head = (line: string, ...headers: string[]): string =>
  `${[line, 'host: ant', ...headers].join('\r\n')}\r\n\r\n`;
export const get = (...headers: string[]): string => head('GET / HTTP/1.1', ...headers);
export const post = (body: string, ...headers: string[]): string =>
  head('POST / HTTP/1.1', ...headers) + body;
export const chunked = (body: string): string => post(body, 'transfer-encoding: chunked');
export const many = (count: number): string[] => Array.from({ length: count }, () => 'a: b');

/**
 * The sandbox: method, target, header `x`, body and trailers of each request. The caller: each status, with
 * the platform's reason.
 */
export type RawCase = readonly [title: string, bytes: string, sandbox: string, caller: string];
