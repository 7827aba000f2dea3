/**
 * The part of the API's backend (backend.ts) for the certificates that data planes present to callers.
 * control-plane/https/https.ts implements it on the leader. A certificate is uploaded, or requested from an
 * ACME authority such as Let's Encrypt. ACME calls such a request an order.
 */
import type { CertificateRow } from '../../core/https/states.ts';
import type { ReadonlyTables } from '../../core/metadata/tables.ts';
import type { AcmeAccount, AcmeOptions, Certificate, Chain } from '../../core/model/cluster/https.ts';
import type { EditHttps, RequestId } from '../../core/model/metadata.ts';
import type { ApiToken } from '../../core/model/cluster/token.ts';
import type { FunctionUid } from '../../lib/ids.ts';

export interface HttpsChange {
  readonly requestId: RequestId;
  readonly by: ApiToken;
  /** Creates the cluster's first data key, with which private keys are stored encrypted, if it has none. */
  readonly ensureKey: () => Promise<void>;
}

export interface EnableRequest extends AcmeOptions {
  /** The external account binding, by which some authorities tie an ACME account to a customer. */
  readonly binding: { readonly keyId: string; readonly hmacKey: string } | undefined;
}

export interface CertificatesChanged {
  readonly removed: readonly Certificate[];
  /** The live data planes with public ports that have not confirmed the change in time. */
  readonly laggards: readonly string[];
  /** The data planes that are not reporting to the leader. */
  readonly silent: readonly string[];
}

export interface HttpsBackend {
  /** Registers the account at the authority. */
  enable(request: EnableRequest, change: HttpsChange): Promise<AcmeAccount>;
  disable(change: HttpsChange): Promise<void>;
  /** Stores an uploaded certificate, with its private key as PEM. */
  set(chain: Chain, key: string, change: HttpsChange): Promise<CertificatesChanged>;
  /** Deletes a certificate, given one of its names or its fingerprint. */
  delete(name: string, change: HttpsChange): Promise<CertificatesChanged>;
  /**
   * Makes the leader request a new certificate for the host now. The present one is served until that
   * succeeds.
   */
  renew(host: string, change: HttpsChange): Promise<void>;
  /**
   * Restores an entry of a backup. Rows that the cluster already has are left as they are.
   * @param read parses a certificate and its key, or throws
   */
  restore(entry: EditHttps, read: (chain: string, key: string) => Chain, by: ApiToken): Promise<void>;
  /** Returns the replicated table of certificates and the ACME account, as this replica has applied it. */
  table(): ReadonlyTables['https'];
  /**
   * Returns a row for each certificate and each host that waits for one. There are none while the cluster
   * neither has nor orders certificates.
   */
  rows(): readonly CertificateRow[];
  /** Returns the certificates that callers of these hosts and wildcards get. */
  served(names: readonly string[]): readonly CertificateRow[];
  /** Returns the rows of one function, after a brief wait for the first check of its new hosts. */
  rowsOf(uid: FunctionUid): Promise<readonly CertificateRow[]>;
  /** Returns why some private keys cannot be sent to data planes, or an empty text if all can. */
  deliveryProblem(): string;
}
