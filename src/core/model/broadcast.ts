/** What the leader publishes to everyone. */
import type { FunctionUid, RevisionId, SandboxId } from '../../lib/ids.ts';
import type { KeyChange, RateUsage, RoutedKey } from './access.ts';
import type { ConnectionCheck } from './condition.ts';
import type { Fence } from './fence.ts';
import type { RoutedFunction } from './function.ts';
import type { ReachedQuota } from './quota.ts';
import type { Ending, Endpoint, RevisionOwner } from './sandbox.ts';
import type { StartTimes } from './timing.ts';
import type { MissingVolume } from './volume.ts';

/** An order-independent digest of confirmed endpoints and owners: two 32-bit halves. */
export interface TableDigest {
  readonly high: number;
  readonly low: number;
}

/** A beacon lists a cold start once requests have waited this long for it. */
export const SLOW_START_MS = 3_000;

/** Published every 100 ms; the first one announces the term. */
export interface Beacon {
  readonly fence: Fence;
  readonly endpointSeq: number;
  /** Covers the confirmed entries as of endpointSeq. */
  readonly digest: TableDigest;
  /** Every data plane has stored the endpoint batches up to this one. Undefined: none. */
  readonly storedSeq?: number | undefined;
  readonly specIndex: number;
  /** The sum of `routingDigest` over the functions as of specIndex. */
  readonly specDigest: number;
  /** The same for the keys of callers. */
  readonly keyDigest: number;
  /** How long a data plane counts as live after a report. */
  readonly leaseMs: number;
  /** The public key that verifies vouchers (wire/voucher.ts). */
  readonly voucherKey?: string | undefined;
  /** Of the certificates for callers. */
  readonly certificateDigest: number;
  /** Undefined: none is due. */
  readonly checks?: { readonly rows: readonly ConnectionCheck[] } | undefined;
  /** Peers of data planes from which the leader has no messages. Undefined: none. */
  readonly silent?: { readonly rows: readonly ConnectionCheck[] } | undefined;
  /** The leader's setting, which data planes apply to their peers. */
  readonly suspicionMs: number;
  /** The cluster's time. Absent: the leader knows no agreed time. */
  readonly wallMs?: number | undefined;
  /** Undefined: no quota keeps a sandbox from starting. */
  readonly quotas?: { readonly rows: readonly ReachedQuota[] } | undefined;
  /** Undefined: no start waits for a volume. */
  readonly missingVolumes?: { readonly rows: readonly MissingVolume[] } | undefined;
  /** Revisions without a concurrency limit that compute, and whose callers leave. Undefined: none. */
  readonly computing?: { readonly revisions: readonly RevisionId[] } | undefined;
  /** Revisions whose requests wait for a slow cold start. Undefined: none. */
  readonly starting?: { readonly revisions: readonly RevisionId[] } | undefined;
  /** Withdrawn sandboxes whose streams must end now, because callers wait for their room. UPGRADE(0.11): its leaders send none. */
  readonly overdue?: { readonly sandboxes: readonly SandboxId[] } | undefined;
  /** Reconstruction has ended: snapshots are complete. */
  readonly complete: boolean;
  /** The leader's base URLs. */
  readonly http: string;
  readonly grpc: string;
}

export type EndpointChange =
  /** `times`: of its start, only when it is published for the first time, and only if they are known. */
  | { readonly kind: 'put'; readonly endpoint: Endpoint; readonly times?: StartTimes | undefined }
  | ({ readonly kind: 'withdraw'; readonly sandbox: SandboxId; readonly revision: RevisionId } & Ending)
  /** Published before the revision's first endpoint. `owner` undefined: the revision has no owner any more. */
  | { readonly kind: 'owner'; readonly revision: RevisionId; readonly owner: RevisionOwner | undefined };

/** Applied only as the next seq of the highest fence; a gap makes the receiver pull a snapshot. */
export interface EndpointBatch {
  readonly fence: Fence;
  readonly seq: number;
  /** UPGRADE(0.11): its leaders may skip a number, and then name the seq of the batch before it. */
  readonly prevSeq?: number | undefined;
  readonly changes: readonly EndpointChange[];
}

export function prevSeqOf({ seq, prevSeq }: EndpointBatch): number {
  return prevSeq ?? seq - 1;
}

/**
 * `complete` true: the snapshot replaces the receiver's table. False: the snapshot is partial and is merged into the table.
 */
export interface EndpointSnapshot {
  readonly fence: Fence;
  readonly seq: number;
  readonly complete: boolean;
  readonly endpoints: readonly Endpoint[];
  readonly owners: readonly { readonly revision: RevisionId; readonly owner: RevisionOwner }[];
  /** Only in partial snapshots: endpoints withdrawn under this fence. Merging alone would remove nothing. */
  readonly withdrawn: readonly { readonly sandbox: SandboxId; readonly revision: RevisionId }[];
}

/** Applied only on top of `prevSpecIndex`; otherwise the receiver pulls a snapshot. */
export interface SpecBatch {
  readonly fence: Fence;
  readonly prevSpecIndex: number;
  readonly specIndex: number;
  readonly put: readonly RoutedFunction[];
  readonly deleted: readonly FunctionUid[];
  /** In the order of the log. The keys of a deleted function are not listed. */
  readonly keyChanges?: readonly KeyChange[] | undefined;
  /** Passed on from one data plane, in a batch without changes. */
  readonly usage?: { readonly dataPlane: string; readonly rows: readonly RateUsage[] } | undefined;
}

export interface SpecSnapshot {
  readonly fence: Fence;
  readonly specIndex: number;
  readonly functions: readonly RoutedFunction[];
  readonly keys?: readonly RoutedKey[] | undefined;
  /** Only in table files. */
  readonly voucherKey?: string | undefined;
  /** Only in table files, and not in those of earlier releases. */
  readonly cluster?: string | undefined;
}
