/**
 * Reads and rewrites `grpc-timeout`, the time for which the caller of a gRPC call still waits (gRPC's
 * PROTOCOL-HTTP2.md). arrival.ts turns it into a deadline when the call arrives. invocation-options.ts sends
 * the time that is left to the sandbox.
 */
import type { HeaderList } from '../../ports/http-front.ts';
import { headerOf } from './headers.ts';

const NAME = 'grpc-timeout';
const TIMEOUT = /^([0-9]{1,8})([HMSmun])$/;
const UNIT_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1_000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
};
/** The header has room for eight digits. */
const MOST = 99_999_999;

/** Returns the call's deadline, which is infinite without a valid header. */
export function deadlineOf(headers: HeaderList, nowMs: number): number {
  const [, value, unit = ''] = TIMEOUT.exec(headerOf(headers, NAME) ?? '') ?? [];
  return value === undefined ? Number.POSITIVE_INFINITY : nowMs + Number(value) * (UNIT_MS[unit] ?? 1);
}

/** Sets the header to the time that is left, so that the call's wait in this data plane counts. */
export function withTimeLeft(headers: HeaderList, leftMs: number): [string, string][] {
  const ms = Math.max(1, Math.floor(leftMs));
  const timeout = ms <= MOST ? `${ms}m` : `${Math.floor(ms / 1_000)}S`;
  return headers.map(([name, value]) => [name, name === NAME ? timeout : value]);
}
