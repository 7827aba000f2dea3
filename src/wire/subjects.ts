/**
 * All subjects of the bus. Outside of inboxes, they begin with `baton.<clusterId>.`. The last token is the
 * sender, which NATS permissions enforce (docs/internals/protocol.md). Ids are DNS labels (lib/ids), so they
 * contain no wildcard and no dot.
 *
 * To add a message, define it in proto/, and validate incoming data in a codec of this folder. A new subject
 * also needs a permission in deploy/nats.conf, and a row in docs/internals/protocol.md#subjects. A new field
 * or subject needs no new bus version. For a format that older processes would misread, add support for
 * reading it in one bus version, and start sending it in the next (ADR 24).
 */
import type { ClusterId, DataPlaneId, ReplicaId, WorkerId } from '../lib/ids.ts';

/** Kinds of messages to the leader of one term. */
export type LeadKind =
  | 'heartbeat' // worker: heartbeat, hello, inventory
  | 'change' // worker: heartbeat with a changed sandbox; a caller may be waiting for it
  | 'report' // data plane: report, endpoint sync
  | 'demand' // data plane, request: DemandAck
  | 'lookup' // data plane, request: LookupReply
  | 'calls' // data plane: CallsReport
  | 'pull'; // data plane, request: PullReply

const LEAD_KINDS: ReadonlySet<string> = new Set<LeadKind>([
  'heartbeat',
  'change',
  'report',
  'demand',
  'lookup',
  'calls',
  'pull',
]);

/** Undefined: an unknown kind, for example of a newer sender. */
export function leadKindOf(subject: string): LeadKind | undefined {
  const kind = kindOf(subject);
  return LEAD_KINDS.has(kind) ? (kind as LeadKind) : undefined;
}

export interface Subjects {
  /** Raft messages and probes from one replica to another. */
  raft(to: ReplicaId, from: ReplicaId): string;
  raftInbox(to: ReplicaId): string;
  beacon(from: ReplicaId): string;
  readonly beacons: string;
  endpoints(from: ReplicaId): string;
  readonly allEndpoints: string;
  /** In the data plane's inbox, which replicas may write to. */
  earlyEndpoints(to: DataPlaneId, from: ReplicaId): string;
  earlyEndpointsInbox(to: DataPlaneId): string;
  specs(from: ReplicaId): string;
  readonly allSpecs: string;
  lead(term: number, kind: LeadKind, from: WorkerId | DataPlaneId): string;
  /** All messages to the leader of this term. Only that leader subscribes. */
  leadInbox(term: number): string;
  /** The workers' heartbeats to the leaders of all terms. */
  readonly allHeartbeats: string;
  /** Numbered commands to one worker. */
  command(to: WorkerId, from: ReplicaId): string;
  commandInbox(to: WorkerId): string;
  notice(to: WorkerId, from: ReplicaId): string;
  noticeInbox(to: WorkerId): string;
  /** Requests for logs to one worker. */
  query(to: WorkerId, from: ReplicaId): string;
  queryInbox(to: WorkerId): string;
  /** Asynchronous calls that one data plane is to run. */
  calls(to: DataPlaneId, from: ReplicaId): string;
  callsInbox(to: DataPlaneId): string;
  /** Queries for the request records of one data plane. */
  requests(to: DataPlaneId, from: ReplicaId): string;
  requestsInbox(to: DataPlaneId): string;
}

export function subjects(cluster: ClusterId): Subjects {
  const root = `baton.${cluster}`;
  return {
    raft: (to, from) => `${root}.raft.${to}.${from}`,
    raftInbox: (to) => `${root}.raft.${to}.*`,
    beacon: (from) => `${root}.beacon.${from}`,
    beacons: `${root}.beacon.*`,
    endpoints: (from) => `${root}.endpoints.${from}`,
    allEndpoints: `${root}.endpoints.*`,
    earlyEndpoints: (to, from) => `_INBOX_data-plane-${to}.${cluster}.endpoints.${from}`,
    earlyEndpointsInbox: (to) => `_INBOX_data-plane-${to}.${cluster}.endpoints.*`,
    specs: (from) => `${root}.specs.${from}`,
    allSpecs: `${root}.specs.*`,
    lead: (term, kind, from) => `${root}.lead.${term}.${kind}.${from}`,
    leadInbox: (term) => `${root}.lead.${term}.*.*`,
    allHeartbeats: `${root}.lead.*.heartbeat.*`,
    command: (to, from) => `${root}.worker.${to}.command.${from}`,
    commandInbox: (to) => `${root}.worker.${to}.command.*`,
    notice: (to, from) => `${root}.worker.${to}.notice.${from}`,
    noticeInbox: (to) => `${root}.worker.${to}.notice.*`,
    query: (to, from) => `${root}.worker.${to}.query.${from}`,
    queryInbox: (to) => `${root}.worker.${to}.query.*`,
    calls: (to, from) => `${root}.calls.${to}.${from}`,
    requests: (to, from) => `${root}.requests.${to}.${from}`,
    requestsInbox: (to) => `${root}.requests.${to}.*`,
    callsInbox: (to) => `${root}.calls.${to}.*`,
  };
}

/** The last token of a subject is its sender. */
export function senderOf(subject: string): string {
  return subject.slice(subject.lastIndexOf('.') + 1);
}

/** The token before the sender. For `lead` subjects it is the kind. */
export function kindOf(subject: string): string {
  const end = subject.lastIndexOf('.');
  return subject.slice(subject.lastIndexOf('.', end - 1) + 1, end);
}
