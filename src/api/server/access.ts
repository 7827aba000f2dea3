/**
 * Checks the bearer token of a request, for the gRPC and HTTP servers. There are two kinds. Configured tokens
 * come from the replica's configuration, and are compared here in constant time. Named tokens are created
 * through the API, so this file only recognizes the form of their secret, which service.ts looks up.
 *
 * A listener beyond loopback must have a token (config/control-plane.ts). Without one, the HTTP API serves
 * only requests for loopback names, which prevents DNS rebinding by a web page.
 */
import { createHash, timingSafeEqual } from 'node:crypto';
import { BatonError } from '../../lib/errors.ts';
import { isSecret } from '../resources/credentials/token-secret.ts';
import type { TokenBackend } from './backend.ts';
import { unauthorized } from '../errors.ts';
import { isLoopbackHost } from './origins.ts';

export interface AccessTokens {
  /** The token that has all rights on the API. If it is undefined, callers need no token. */
  readonly api: string | undefined;
  /** The token with which replicas call each other. */
  readonly replica: string;
  /** The token with which workers download artifacts. */
  readonly worker: string;
}

const sha256 = (text: string): Buffer => createHash('sha256').update(text).digest();

function sameSecret(given: string, expected: string): boolean {
  return timingSafeEqual(sha256(given), sha256(expected));
}

function bearer(authorization: string | undefined): string {
  const match = /^bearer (.+)$/i.exec(authorization ?? '');
  return match?.[1] ?? '';
}

/**
 * Checks the token of an API call. Where no token is configured, a caller needs none, but one that sends a
 * named token gets only that token's rights.
 * @param admitsReplica whether `tokens.replica` may make this call
 * @returns the secret of a named token, which the service looks up, or undefined if the caller has all rights
 * @throws BatonError `unauthorized`; `forbidden` for `tokens.replica`
 */
export function demandApi(
  authorization: string | undefined,
  tokens: AccessTokens,
  named: Pick<TokenBackend, 'hasAny'>,
  admitsReplica: () => boolean = () => false,
): string | undefined {
  const given = bearer(authorization);
  if (sameSecret(given, tokens.api ?? '')) return undefined;
  if (sameSecret(given, tokens.replica)) {
    if (admitsReplica()) return undefined;
    throw new BatonError('forbidden', 'tokens.replica is only for calls between replicas', {
      hint: 'use tokens.api, or a token from baton token create',
    });
  }
  if (isSecret(given)) return given;
  // A cluster that has no tokens at all ignores a wrong one, because BATON_TOKEN may be set for another
  // cluster.
  if (tokens.api === undefined && !named.hasAny()) return undefined;
  throw unauthorized();
}

/**
 * Checks the token of a client without an accepted certificate, which may use only named tokens.
 * @returns the secret, which the service looks up
 * @throws BatonError `unauthorized`
 */
export function demandNamed(authorization: string | undefined, tokens: AccessTokens): string {
  const given = bearer(authorization);
  if (given === '') throw unauthorized();
  // A configured token may have the form of a named one, and must be refused here. Otherwise this replica
  // would forward the call with its own certificate, and the leader would accept the token with all its
  // rights.
  const isConfigured = [tokens.api ?? '', tokens.replica, tokens.worker].some((one) =>
    sameSecret(given, one),
  );
  if (isSecret(given) && !isConfigured) return given;
  throw new BatonError(
    'unauthorized',
    'without an accepted client certificate, only named tokens are valid',
    {
      hint: 'use a token from baton token create, or pass --certs DIR',
    },
  );
}

export const hasToken = (authorization: string | undefined, token: string): boolean =>
  sameSecret(bearer(authorization), token);

/**
 * Checks the token of a request to an internal route.
 * @throws BatonError `unauthorized`
 */
export function demandOneOf(authorization: string | undefined, allowed: readonly string[]): void {
  if (!allowed.some((token) => hasToken(authorization, token))) throw unauthorized();
}

/**
 * Checks the `Host` header, if the API has no token.
 * @throws BatonError `unauthorized`
 */
export function demandLoopbackHost(host: string | undefined, tokens: AccessTokens): void {
  if (tokens.api !== undefined || isLoopbackHost(host)) return;
  throw new BatonError('unauthorized', 'without a token, the API accepts only loopback host names', {
    hint: 'use 127.0.0.1 or localhost, or set tokens.api in the replica’s configuration',
  });
}

export function otherPageRefused(): BatonError {
  return new BatonError('unauthorized', 'without a token, the API accepts no requests of other web pages', {
    hint: 'use the dashboard, or a client that sends no Origin header',
  });
}
