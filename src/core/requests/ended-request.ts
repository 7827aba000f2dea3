/**
 * The description of a request at its end. A data plane builds it once, and derives the request's record, log
 * line, metrics and spans from it. A revision with a concurrency limit has an owner, the data plane to which
 * the others forward its requests. Times are by the data plane's monotonic clock.
 */
import type { FunctionName, RevisionId, SandboxId } from '../../lib/ids.ts';
import type { RoutedRevision } from '../model/function.ts';
import type { ColdStart } from '../model/messages/timing.ts';
import type { RequestTrace } from './trace-context.ts';

/**
 * - `request`: a synchronous request.
 * - `submission`: a request that submits an asynchronous call.
 * - `status`: a request that reads or cancels such a call.
 * - `attempt`: one attempt of an asynchronous call.
 */
export type RequestKind = 'request' | 'submission' | 'status' | 'attempt';

/** nginx's status for a caller that has closed its connection. */
export const CLIENT_LEFT = 499;
/** Of baton's own responses, only a rate limit's have this status. */
export const RATE_LIMITED = 429;

/**
 * One stage of a request. The stages follow each other without gaps, and `baton requests --help` explains
 * their names.
 */
export interface Stage {
  readonly name: string;
  readonly durationMs: number;
  /** The sandbox of a `function` stage. */
  readonly sandbox?: string | undefined;
  /** Why the request's transmission failed, if this stage was one. */
  readonly failure?: string | undefined;
  /** The parent span that the sandbox has received. */
  readonly spanId?: string | undefined;
}

/** The part of a forwarded request that the owner of its revision has seen. */
export interface OwnerReport {
  readonly sandbox: string;
  readonly retries: number;
  readonly isCold: boolean;
  readonly message: string;
  readonly stages: readonly Stage[];
}

/** One transmission to a sandbox, or to the data plane that owns the revision. */
export interface Send {
  readonly sentMs: number;
  /** The sandbox, or undefined if the request was forwarded to the owner. */
  readonly sandbox: SandboxId | undefined;
  /** This is undefined unless the request has waited for the whole start of a sandbox. */
  readonly coldStart: ColdStart | undefined;
  /** This is undefined unless the request is traced. */
  readonly spanId: string | undefined;
  failure: { readonly why: string; readonly atMs: number } | undefined;
  report: OwnerReport | undefined;
}

/**
 * A browser's request to a function whose traffic is split among revisions. A cookie keeps the browser on one
 * of them.
 */
export interface EndedVisit {
  /** The id in the browser's cookie. */
  readonly visitor: number | undefined;
  /** The revisions that were tried first and lacked the requested file, before the one that responded. */
  readonly missedAt: readonly RevisionId[];
  /**
   * Whether the request asks for a file that only one revision's build has, and no cookie names that
   * revision.
   */
  readonly isOfUnknownBuild: boolean;
}

export interface EndedRequest {
  readonly kind: RequestKind;
  readonly callId: string;
  readonly method: string;
  /** The request's headers, which only its spans use. */
  readonly headers: readonly (readonly [name: string, value: string])[];
  readonly remoteAddress: string;
  readonly isEncrypted: boolean;
  /** The path and query, as the caller sent them. */
  readonly target: string;
  /** This is undefined if no function has the name or route. */
  readonly function: FunctionName | undefined;
  /** This is undefined if the response came before a revision was chosen. */
  readonly revision: RoutedRevision | undefined;
  readonly visit?: EndedVisit | undefined;
  /**
   * The HTTP status, or 499 if the caller left before the response. An error of the platform has its HTTP
   * status here, also for a gRPC caller.
   */
  readonly status: number;
  readonly grpcStatus: number | undefined;
  /**
   * The platform's `X-Baton-Error`, or `client-left`, `interrupted` or `broken-response`. It is undefined if
   * the response is the function's, and complete.
   */
  readonly reason: string | undefined;
  /** A text that explains the reason, or names the class of the error that the handler threw. */
  readonly message: string;
  /** For an accepted submission, the id of the asynchronous call. */
  readonly acceptedId: string;
  /** Whether the request waited for a sandbox to start or resume. */
  readonly isCold: boolean;
  readonly sends: readonly Send[];
  /** This is undefined if tracing is off. */
  readonly trace: RequestTrace | undefined;
  /** For an attempt, when its call became due, by the wall clock. */
  readonly dueMs: number | undefined;
  readonly arrivedMs: number;
  /** When the request entered the queue of a revision, if it did. */
  readonly queuedMs: number | undefined;
  /** When the response headers were sent, or the caller left without them. */
  readonly headMs: number;
  /** When the last byte of the response was passed on. An upgrade ends with its 101. */
  readonly endMs: number;
}

/**
 * The gRPC statuses that OpenTelemetry's conventions count as errors of a server: UNKNOWN, DEADLINE_EXCEEDED,
 * and UNIMPLEMENTED to DATA_LOSS.
 */
const GRPC_FAULTS: ReadonlySet<number> = new Set([2, 4, 12, 13, 14, 15]);

export const isGrpcFault = (status: number): boolean => GRPC_FAULTS.has(status);

/** Whether the function or the platform has failed, as opposed to a refusal or a caller that left. */
export function isServerError({
  status,
  reason,
  grpcStatus,
}: Pick<EndedRequest, 'status' | 'reason' | 'grpcStatus'>): boolean {
  if (status >= 500 || reason === 'broken-response') return true;
  return reason === undefined && grpcStatus !== undefined && isGrpcFault(grpcStatus);
}
