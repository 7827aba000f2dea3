/** What of gRPC a proxy has to know (gRPC's PROTOCOL-HTTP2.md). */
import { constants } from 'node:http2';
import type { Trailers } from '../../ports/byte-stream.ts';
import type { HeaderList } from '../../ports/http-front.ts';

/** Not gRPC-Web, which is plain HTTP. */
const CONTENT_TYPE = /^application\/grpc(?:[+;]|$)/i;

export function isGrpc(headers: HeaderList): boolean {
  return headers.some(([name, value]) => name === 'content-type' && CONTENT_TYPE.test(value));
}

const CANCELLED = 1;
const PERMISSION_DENIED = 7;
const RESOURCE_EXHAUSTED = 8;
const INTERNAL = 13;
export const UNAVAILABLE = 14;

const STATUS_OF_RESET: ReadonlyMap<number, number> = new Map([
  [constants.NGHTTP2_REFUSED_STREAM, UNAVAILABLE],
  [constants.NGHTTP2_CANCEL, CANCELLED],
  [constants.NGHTTP2_ENHANCE_YOUR_CALM, RESOURCE_EXHAUSTED],
  [constants.NGHTTP2_INADEQUATE_SECURITY, PERMISSION_DENIED],
]);

/** What a client makes of a call that its server has reset. */
export function statusOfReset(code: number): number {
  return STATUS_OF_RESET.get(code) ?? INTERNAL;
}

/** @param message printable ASCII without a percent sign */
export function statusTrailers(status: number, message: string): Trailers {
  return [
    ['grpc-status', String(status)],
    ['grpc-message', message],
  ];
}
