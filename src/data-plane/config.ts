/**
 * The settings of the data plane role (data-plane.ts), their defaults, and the ports through which it reaches
 * the outside world. The entry points in bin/processes supply them. The limits of a report to the leader are
 * here too.
 */
import type { ClusterTime } from '../core/clock/cluster-time.ts';
import type { ClusterId, DataPlaneId } from '../lib/ids.ts';
import type { Bus } from '../ports/bus.ts';
import type { CallStore } from '../ports/call-store.ts';
import type { Deflater } from '../ports/deflater.ts';
import type { HttpFront } from '../ports/http-front.ts';
import type { JwtPort } from '../ports/jwt.ts';
import type { PublicFront } from '../ports/public-front.ts';
import type { Clock, Logger, Random } from '../ports/system.ts';
import type { TableFile } from '../ports/table-file.ts';
import type { Tracer } from '../ports/tracer.ts';
import type { Upstream } from '../ports/upstream.ts';
import type { ProcessFacts } from '../core/model/messages/process-info.ts';

export interface ListenAddress {
  readonly host: string;
  readonly port: number;
}

/** The addresses of the listeners for browsers, which serve HTTPS and plain HTTP. */
export interface PublicConfig {
  readonly host: string;
  readonly httpsPort: number;
  readonly httpPort: number;
  /** The ports that callers use, where they are mapped to the two above. */
  readonly advertiseHttpsPort?: number | undefined;
  readonly advertiseHttpPort?: number | undefined;
}

export interface DataPlaneConfig {
  /** Whether the data plane leaves the cluster when it stops. */
  readonly isEphemeral?: boolean;
  readonly cluster: ClusterId;
  readonly id: DataPlaneId;
  /** The id of this machine, as workers report it. It shows which sandboxes run on the same machine. */
  readonly hostId?: string | undefined;
  /** The listener for the callers of functions. */
  readonly caller: ListenAddress;
  /** With `https`, the listener for callers uses TLS. */
  readonly callerScheme: 'http' | 'https';
  /** The listeners for browsers. A data plane without them receives no certificates. */
  readonly public?: PublicConfig | undefined;
  /** The scheme by which other data planes are called. */
  readonly peerScheme: 'tcp' | 'tls';
  /** The listener for the requests that other data planes (peers) forward to this one. */
  readonly peer: ListenAddress;
  /**
   * The listener for `/metrics` and the health checks. Without it, the listener for callers serves
   * `/metrics`.
   */
  readonly admin?: ListenAddress | undefined;
  /**
   * The host name under which callers and peers reach this data plane. It defaults to the listening hosts.
   */
  readonly advertiseHost: string | undefined;
  /** The origin that callers are to use, if they cannot reach `advertiseHost`. */
  readonly advertiseUrl?: string | undefined;
  /** The domain under which `Host: <name>.<domain>` names a function. */
  readonly domain: string;
  /**
   * A host name in a route also matches with this suffix appended. `baton dev` sets `.localhost`, which needs
   * no DNS entry.
   */
  readonly routeAliasSuffix?: string;
  /** The token that authenticates forwarded requests. All data planes of the cluster share it. */
  readonly peerToken: string;
  /** Whether a proxy at this address is trusted, so that its headers about the caller count. */
  readonly isTrustedProxy: (address: string) => boolean;
  readonly reportIntervalMs: number;
  /** How long a request for an unknown function may wait for a leader's reply. */
  readonly lookupTimeoutMs: number;
  /** How long requests wait after a restart for a leader to confirm the functions in the table file. */
  readonly startupGateMs: number;
  /** The timeout of one request to the leader. */
  readonly leaderTimeoutMs: number;
  /** The first and the longest wait before the length of a queue is sent to the leader again. */
  readonly demandFirstResendMs: number;
  readonly demandMaxResendMs: number;
  /**
   * How long after a change the tables are written to the file, so that several changes are written together.
   */
  readonly saveDelayMs: number;
  /** How long a stop lets requests in flight finish. */
  readonly drainGraceMs: number;
  /** How long a stop first waits for running asynchronous calls. */
  readonly callGraceMs: number;
  /** How long streamed responses may continue after the leader has withdrawn their sandbox's endpoint. */
  readonly streamGraceMs: number;
  /** Every request that takes this long is recorded. */
  readonly slowRequestMs: number;
  /** Whether every request is logged. */
  readonly accessLog: boolean;
}

export const DATA_PLANE_DEFAULTS: Omit<DataPlaneConfig, 'cluster' | 'id' | 'caller' | 'peer' | 'peerToken'> =
  {
    callerScheme: 'http',
    peerScheme: 'tcp',
    advertiseHost: undefined,
    domain: 'baton.localhost',
    isTrustedProxy: () => false,
    reportIntervalMs: 250,
    lookupTimeoutMs: 10_000,
    startupGateMs: 500,
    leaderTimeoutMs: 1_000,
    demandFirstResendMs: 20,
    demandMaxResendMs: 640,
    saveDelayMs: 250,
    drainGraceMs: 10_000,
    callGraceMs: 3_600_000,
    streamGraceMs: 300_000,
    slowRequestMs: 500,
    accessLog: false,
  };

/** Remembers across restarts that the data plane has reached a leader, for `/readyz?joined`. */
export interface JoinRecord {
  /** Whether this version has reached a leader with this configuration, in this process or an earlier one. */
  readonly hasJoined: boolean;
  /** Call this when a leader has confirmed the data plane. */
  record(): void;
}

/** The further listeners of a data plane that may share its ports with other data planes on its host. */
export interface HostListeners {
  /** The listener for the calls of the host's own functions. */
  readonly relay: ListenAddress;
  readonly relayFront: HttpFront;
  /** A listener like `admin`, which only this data plane serves. */
  readonly ownAdmin: ListenAddress;
  readonly ownAdminFront: HttpFront;
  /** Whether other data planes are configured for the same ports. */
  hasSiblings(): boolean;
  /** Returns the metrics of all data planes of the host that respond. It never rejects. */
  metrics(): Promise<string>;
}

export interface DataPlanePorts {
  readonly clock: Clock;
  /**
   * The source of `clock.wall`, which this role keeps current. Without it, that is the machine's own time.
   */
  readonly clusterTime?: ClusterTime;
  readonly random: Random;
  readonly bus: Bus;
  /** The listener for callers. */
  readonly front: HttpFront;
  /** The listeners for browsers, which are needed if `public` is set. */
  readonly publicFront?: PublicFront | undefined;
  /** The listener for other data planes. */
  readonly peerFront: HttpFront;
  /** The listener for monitoring, which is needed if `admin` is set. */
  readonly adminFront?: HttpFront | undefined;
  readonly host?: HostListeners | undefined;
  /** The client that sends requests to sandboxes and to other data planes. */
  readonly upstream: Upstream;
  readonly tableFile: TableFile;
  /** Without a deflater, no response is compressed. */
  readonly deflater?: Deflater;
  /** Without this port, no JWT is accepted. */
  readonly jwt?: JwtPort;
  /** Keeps the key sets of JWT issuers over a restart. */
  readonly keySetFile?: TableFile;
  /**
   * The keys in the setting `tls.peers`. One of them must have signed a voucher, the header which proves that
   * a request comes from a function or from the holder of an API token.
   */
  readonly peers?: Pick<ReadonlySet<string>, 'has'> | undefined;
  /** The queue of asynchronous calls. Without it, they are rejected. */
  readonly callStore?: CallStore | undefined;
  /** Without a tracer, tracing is off. */
  readonly tracer?: Tracer | undefined;
  /**
   * The facts about this process for its reports. Without them, no version and no certificate is reported.
   */
  readonly facts?: ProcessFacts;
  /** Without this record, `/readyz?joined` needs a leader after each start. */
  readonly joinRecord?: JoinRecord;
  readonly logger: Logger;
  /** Renders the metrics of the process. Without it, they are not exported. */
  readonly processMetrics?: () => Promise<string>;
}

/**
 * The most rows of each list in one report to the leader, so that the report always fits a message.
 * data-plane-report.ts describes the lists. Of the withdrawn endpoints, those with the most requests in
 * flight come first, because the leader assumes that an endpoint missing from the list has no requests left.
 */
export const reportBounds: {
  readonly loads: number;
  readonly withdrawing: number;
  /** With more withdrawn endpoints than this, request counts and nested calls wait for a later report. */
  readonly withdrawingWithCounts: number;
  /** Busy endpoints share `withdrawingWithCounts` with the withdrawn ones. */
  readonly busy: number;
  readonly refused: number;
  readonly quarantined: number;
  readonly owned: number;
  readonly unfollowed: number;
  readonly times: number;
  readonly nested: number;
} = {
  loads: 12_000,
  withdrawing: 3_000,
  withdrawingWithCounts: 1_500,
  busy: 1_000,
  refused: 500,
  quarantined: 200,
  owned: 4_000,
  unfollowed: 2_000,
  times: 32,
  nested: 200,
};
