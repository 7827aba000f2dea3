/**
 * Decides when the submission of an asynchronous call with an `Idempotency-Key` repeats an earlier one, for
 * submissions.ts. The `key` selects the stored call, and the `fingerprint` shows whether the request is the
 * same. A function may identify its users by any header, so:
 *
 *   IK1  The caller's identity, the headers that usually name a user, and a routed host select the call. So
 *        each user has their own keys.
 *   IK2  Headers that change between the tries of one client, and name nobody, are ignored.
 *   IK3  Any other difference is rejected. It may mean another user or a retry, so neither the earlier call
 *        nor a second run is safe.
 */
import { createHash } from 'node:crypto';
import type { CallRequest } from '../../core/model/call.ts';

/** Returns a pattern for header names that contain one of these words. */
const words = (list: string): RegExp => new RegExp(`(?:^|[-_])(?:${list})(?:$|[-_])`);

/** Matches many standard headers, and those that baton or common proxies set. They are ignored (IK2). */
const TRANSPORT =
  /^(?:host|accept(?:-.*)?|user-agent|content-(?:type|language|encoding|md5|digest)|cache-control|pragma|priority|prefer|origin|referer|dnt|via|cdn-loop|baggage|b3|newrelic|idempotency-key|postman-token|x-scheme|x-client-ip|x-original-forwarded-for|sec-.*|x-requested-with|x-real-ip|true-client-ip|x-forwarded-(?:for|host|port|proto|prefix|scheme|server|ssl)|x-(?:baton|envoy|b3|datadog|stainless)-.*|cf-(?:ray|visitor|connecting-ip|ipcountry)|x-amz-cf-id|x-azure-ref)$/;
/**
 * Matches headers that change between the tries of one client. They are ignored (IK2), unless they match
 * `CREDENTIAL` too.
 */
const PER_TRY = words(
  '(?:request|correlation|invocation|delivery|span)-?id|trace[a-z0-9]*|retry|retries|attempts?|try|date|time|timestamp|timeout|deadline|nonce|delivery|request-start|sdk-request',
);
/**
 * Matches headers that usually name a user. They select the call, so that each user has their own keys (IK1).
 * One that matches `PER_TRY` too goes into the fingerprint instead.
 */
const CREDENTIAL = words(
  'auth[a-z0-9]*|cookie|[a-z0-9]*key|[a-z0-9]*token|jwt|secret|password|session[a-z0-9]*|user[a-z0-9]*|email|principal|identity|tenant[a-z0-9]*|account[a-z0-9]*|customer[a-z0-9]*|org|organization|cert[a-z0-9]*',
);
/** Matches baton's own cookies, which are ignored because they change with the sandbox or the revision. */
const AFFINITY_COOKIE = /^\s*baton-(?:affinity|revision)-/;

export interface Submitter {
  /** The caller's identity, as access control has established it. */
  readonly caller: string | undefined;
  /**
   * The host and path prefix that the caller used, if they come from a route or a trusted proxy. It is
   * undefined if the caller used a data plane's own address, because a retry may go to another data plane.
   */
  readonly site: string | undefined;
}

export interface Idempotency {
  /** The parts from which the call's id is derived, so that the same parts give the same call. */
  readonly key: readonly string[];
  /**
   * A hash of the method, address, path and body. If the request has headers that are neither ignored nor
   * part of `key`, a dot and a hash of those follow.
   */
  readonly fingerprint: string;
}

/** Derives the key and the fingerprint of a request. `given` is the value of its `Idempotency-Key`. */
export function idempotencyOf(given: string, request: CallRequest, { caller, site }: Submitter): Idempotency {
  const { address, method, target, body } = request;
  const credentials = site === undefined ? [] : [site];
  const others: string[] = [];
  for (const [name, value] of request.headers) {
    // The `Authorization` header with a JWT is skipped, because the token may be renewed between tries.
    // `caller` has the token's subject, which stays the same.
    if (TRANSPORT.test(name) || (name === 'authorization' && caller?.startsWith('jwt:') === true)) continue;
    if (name === 'cookie')
      for (const cookie of value.split(';')) {
        if (!AFFINITY_COOKIE.test(cookie)) credentials.push(`cookie: ${cookie.trim()}`);
      }
    else if (CREDENTIAL.test(name)) (PER_TRY.test(name) ? others : credentials).push(`${name}: ${value}`);
    else if (!PER_TRY.test(name)) others.push(`${name}: ${value}`);
  }
  const ofRequest = hashOf(`${method} ${address} ${target}\n`, body);
  return {
    key: ['key', caller ?? '', given, ...credentials.toSorted()],
    fingerprint: others.length === 0 ? ofRequest : `${ofRequest}.${hashOf(others.toSorted().join('\n'))}`,
  };
}

/**
 * Whether a submission's fingerprint matches that of the stored call (IK3). A stored fingerprint without a
 * hash of headers, like all of release 0.3, matches a request with any headers. That reveals nothing, because
 * the caller could get the stored call anyway by omitting its headers.
 */
export function isRepeat(stored: string, fingerprint: string): boolean {
  return stored === fingerprint || fingerprint.startsWith(`${stored}.`);
}

function hashOf(text: string, bytes: Uint8Array = new Uint8Array(0)): string {
  return createHash('sha256').update(text).update(bytes).digest('base64').slice(0, 22);
}
