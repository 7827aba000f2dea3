/**
 * The part of the API's backend (backend.ts) for the hosts that `baton host` manages, which
 * control-plane/hosts/hosts.ts implements. The handlers have validated the inputs. A host identifies itself
 * by its secret, of which the backend gets the hash. A replica without `hosts.keyFile` manages no hosts, and
 * refuses their calls with BatonError `unsupported`.
 */
import type { Applicant } from '../../core/hosts/admission.ts';
import type { HostKeys } from '../../core/model/cluster/host.ts';
import type { RequestId } from '../../core/model/metadata.ts';
import type { ApiToken } from '../../core/model/cluster/token.ts';
import type { AuthorityText } from '../../ports/host-crypto.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';

export interface Credentials {
  readonly tokens: api.ClusterTokens;
  /** The password of NATS' system account. */
  readonly systemPassword: string;
  /** The password with which the NATS servers connect to each other. */
  readonly routePassword: string;
  /** The keys for secrets, in hexadecimal, newest first. */
  readonly secretsKeys: readonly string[];
}

export interface InitialHost extends Applicant {
  readonly number: number;
  readonly keys: HostKeys;
  readonly passwords: api.HostPasswords;
}

export interface InitialHosts {
  readonly authority: AuthorityText;
  readonly credentials: Credentials;
  readonly certificateLifetimeMs: number;
  /** The additional names in the certificates of the API. */
  readonly apiNames: readonly string[];
  /** The additional names in the certificates that data planes present to callers. */
  readonly callerNames: readonly string[];
  readonly hosts: readonly InitialHost[];
}

export interface JoinRequest extends Applicant {
  /** The join token, which admits a new host. It is not validated yet, because a repeated join ignores it. */
  readonly token: string;
  readonly isDryRun: boolean;
  /** The public keys of the host's processes, which are undefined only in a dry run. */
  readonly keys: HostKeys | undefined;
}

export type HostAction = 'prepare-restart' | 'end-restart' | 'leave';

export interface HostsBackend {
  /** Serves the long poll of a host's agent, on any replica. */
  sync(secretHash: string, request: api.SyncHostRequest): Promise<api.SyncHostReply>;

  /**
   * Returns the public addresses of the replica hosts, by replica, on any replica. There are none in a
   * cluster without hosts.
   */
  publicAddresses(): ReadonlyMap<string, string>;

  // The rest work only on the leader.
  init(initial: InitialHosts, by: ApiToken): Promise<api.InitHostsReply>;
  createToken(
    token: {
      readonly isReplica: boolean;
      readonly lifetimeMs: number;
      readonly uses: number;
      readonly ephemeralMs?: number | undefined;
    },
    by: ApiToken,
  ): Promise<api.CreateJoinTokenReply>;
  listTokens(): Promise<api.ListJoinTokensReply>;
  revokeToken(id: string, by: ApiToken): Promise<api.JoinToken>;
  join(request: JoinRequest): Promise<api.JoinHostReply>;
  list(): Promise<api.ListHostsReply>;
  /** Returns the hosts' problems for `baton status`. It does not throw in a cluster without hosts. */
  problems(): api.Problem[];
  remove(address: string, isForced: boolean, by: ApiToken): Promise<api.HostProgress>;
  /**
   * Returns the progress of a removal. The removed host identifies it by a receipt, because its secret is
   * revoked.
   */
  removal(receipt: string): api.HostProgress;
  change(secretHash: string, action: HostAction, isForced: boolean): Promise<api.HostProgress>;
  /**
   * Changes a host's addresses.
   * @param publicAddress if it is undefined, the present one stays. An empty text removes it
   */
  setAddress(secretHash: string, address: string, publicAddress?: string): Promise<api.HostProgress>;
  setDataPlanes(secretHash: string, count: number): Promise<api.HostProgress>;
  rotateAuthority(by: ApiToken): Promise<api.AuthorityState>;
  /**
   * Gives the replica hosts a new key for secrets, once per request id. Does nothing in a cluster without a
   * table of hosts.
   */
  addSecretsKey(requestId: RequestId, by: ApiToken): Promise<void>;
}
