/**
 * The part of the API's backend (backend.ts) that writes the audit list, the record of changes made through
 * the API. audited.ts calls it on the leader, and control-plane/access/audit.ts implements it.
 */
import type { AuditedChange } from '../../core/model/cluster/audit.ts';
import type { RequestId } from '../../core/model/metadata.ts';

/**
 * A running mutation, an API call with a request id, whose audit record travels in its command to Raft's log.
 */
export interface AuditedCall {
  /** Whether a command with the record has been proposed, so that it need not be added afterwards. */
  isProposed(): boolean;
  end(): void;
}

export interface AuditBackend {
  /**
   * Announces a mutation. Until `end`, a command with this request id carries the record.
   * @throws BatonError if a running call has the same id for another change
   */
  begin(requestId: RequestId, change: AuditedChange): AuditedCall;
  /**
   * Records a change that has been made, so a failure is only logged.
   * @param isRepeated whether to skip it if the object's last record is recent and the same
   */
  add(change: AuditedChange, isRepeated: boolean): Promise<void>;
}
