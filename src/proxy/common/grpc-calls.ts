/**
 * The parts of gRPC that the proxy needs (gRPC's PROTOCOL-HTTP2.md). h2-inbound.ts recognizes a call by its
 * content type. h2-exchange.ts turns a reset stream or a lost connection into a gRPC status for the caller.
 */
import { constants } from 'node:http2';
import type { Trailers } from '../../ports/byte-stream.ts';
import type { HeaderList } from '../../ports/http-front.ts';

/** The content type of gRPC. It does not match gRPC-Web, which is plain HTTP. */
const CONTENT_TYPE = /^application\/grpc(?:[+;]|$)/i;

export function isGrpc(headers: HeaderList): boolean {
  return headers.some(([name, value]) => name === 'content-type' && CONTENT_TYPE.test(value));
}

// These are gRPC's status codes.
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

/**
 * Returns the gRPC status that a client reports for a call that its server has reset with this HTTP/2 code.
 */
export function statusOfReset(code: number): number {
  return STATUS_OF_RESET.get(code) ?? INTERNAL;
}

/**
 * Returns the trailers that end a gRPC call with this status.
 * @param message must be printable ASCII without a percent sign, because it is not encoded
 */
export function statusTrailers(status: number, message: string): Trailers {
  return [
    ['grpc-status', String(status)],
    ['grpc-message', message],
  ];
}
