/**
 * The messages from a data plane to the leader, and the leader's replies. A data plane sends periodic
 * reports, a demand when requests are queued, and its endpoints to a new leader. It also asks for unknown
 * names and for snapshots. The sender is identified by the NATS subject, never by the body. A slot is room
 * for one request in a sandbox.
 *
 * A stream is a request that the revision's timeout no longer limits, usually because its response has begun.
 * A withdrawn sandbox gets no new requests. A batch is a numbered broadcast of changes from the leader, and a
 * snapshot is a whole table. An incarnation is one run of a process.
 */
import type { FunctionName, FunctionUid, RevisionId, SandboxId, WorkerId } from '../../../lib/ids.ts';
import type { RateUsage } from '../functions/access.ts';
import type { ConnectionCheck } from './condition.ts';
import type { Fence, Incarnation } from '../fence.ts';
import type { RoutedFunction } from '../function.ts';
import type { RequestCounts } from './request-counts.ts';
import type { Endpoint } from '../sandbox.ts';
import type { RevisionTimes } from './timing.ts';
import type { ProcessInfo } from './process-info.ts';

export interface RevisionLoad {
  readonly revision: RevisionId;
  readonly inFlight: number;
  readonly queued: number;
  /** The number of asynchronous calls that are in flight or queued now, if there are any. */
  readonly calls?: number | undefined;
  /** The number of those calls that are queued. */
  readonly queuedCalls?: number | undefined;
  /**
   * Whether the load is only left over: no request waits, and none has begun since the revision lost its
   * traffic or a busy sandbox.
   */
  readonly isLeftOver?: boolean | undefined;
  /** How long the oldest synchronous request has been queued, if that is at least a second. */
  readonly waitedMs?: number | undefined;
  /** The number of synchronous streams that have been open for a second, if there are any. */
  readonly streams?: number | undefined;
  /**
   * The percentage of cheap requests (dispatch/request-mix.ts), if some have lately been queued for a
   * concurrency limit.
   */
  readonly cheapPct?: number | undefined;
}

/**
 * The work that is not cut short when its sandbox is to stop: an asynchronous call, or a request without a
 * response.
 */
export type Hold = 'call' | 'request';

/** The requests that one data plane has in flight at a sandbox. */
export interface SandboxUse {
  readonly sandbox: SandboxId;
  readonly inFlight: number;
  /** The work that delays the stop of a withdrawn sandbox. It is absent if only synchronous streams do. */
  readonly heldBy?: Hold | undefined;
  /** Whether a request will probably delay the stop of a withdrawn sandbox for long (streams.ts). */
  readonly isLasting?: boolean | undefined;
}

/** A synchronous call whose response another function waits for. */
export interface NestedCall {
  readonly caller: FunctionName;
  /** The revision that was called. */
  readonly revision: RevisionId;
}

/** A peer that does not answer the probes of this data plane (dispatch/peer.ts). */
export interface Suspicion extends ConnectionCheck {
  /** Whether the silence has lasted for seconds. */
  readonly isUnreachable: boolean;
}

/**
 * `failed` is a server error or a broken connection. `loading` is status 503 from a sandbox that may still be
 * loading.
 */
export type RequestResult = 'succeeded' | 'failed' | 'loading';

/** The latest requests at one sandbox that no earlier report had. */
export interface SandboxResults {
  readonly sandbox: SandboxId;
  /** The results, in the order in which the requests ended. */
  readonly results: readonly RequestResult[];
  /** How long ago the latest request was sent that did not succeed. */
  readonly failedAgoMs: number;
}

/**
 * A data plane sends this every 250 ms by default, less often while it is idle, and soon after an
 * acknowledgement changes. A revision that is missing from `loads` has no load on this data plane. Lists that
 * would not fit the message are cut or left out (`reportBounds`).
 */
export interface DataPlaneReport {
  readonly kind: 'report';
  readonly incarnation: Incarnation;
  readonly seq: number;
  readonly natsServer: string;
  /** The data plane's base URL for callers. */
  readonly caller: string;
  /** The host:port on which it accepts requests from other data planes. */
  readonly peer: string;
  /** `fence` and `endpointSeq` identify the last endpoint batch or snapshot that it has applied. */
  readonly fence: Fence;
  readonly endpointSeq: number;
  /** The last batch of that fence that is in its table file, if any is. */
  readonly storedSeq?: number | undefined;
  /** The position in the Raft log up to which it has applied the changes of functions. */
  readonly specIndex: number;
  readonly loads: readonly RevisionLoad[];
  /**
   * The endpoints that are to stop and are still in use: those that are withdrawn, scaled down (`isSurplus`),
   * or closing (`isWanted`, `isClosing`). Such an endpoint that is missing here is not
   * in use, once the data plane has applied its change.
   */
  readonly withdrawing: readonly SandboxUse[];
  /** The other endpoints with long requests, as many as fit. It is absent if there are none. */
  readonly busy?: { readonly rows: readonly SandboxUse[] } | undefined;
  /**
   * The endpoints that it has stopped using, because they refused a connection, did not react to a test
   * request, or kept failing while the revision's other sandboxes succeeded. Last come those on unreachable
   * workers, if their revisions have queued requests.
   */
  readonly refused: readonly SandboxId[];
  /** How many of `refused` kept failing. They come first. */
  readonly failing: number;
  /** How many of `refused` accept connections but do not respond, if any do. They come next. */
  readonly silent?: number | undefined;
  /**
   * The endpoints with a slot that can never be freed. This data plane does not use them again, and the
   * leader replaces them.
   */
  readonly quarantined: readonly SandboxId[];
  /**
   * The revisions with a concurrency limit that this data plane owns. If they do not fit one report,
   * successive reports rotate through them.
   */
  readonly owned: readonly RevisionId[];
  /**
   * The functions whose newest division of traffic it does not use yet. One of their revisions lacks
   * endpoints, so the previous division stays in use.
   */
  readonly unfollowed: readonly FunctionUid[];
  /** The times of some revisions that had requests. Those of the others come in later reports. */
  readonly times: readonly RevisionTimes[];
  /**
   * The data plane's version (capabilities.ts), which shows the function settings that it enforces. Without
   * it, it enforces none.
   */
  readonly settingsVersion?: number | undefined;
  /** The domain under which host names stand for functions. */
  readonly domain?: string | undefined;
  /** The base URL for callers, if it is not `caller`. */
  readonly advertiseUrl?: string | undefined;
  /** This is sent to a new leader, and every few seconds. */
  readonly info?: ProcessInfo | undefined;
  /** The counts of the requests that have ended, if any have. */
  readonly counted?: { readonly rows: readonly RequestCounts[] } | undefined;
  /** The calls that functions wait for, if there are any. */
  readonly nested?: { readonly rows: readonly NestedCall[] } | undefined;
  /** The peers that do not answer probes, if there are any. */
  readonly suspicions?: { readonly rows: readonly Suspicion[] } | undefined;
  /** The latest results at each sandbox, if there are any. */
  readonly results?: { readonly rows: readonly SandboxResults[] } | undefined;
}

/**
 * One part of the list of a data plane's endpoints. They show a new leader the current scale, and which
 * workers exist that have not reported yet.
 */
export interface EndpointSync {
  readonly kind: 'sync';
  readonly incarnation: Incarnation;
  readonly part: number;
  readonly parts: number;
  readonly endpoints: readonly Endpoint[];
  /** The workers on which it has endpoints that a later message may list. */
  readonly workers: readonly WorkerId[];
}

/**
 * A data plane sends this when a revision without a free slot gets its first queued request, and again after
 * 20, 40, 80 ms … until it is acknowledged.
 */
export interface Demand {
  readonly kind: 'demand';
  readonly incarnation: Incarnation;
  readonly seq: number;
  readonly loads: readonly RevisionLoad[];
}

export type DataPlaneMessage = DataPlaneReport | EndpointSync | Demand;

/**
 * The requests that a data plane has admitted under rate limits. The leader passes them on to all data
 * planes, and stores nothing.
 */
export interface UsageMessage {
  readonly kind: 'usage';
  readonly rows: readonly RateUsage[];
}

/** The reply to a {@link Demand}, which shows that the leader of this fence has counted it. */
export interface DemandAck {
  readonly fence: Fence;
  readonly seq: number;
}

/**
 * A data plane asks for a name that it does not know: a function's name or the address of a revision
 * (model/functions/address.ts).
 */
export interface Lookup {
  readonly name: FunctionName;
}

/**
 * The leader first confirms with a majority that it still leads (Raft's ReadIndex), so the reply is current.
 * Without `record` there is no such function, and only this reply leads to a 404.
 */
export interface LookupReply {
  readonly fence: Fence;
  readonly specIndex: number;
  readonly record: RoutedFunction | undefined;
}

export type PullStream = 'endpoints' | 'specs';

/**
 * A request for one chunk of a snapshot. `bound` identifies the snapshot. The first request sends 0, and the
 * leader chooses.
 */
export interface Pull {
  readonly stream: PullStream;
  readonly bound: number;
  readonly chunk: number;
  /** The data plane's version, as in its reports. */
  readonly settingsVersion?: number | undefined;
}

/**
 * `bytes` is a piece of an encoded snapshot. If `chunks` is 0, the data plane must start again with the bound
 * 0: the leader no longer has this snapshot, too many data planes are pulling, or this one needs the
 * functions first. `heard` is the latest incarnation of the asking data plane that has reported to this
 * leader, or all zeroes if none has.
 */
export interface PullReply {
  readonly fence: Fence;
  readonly bound: number;
  readonly chunk: number;
  readonly chunks: number;
  readonly bytes: Uint8Array;
  readonly heard: Incarnation;
}
