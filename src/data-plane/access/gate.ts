/**
 * Decides whether a request may reach its function, by the function's settings (docs/functions/access.md).
 * reception.ts calls it before the request is buffered or queued. It sends the response to a rejected request
 * or a CORS preflight itself.
 *
 * A caller identifies itself with a key, a JWT or a voucher: a signed proof that the request comes from a
 * function or from the holder of an API token. An internal function is hidden from callers without a voucher.
 *
 *   GA1  The order of the checks is: visibility, origin, credential, body size, rate limit. So a caller that
 *        lacks a required credential uses up no limit.
 *   GA2  An outsider gets nothing from an internal function's settings: no CORS header, no 413 and no 429.
 *   GA3  The decision needs only this data plane's tables and, for a JWT, the issuer's last key set.
 */
import { admitsCaller, isInternalAt } from '../../core/access/callers.ts';
import { allowsOrigin, isOwnOrigin, preflightHeaders } from '../../core/access/cors.ts';
import { scopesToRequest } from '../../core/access/jwt-issuers.ts';
import type { SpecReplica } from '../../core/dispatch/spec-replica.ts';
import { functionOf, type CallerIdentity, type CorsRule } from '../../core/model/functions/access.ts';
import type { RoutedFunction } from '../../core/model/function.ts';
import { settingsWithEffect, type FunctionSettings } from '../../core/model/functions/settings.ts';
import { reaches } from '../../core/model/cluster/token.ts';
import { unreachable } from '../../lib/assert.ts';
import type { FunctionName } from '../../lib/ids.ts';
import { VOUCHER_HEADER } from '../../lib/voucher-header.ts';
import type { HeaderList, InboundRequest } from '../../ports/http-front.ts';
import type { Voucher } from '../../wire/voucher.ts';
import { respondError, type ErrorReason } from '../http/answers.ts';
import { callerByProxy } from '../http/caller.ts';
import { headerOf } from '../http/headers.ts';
import type { DataPlaneMetrics } from '../monitoring/metrics.ts';
import { challengeOf, isChallenged } from './challenge.ts';
import { GuardedRequest } from './guarded-request.ts';
import type { JwtCheck } from './jwt-check.ts';
import { KeyCheck } from './key-check.ts';
import { bearerOf, headersWithout, otherKeysOf, usualKeyOf } from './offered-keys.ts';
import type { RateLimits } from './rate-limits.ts';
import type { ResourceMetadata } from './resource-metadata.ts';
import type { Vouchers } from './vouchers.ts';

/** The result for a request that the gate lets pass. */
export interface Admission {
  /**
   * The request to use instead of the original. It lacks the caller's key, enforces `maxBody`, and adds CORS
   * headers to the response.
   */
  readonly request: InboundRequest;
  /** The caller's identity, which is undefined for an anonymous caller of a public function. */
  readonly caller: CallerIdentity | undefined;
  /** The caller's key, which must be removed from the query too. */
  readonly secret: string | undefined;
}

export interface GateOptions {
  readonly specs: Pick<SpecReplica, 'keys' | 'voucherKey'>;
  readonly vouchers: Vouchers;
  readonly jwt: JwtCheck;
  readonly resourceMetadata: ResourceMetadata;
  readonly rateLimits: RateLimits;
  readonly metrics: DataPlaneMetrics;
}

/** A request that is being checked, with its function and the callback for its admission. */
interface Entrant {
  readonly request: InboundRequest;
  readonly callId: string;
  readonly fn: RoutedFunction;
  readonly settings: FunctionSettings;
  readonly onAdmitted: (admission: Admission) => void;
}

const NO_SETTINGS: FunctionSettings = {};
/**
 * The settings that may make the gate reject or change a request. `oldRevisions` is left out, because it
 * restricts only some of a function's addresses (the names under which the function or one of its revisions
 * is called). `isInternalAt` finds those.
 */
const RESTRICTIONS = settingsWithEffect('restricts-callers', 'restricts-requests').filter(
  (name) => name !== 'oldRevisions',
);
/**
 * A challenge (the `WWW-Authenticate` headers of a 401) that also offers Basic authentication. Some senders,
 * such as Amazon SNS, send a password only after such a challenge. Browsers do not get it, because they would
 * open a dialog.
 */
const WITH_BASIC: HeaderList = [
  ['www-authenticate', 'Basic realm="baton"'],
  ['www-authenticate', 'Bearer'],
];

export class Gate {
  readonly #options: GateOptions;
  readonly #keys = new KeyCheck();

  constructor(options: GateOptions) {
    this.#options = options;
  }

  /**
   * Whether the request can skip the gate: the address is not hidden, and {@link admit} would pass the
   * request on unchanged, without a caller.
   */
  isOpen(fn: RoutedFunction, request: InboundRequest, address: FunctionName): boolean {
    const { settings } = fn;
    const isPlain = settings === undefined || !hasRestriction(settings);
    return isPlain && !isInternalAt(fn, address) && headerOf(request.headers, VOUCHER_HEADER) === undefined;
  }

  /** Whether the request must be handled as if the address did not exist (GA2). */
  hides(fn: RoutedFunction, request: InboundRequest, address: FunctionName = fn.name): boolean {
    if (!isInternalAt(fn, address)) return false;
    const caller = this.#vouchedFor(fn, request);
    const from = functionOf(caller);
    return caller === undefined || (from !== undefined && !admitsCaller(fn, from));
  }

  /**
   * Responds to a preflight or a rejected request. Otherwise it calls `onAdmitted`: at once, unless a JWT
   * must be verified.
   */
  admit(
    fn: RoutedFunction,
    request: InboundRequest,
    callId: string,
    onAdmitted: Entrant['onAdmitted'],
  ): void {
    const settings = fn.settings ?? NO_SETTINGS;
    const entrant = { request, callId, fn, settings, onAdmitted };
    if (this.hides(fn, request))
      return this.#refuse(
        { ...entrant, settings: NO_SETTINGS },
        'unknown-function',
        `function ${fn.name} not found`,
      );
    if (settings.cors !== undefined && this.#answersPreflight(entrant, settings.cors)) return;
    if (settings.cors !== undefined && request.upgrade !== undefined && !mayUpgrade(request, settings.cors))
      return this.#refuse(entrant, 'origin-not-allowed');
    switch (settings.access) {
      case undefined:
      case 'public':
      case 'internal':
        return this.#limit(entrant, this.#vouchedFor(fn, request), request.headers);
      case 'key':
        return this.#checkKey(entrant);
      case 'jwt':
        return this.#checkJwt(entrant);
      default:
        return unreachable(settings.access, 'access');
    }
  }

  /**
   * Responds, and returns true, if a request that leads to no function asks for the OAuth metadata of one.
   */
  servesMetadata(request: InboundRequest, callId: string): boolean {
    return this.#options.resourceMetadata.serves(request, callId);
  }

  /** Returns the request's voucher, or undefined if it has no valid one. */
  voucherOf({ headers }: InboundRequest): Voucher | undefined {
    const text = headerOf(headers, VOUCHER_HEADER);
    return text === undefined ? undefined : this.#options.vouchers.read(text, this.#options.specs.voucherKey);
  }

  /** Returns the caller that the request's voucher names, if that voucher is valid for this function. */
  #vouchedFor({ name }: RoutedFunction, request: InboundRequest): CallerIdentity | undefined {
    const voucher = this.voucherOf(request);
    return voucher !== undefined && reaches(voucher, name) ? voucher.caller : undefined;
  }

  /** Responds, and returns true, if the request is a CORS preflight. Browsers send no credential with one. */
  #answersPreflight(entrant: Entrant, cors: CorsRule): boolean {
    const { request, callId } = entrant;
    if (request.method !== 'OPTIONS') return false;
    const origin = headerOf(request.headers, 'origin');
    const method = headerOf(request.headers, 'access-control-request-method');
    if (origin === undefined || method === undefined) return false;
    if (allowsOrigin(cors, origin)) {
      const headers = headerOf(request.headers, 'access-control-request-headers') ?? '';
      this.#options.metrics.requests.inc('preflight');
      request.respond(
        204,
        [...preflightHeaders(cors, { origin, method, headers }), ['x-call-id', callId]],
        undefined,
      );
    } else this.#refuse(entrant, 'origin-not-allowed');
    return true;
  }

  /**
   * Admits a request with a valid key. Only the headers that contain the key are removed, because the others
   * are the function's own.
   */
  #checkKey(entrant: Entrant): void {
    const { request, fn } = entrant;
    const admits = (secret: string): boolean => {
      const caller = this.#keys.callerOf(secret, fn.uid, this.#options.specs.keys);
      if (caller !== undefined) this.#limit(entrant, caller, headersWithout(request.headers, secret), secret);
      return caller !== undefined;
    };
    const usual = usualKeyOf(request.headers);
    if (usual !== undefined && admits(usual)) return;
    const others = otherKeysOf(request);
    if (others.some(admits)) return;
    if (usual !== undefined || others.length > 0 || headerOf(request.headers, 'authorization') !== undefined)
      return this.#refuse(entrant, 'invalid-credential', 'the key is not valid for this function');
    const isBrowser = headerOf(request.headers, 'sec-fetch-site') !== undefined;
    const hint = 'send a key as a bearer token, in X-Api-Key, or as the password';
    this.#refuse(entrant, 'missing-credential', hint, isBrowser ? undefined : WITH_BASIC);
  }

  #checkJwt(entrant: Entrant): void {
    const { request, settings } = entrant;
    const { jwt, metrics } = this.#options;
    const token = bearerOf(request.headers);
    if (token === undefined || settings.jwt === undefined)
      return this.#refuseJwt(entrant, 'missing-credential', 'send a JWT as a bearer token');
    // The function may read the claims without verifying them, so it must not find a second token.
    if (countOf(request.headers, 'authorization') > 1)
      return this.#refuseJwt(entrant, 'invalid-credential', 'send only one Authorization header');
    const caller = jwt.recall(token, settings.jwt);
    if (caller !== undefined) return this.#limit(entrant, caller, request.headers);
    // The verification is asynchronous, so the caller may leave or stall before it ends.
    let isGone = false;
    request.onGone((how) => {
      isGone = true;
      if (how === 'stalled') this.#refuse(entrant, 'request-timeout');
      else metrics.requests.inc('client-left');
    });
    metrics.jwtVerifications.inc();
    void jwt.verify(token, settings.jwt).then((verdict) => {
      if (isGone) return undefined;
      request.onGone(() => undefined);
      return typeof verdict === 'string'
        ? this.#limit(entrant, verdict, request.headers)
        : this.#refuseJwt(entrant, verdict.reason, verdict.message);
    });
  }

  /**
   * Rejects a request to a function with `access: jwt`, unless it asks for the OAuth metadata. The challenge
   * leads an OAuth client to the issuer (RFC 9728, section 5.1).
   */
  #refuseJwt(entrant: Entrant, reason: ErrorReason, message: string | undefined): void {
    const { request, callId, settings } = entrant;
    const { resourceMetadata } = this.#options;
    if (resourceMetadata.serves(request, callId)) return;
    if (!isChallenged(reason)) return this.#refuse(entrant, reason, message);
    const resource = resourceMetadata.resourceOf(request);
    const scopes =
      reason === 'insufficient-scope' ? settings.jwt && scopesToRequest(settings.jwt, resource?.url) : [];
    this.#refuse(entrant, reason, message, [
      ...challengeOf(reason, scopes, resource?.metadataUrl),
      ...(settings.cors === undefined
        ? []
        : [['access-control-expose-headers', 'www-authenticate'] as const]),
    ]);
  }

  /**
   * Applies the last two checks, of the body size and the rate limit, and admits the request if it passes.
   */
  #limit(entrant: Entrant, caller: CallerIdentity | undefined, headers: HeaderList, secret?: string): void {
    const { request, fn, settings, onAdmitted } = entrant;
    const { maxBody, rateLimit, cors } = settings;
    if (maxBody !== undefined && (request.contentLength ?? 0) > maxBody)
      return this.#refuse(
        entrant,
        'too-large',
        `the request body exceeds the function's maxBody of ${maxBody} bytes`,
      );
    const waitMs =
      rateLimit === undefined ? 0 : this.#options.rateLimits.take(fn.uid, rateLimit, request, caller);
    if (waitMs > 0)
      return this.#refuse(entrant, 'rate-limited', undefined, [
        ['retry-after', `${Math.ceil(waitMs / 1_000)}`],
      ]);
    const isUnchanged = cors === undefined && maxBody === undefined && headers === request.headers;
    onAdmitted({
      request: isUnchanged ? request : new GuardedRequest(request, settings, headers),
      caller,
      secret,
    });
  }

  #refuse(
    { request, callId, settings }: Entrant,
    reason: ErrorReason,
    message?: string,
    headers?: HeaderList,
  ): void {
    this.#options.metrics.requests.inc(reason);
    respondError(
      new GuardedRequest(request, settings),
      callId,
      reason,
      message,
      headers ?? challengeOf(reason),
    );
  }
}

/**
 * Whether the request's origin may open a WebSocket. Browsers apply no CORS to it, so the server checks the
 * origin (RFC 6455, section 10.2). As with `fetch`, the function's own pages need not be listed. A page
 * cannot set headers on such a request, so the forwarding headers of any proxy count.
 */
function mayUpgrade({ headers }: InboundRequest, cors: CorsRule): boolean {
  const origin = headerOf(headers, 'origin');
  if (origin === undefined || allowsOrigin(cors, origin)) return true;
  const seen = {
    client: '',
    host: headerOf(headers, 'host') ?? '',
    proto: 'http',
    port: '',
    prefix: '',
  } as const;
  const { host, port } = callerByProxy(headers, seen);
  return isOwnOrigin(origin, host) || isOwnOrigin(origin, `${host}:${port}`);
}

function hasRestriction(settings: FunctionSettings): boolean {
  for (const name of RESTRICTIONS) if (settings[name] !== undefined) return true;
  return false;
}

function countOf(headers: HeaderList, wanted: string): number {
  let count = 0;
  for (const header of headers) if (header[0] === wanted) count++;
  return count;
}
