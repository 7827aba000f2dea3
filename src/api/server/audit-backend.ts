/** The part of the backend that writes the audit list. Leader only. */
import type { AuditedChange } from '../../core/model/audit.ts';
import type { RequestId } from '../../core/model/metadata.ts';

export interface AuditedCall {
  /** A command has carried the record. */
  isProposed(): boolean;
  end(): void;
}

export interface AuditBackend {
  /**
   * Until `end`, a command with this request id carries the record.
   * @throws BatonError if a running call has the same id for another change
   */
  begin(requestId: RequestId, change: AuditedChange): AuditedCall;
  /** Records a change that has been made, so a failure is only logged. @param isRepeated skips it if the object's last record is the same */
  add(change: AuditedChange, isRepeated: boolean): Promise<void>;
}
