/**
 * Writes the audit list, the replicated record of changes made through the API
 * (docs/internals/adr/0047-audit.md). The API announces a mutation with `begin`, and `Replica.commit` then
 * attaches the record to the Raft command with that request id. So the change and its record are committed
 * together. For a change without such a command, `add` commits the record on its own, after the change is
 * made.
 */
import { clipped } from '../../api/resources/audit.ts';
import { auditedKeys } from '../../api/resources/documents/audited-keys.ts';
import type { AuditBackend, AuditedCall } from '../../api/server/audit-backend.ts';
import { isSameChange, type AuditedChange, type AuditRecord } from '../../core/model/cluster/audit.ts';
import type { Audited, ProposedCommand, PutFunction, RequestId } from '../../core/model/metadata.ts';
import { ROOT, type ApiToken } from '../../core/model/cluster/token.ts';
import { explain } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import type { ControlPlanePorts } from '../config.ts';
import { refusal } from '../raft/refusals.ts';
import type { RaftDriver } from '../raft/raft-driver.ts';

/**
 * A call that its client repeats gets only one record, if the earlier one is this recent, among this many
 * latest records, and the last one about its object.
 */
const REPEATS = { withinMs: 600_000, records: 200 } as const;

/** The record of a running mutation, which its command will carry. */
interface Expected {
  readonly change: AuditedChange;
  /** The number of running attempts with this request id. */
  calls: number;
  isProposed: boolean;
}

const keyOf = ({ base, nonce }: RequestId): string => `${base}-${nonce}`;

interface Replica {
  driver(): RaftDriver;
  commit(command: ProposedCommand, by: ApiToken): Promise<unknown>;
}

type Ports = Pick<ControlPlanePorts, 'clock' | 'logger'>;

export class Audit implements AuditBackend {
  readonly #replica: Replica;
  readonly #ports: Ports;
  readonly #expected = new Map<string, Expected>();
  /** The records that `add` has proposed, and whose commit has not ended yet. */
  readonly #adding = new Set<AuditedChange>();
  #proposals = 0;

  constructor(replica: Replica, ports: Ports) {
    this.#replica = replica;
    this.#ports = ports;
  }

  begin(requestId: RequestId, change: AuditedChange): AuditedCall {
    const key = keyOf(requestId);
    const expected = this.#expected.get(key) ?? { change, calls: 0, isProposed: false };
    // The id must not be reused for another change, or one call could commit under the record of another.
    if (!isSameChange(expected.change, change)) throw refusal({ kind: 'request-id-reused' }, change.object);
    expected.calls++;
    this.#expected.set(key, expected);
    return {
      isProposed: () => expected.isProposed,
      end: () => {
        if (--expected.calls === 0) this.#expected.delete(key);
      },
    };
  }

  /** Returns the record to attach to a command that is about to be proposed, if a call has announced one. */
  of(command: ProposedCommand): Audited {
    const expected = this.#expected.get(keyOf(command.requestId));
    if (expected === undefined) return {};
    const { change } = expected;
    const keys = command.kind === 'put-function' ? this.#keysOf(command, expected) : '';
    const detail = keys === '' ? change.detail : `[${keys}] ${change.detail}`.trim();
    expected.isProposed = true;
    return { audit: this.#recordOf({ ...change, detail: clipped(detail, limits.auditDetailBytes) }) };
  }

  /**
   * Describes the keys of the function that the deployment changes. `isRaced` means that another change of
   * the same function is proposed, so the present state may not be the one that this command replaces.
   */
  #keysOf(command: PutFunction, own: Expected): string {
    const isRaced = [...this.#expected.values()].some(
      (other) => other !== own && other.isProposed && other.change.object === command.name,
    );
    const { state } = this.#replica.driver();
    return auditedKeys(state.get(command.name), state.tables.deletedNames.completed(command), isRaced);
  }

  /**
   * Commits a record on its own. A failure is only logged. With `isRepeated`, a recent equal record is not
   * added again.
   */
  async add(change: AuditedChange, isRepeated: boolean): Promise<void> {
    const replica = this.#replica;
    if (isRepeated && this.#hasRecent(change)) return;
    const { commit, term } = replica.driver().status();
    const requestId = { base: commit, nonce: `audit.${term}.${++this.#proposals}` };
    const records = [this.#recordOf(change)];
    this.#adding.add(change);
    try {
      await replica.commit({ kind: 'add-audit', requestId, records, isRestored: false }, ROOT);
    } catch (error) {
      this.#ports.logger.warn({ ...change, error: explain(error) }, 'cannot add a change to the audit list');
    } finally {
      this.#adding.delete(change);
    }
  }

  #hasRecent(change: AuditedChange): boolean {
    const sinceMs = this.#ports.clock.wall() - REPEATS.withinMs;
    const latest = this.#replica.driver().state.tables.audit.records.slice(-REPEATS.records);
    const recent: readonly AuditedChange[] = [
      ...latest.filter(({ wallMs }) => wallMs >= sinceMs),
      ...this.#adding,
    ];
    // After another action on the object, such as its removal, the same call is a new change.
    const last = recent.findLast(({ object }) => object === change.object);
    return last !== undefined && isSameChange(last, change);
  }

  #recordOf(change: AuditedChange): AuditRecord {
    return { wallMs: Math.floor(this.#ports.clock.wall()), revision: 0, ...change };
  }
}
