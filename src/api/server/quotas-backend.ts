/**
 * The part of the API's backend (backend.ts) for quotas, which limit the functions whose names begin with a
 * prefix. control-plane/access/quotas.ts implements it on the leader.
 */
import type { DeleteQuota, PutQuota } from '../../core/model/metadata.ts';
import type { Quota, QuotaLimits } from '../../core/model/cluster/quota.ts';
import type { ApiToken } from '../../core/model/cluster/token.ts';

export interface QuotaView extends Quota {
  readonly used: Required<QuotaLimits>;
  /** The amounts that the functions reserve, including for their minimum numbers of sandboxes. */
  readonly reserved: QuotaLimits;
  /** The functions that wait for a sandbox because of this quota. */
  readonly waiting: readonly string[];
  /** Whether the leader has finished counting the use. */
  readonly isComplete: boolean;
}

export interface QuotaBackend {
  /** Returns the quotas, sorted by prefix. */
  list(): Promise<readonly QuotaView[]>;
  set(command: PutQuota, by: ApiToken): Promise<void>;
  delete(command: DeleteQuota, by: ApiToken): Promise<void>;
  /**
   * Restores a quota from a backup. One that already exists is left as it is.
   * @throws BatonError `already-exists` if it differs
   */
  restore(entry: PutQuota, by: ApiToken): Promise<void>;
}
