/** The part of the backend for certificates. All of it is for the leader only. */
import type { CertificateRow } from '../../core/https/states.ts';
import type { ReadonlyTables } from '../../core/metadata/tables.ts';
import type { AcmeAccount, AcmeOptions, Certificate, Chain } from '../../core/model/https.ts';
import type { EditHttps, RequestId } from '../../core/model/metadata.ts';
import type { ApiToken } from '../../core/model/token.ts';
import type { FunctionUid } from '../../lib/ids.ts';

export interface HttpsChange {
  readonly requestId: RequestId;
  readonly by: ApiToken;
  /** Creates the cluster's first data key, if it has none. */
  readonly ensureKey: () => Promise<void>;
}

export interface EnableRequest extends AcmeOptions {
  readonly binding: { readonly keyId: string; readonly hmacKey: string } | undefined;
}

export interface CertificatesChanged {
  readonly removed: readonly Certificate[];
  /** Live data planes that have not confirmed the change in time. */
  readonly laggards: readonly string[];
  readonly silent: readonly string[];
}

export interface HttpsBackend {
  /** Registers the account at the authority. */
  enable(request: EnableRequest, change: HttpsChange): Promise<AcmeAccount>;
  disable(change: HttpsChange): Promise<void>;
  /** @param key PEM */
  set(chain: Chain, key: string, change: HttpsChange): Promise<CertificatesChanged>;
  /** @param name one of its names, or its fingerprint */
  delete(name: string, change: HttpsChange): Promise<CertificatesChanged>;
  /** Makes the host's next order due. Its present certificate is served until that succeeds. */
  renew(host: string, change: HttpsChange): Promise<void>;
  /** Rows that the cluster has already are left as they are. @param read parses a certificate and its key, or throws */
  restore(entry: EditHttps, read: (chain: string, key: string) => Chain, by: ApiToken): Promise<void>;
  /** As applied on this replica. */
  table(): ReadonlyTables['https'];
  /** Empty while the cluster neither has nor orders certificates. */
  rows(): readonly CertificateRow[];
  /** The certificates that callers of these hosts and wildcards get. */
  served(names: readonly string[]): readonly CertificateRow[];
  /** Waits briefly for the first check of the function's new hosts. */
  rowsOf(uid: FunctionUid): Promise<readonly CertificateRow[]>;
  /** Why some private keys cannot be sent to data planes. Empty: all can. */
  deliveryProblem(): string;
}
