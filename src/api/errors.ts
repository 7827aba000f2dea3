/**
 * Converts a BatonError to a gRPC or HTTP status for the API's servers, and a gRPC status back to a
 * BatonError for its client. The error's code, hint and fields travel in a gRPC header, so that the client
 * throws the same error as the replica. The file also creates a few errors that several callers share.
 */
import { Metadata, status, type ServiceError, type StatusObject } from '@grpc/grpc-js';
import { BatonError, isBatonError, type ErrorCode, type ErrorFields } from '../lib/errors.ts';

/** The name of the gRPC header that carries the error's detail: its `ErrorBody` as JSON. */
const DETAIL_KEY = 'baton-error';
/**
 * The bytes that an error's message and detail may take together. Both travel in headers, of which clients
 * accept 8 KiB by default (grpc/doc/PROTOCOL-HTTP2.md). The rest is for names and other headers.
 */
const HEADER_BYTES = 7_168;
const MESSAGE_CHARS = 1_000;

const CODES: Readonly<Record<ErrorCode, readonly [grpc: status, http: number]>> = {
  'invalid-argument': [status.INVALID_ARGUMENT, 400],
  'not-found': [status.NOT_FOUND, 404],
  'already-exists': [status.ALREADY_EXISTS, 409],
  conflict: [status.FAILED_PRECONDITION, 409],
  'request-expired': [status.FAILED_PRECONDITION, 409],
  'too-large': [status.RESOURCE_EXHAUSTED, 413],
  'no-leader': [status.UNAVAILABLE, 503],
  'not-leader': [status.UNAVAILABLE, 503],
  'no-quorum': [status.UNAVAILABLE, 503],
  'outcome-unknown': [status.UNKNOWN, 503],
  'trial-failed': [status.FAILED_PRECONDITION, 422],
  'no-capacity': [status.RESOURCE_EXHAUSTED, 503],
  'not-synced': [status.UNAVAILABLE, 503],
  unsupported: [status.UNIMPLEMENTED, 501],
  unauthorized: [status.UNAUTHENTICATED, 401],
  forbidden: [status.PERMISSION_DENIED, 403],
  fenced: [status.FAILED_PRECONDITION, 409],
  damaged: [status.DATA_LOSS, 500],
  'wrong-cluster': [status.FAILED_PRECONDITION, 409],
  'not-bootstrapped': [status.FAILED_PRECONDITION, 409],
  io: [status.INTERNAL, 500],
  timeout: [status.DEADLINE_EXCEEDED, 504],
  'no-responders': [status.UNAVAILABLE, 503],
  disconnected: [status.UNAVAILABLE, 503],
  unavailable: [status.UNAVAILABLE, 503],
  canceled: [status.CANCELLED, 499],
  internal: [status.INTERNAL, 500],
};

export interface ErrorBody {
  readonly code: ErrorCode;
  readonly message: string;
  readonly fields: ErrorFields;
  readonly hint: string | undefined;
}

/**
 * Returns the parts of an error that a caller may see. An error that is not a BatonError is a bug, so its
 * text is only logged, not sent.
 */
export function errorBody(error: unknown): ErrorBody {
  if (!isBatonError(error)) {
    return {
      code: 'internal',
      message: 'internal error',
      fields: {},
      hint: 'see the replica’s log for details',
    };
  }
  const { code, message, fields, hint } = error;
  return { code, message, fields, hint };
}

export const ERROR_CODES = Object.keys(CODES) as readonly ErrorCode[];

export const httpStatusOf = (code: ErrorCode): number => CODES[code][1];

/** Converts an error to a gRPC status. Long texts and lists are shortened until it fits into the headers. */
export function toGrpc(error: unknown): Partial<StatusObject> {
  const body = errorBody(error);
  for (let most = HEADER_BYTES; ; most = Math.floor(most * 0.9)) {
    const json = JSON.stringify(body, (key, value: unknown) => {
      if (typeof value === 'string' && key !== 'code') return shortened(value, most);
      return Array.isArray(value) ? value.slice(0, Math.ceil(most / 10)) : value;
    });
    // An escape takes three bytes, so only characters that a header or a URL decoder would not pass are
    // escaped.
    const detail = json.replaceAll(/[^ -~]+|[%+,]/g, encodeURIComponent);
    const details = shortened(body.message, Math.min(most, MESSAGE_CHARS));
    if (most > 0 && detail.length + encodeURI(details).length > HEADER_BYTES) continue;
    const metadata = new Metadata();
    metadata.set(DETAIL_KEY, detail);
    return { code: CODES[body.code][0], details, metadata };
  }
}

/**
 * Cuts out the middle of a long text. Both ends stay, because some languages print the cause first and others
 * last. Half a surrogate pair is dropped, as it has no URL encoding.
 */
function shortened(text: string, most: number): string {
  const half = Math.floor(most / 2);
  const clipped = text.length <= most ? text : `${text.slice(0, half)} […] ${text.slice(text.length - half)}`;
  return clipped.replaceAll(/\p{Surrogate}/gu, '');
}

/** Rebuilds the error that the replica threw. A status without baton's detail comes from gRPC itself. */
export function fromGrpc(error: ServiceError): BatonError {
  const detail = error.metadata?.get(DETAIL_KEY)[0];
  if (typeof detail === 'string') {
    const body = JSON.parse(decodeURIComponent(detail)) as ErrorBody;
    return new BatonError(body.code, body.message, {
      fields: body.fields,
      ...(body.hint === undefined ? {} : { hint: body.hint }),
    });
  }
  if (error.code === status.DEADLINE_EXCEEDED)
    return new BatonError('timeout', 'the call timed out', { cause: error });
  if (error.code === status.CANCELLED) return new BatonError('canceled', 'the call was canceled');
  if (error.code === status.UNIMPLEMENTED)
    return new BatonError('unsupported', 'the replica runs an earlier release, which lacks this feature', {
      hint: 'upgrade all replicas first',
    });
  return new BatonError('disconnected', 'the replica cannot be reached', { cause: new Error(error.details) });
}

/**
 * @param kept the settings that the name keeps from a deleted function. The fields have only their names and
 * the value of `access`, because the others may not fit an error
 */
export function unknownFunction(name: string, kept?: { readonly access?: string }): BatonError {
  return new BatonError('not-found', `no function ${name}`, {
    fields: kept?.access ? { keptAccess: kept.access, keptSettings: Object.keys(kept).join(',') } : {},
    hint: 'run baton get functions to list the functions',
  });
}

export function unauthorized(): BatonError {
  return new BatonError('unauthorized', 'the token is missing or wrong, or was revoked', {
    hint: 'pass --token or set BATON_TOKEN; over HTTP: Authorization: Bearer TOKEN',
  });
}

export function missingSecrets(
  missing: readonly { readonly name: string; readonly key: string }[],
): BatonError {
  const names = missing.map(({ name, key }) => `${key} of ${name}`).join(', ');
  return new BatonError(
    'not-found',
    `required ${missing.length === 1 ? 'secret' : 'secrets'} not set: ${names}`,
    {
      fields: { path: 'secrets' },
      hint: `run ${missing.map(({ name, key }) => `baton secret set ${name} ${key}`).join(' && ')}`,
    },
  );
}

/**
 * Returns the error of a replica that was removed. Its code is `disconnected`, on which clients try another
 * replica.
 */
export function removedReplica(id: string): BatonError {
  return new BatonError('disconnected', `replica ${id} was removed from the cluster`, {
    hint: 'use the address of another replica',
  });
}
