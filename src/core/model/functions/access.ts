/**
 * The settings that decide who may call a function and how often, and the keys of callers
 * (docs/functions/access.md). Data planes enforce them, with the rules in core/access.
 */
import type { Digest, FunctionName, FunctionUid } from '../../../lib/ids.ts';

export const ACCESS_MODES = ['public', 'internal', 'key', 'jwt'] as const;
export type AccessMode = (typeof ACCESS_MODES)[number];

export interface JwtRule {
  readonly issuer: string;
  /** The audience may be absent only if `claims` is set. */
  readonly audience?: string | readonly string[] | undefined;
  /** The URL of the issuer's keys. By default it comes from the issuer's OpenID configuration. */
  readonly jwksUrl?: string | undefined;
  /** The subject must match one of these patterns, in which `*` stands for any text. */
  readonly subjects?: readonly string[] | undefined;
  /** Each of these claims must match one of its patterns. */
  readonly claims?: Readonly<Record<string, readonly string[]>> | undefined;
  /** The claim that names the caller, by default `sub`. */
  readonly subjectClaim?: string | undefined;
}

export interface CorsRule {
  /** Each entry is `*`, an origin, or an origin whose host begins with `*.`. */
  readonly origins: readonly string[];
  /** An empty list allows any method. */
  readonly methods: readonly string[];
  /** An empty list allows any header. */
  readonly headers: readonly string[];
  readonly exposeHeaders: readonly string[];
  readonly credentials: boolean;
  readonly maxAgeSeconds: number;
}

export const RATE_SCOPES = ['function', 'key', 'client'] as const;

export interface RateLimit {
  /** The number of requests in one window, which is also the largest burst. */
  readonly requests: number;
  readonly windowMs: number;
  /** Whether the limit is for the whole function, for each caller's key, or for each client address. */
  readonly per: (typeof RATE_SCOPES)[number];
}

export interface AccessSettings {
  readonly access?: AccessMode;
  /** This applies only with the access `jwt`. */
  readonly jwt?: JwtRule;
  /**
   * With the access `internal`, the functions that may call, as names or as prefixes that end in `*`. By
   * default all may.
   */
  readonly callers?: readonly string[];
  /**
   * Unless this is `public`, a revision with neither traffic nor a tag (a name) is hidden from the public,
   * like an internal function. `access` applies as well. An explicitly stored `internal` also concerns Lambda
   * projects (protected-routes.ts).
   */
  readonly oldRevisions?: 'public' | 'internal';
  readonly cors?: CorsRule;
  readonly rateLimit?: RateLimit;
  /** The largest request body, in bytes. */
  readonly maxBody?: number;
}

/** The value of `X-Baton-Caller`. The name is percent-encoded. */
export type CallerIdentity = `${'function' | 'token' | 'key' | 'jwt'}:${string}`;

const FUNCTION = 'function:';

/** Returns the name of the calling function, or undefined if the caller is no function. */
export function functionOf(caller: CallerIdentity | undefined): FunctionName | undefined {
  return caller?.startsWith(FUNCTION) === true ? (caller.slice(FUNCTION.length) as FunctionName) : undefined;
}

/** A key with which a caller reaches a function that has `access: key`, as data planes receive it. */
export interface RoutedKey {
  readonly uid: FunctionUid;
  readonly name: string;
  /** The SHA-256 of the secret. */
  readonly hash: Digest;
}

export interface CallerKey extends RoutedKey {
  /** The time of its creation, by the wall clock of the leader that proposed it. */
  readonly createdMs: number;
}

export interface KeyChange {
  readonly key: RoutedKey;
  readonly isRevoked: boolean;
}

/** Requests that one data plane has admitted under a rate limit since its last message. */
export interface RateUsage {
  readonly uid: FunctionUid;
  /** A caller's identity or address. It is empty for the limit of a whole function. */
  readonly subject: string;
  readonly count: number;
}
