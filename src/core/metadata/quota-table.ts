/**
 * The replicated table of quotas, which limit all functions whose names begin with a prefix (table.ts
 * describes the interface). It also sums what those functions reserve: their number, and the sandboxes that
 * their `min` and their background processes keep running. function-table.ts refuses a change that would
 * reserve more than a quota allows.
 */
import { addLanes, hashLane, hashText, type Lanes } from '../../lib/lanes.ts';
import { limits } from '../../lib/limits.ts';
import type { FunctionRecord, Revision } from '../model/function.ts';
import type { BackupEntry, DeleteQuota, PutQuota, QuotaRefusal } from '../model/metadata.ts';
import {
  limitsIn,
  QUOTA_RESOURCES,
  reservedBy,
  SANDBOX_RESOURCES,
  type Quota,
  type Reserved,
} from '../model/cluster/quota.ts';
import { prefixRuleAt, type PrefixRule } from '../model/cluster/token.ts';
import { canonical } from '../model/canonical.ts';
import { NO_REQUEST, type Executed, type ReplicatedTable } from './table.ts';

type Command = PutQuota | DeleteQuota;

interface Snapshot {
  readonly quotas?: readonly Quota[];
}

interface Row {
  readonly quota: Quota;
  /** This is derived from the functions, so it is in no snapshot. */
  readonly reserved: Reserved;
}

/** A change of a function that is not applied yet. */
interface PlannedChange {
  readonly before: FunctionRecord | undefined;
  readonly after: FunctionRecord;
}

const RESERVED = ['functions', ...SANDBOX_RESOURCES] as const;

export class QuotaTable implements ReplicatedTable<Command, Snapshot> {
  readonly kinds = ['put-quota', 'delete-quota'] as const;
  readonly #rows = new Map<string, Row>();
  readonly #functions: () => readonly FunctionRecord[];
  #reaches = prefixRuleAt(0);

  constructor(functions: () => readonly FunctionRecord[]) {
    this.#functions = functions;
  }

  get size(): number {
    return this.#rows.size;
  }

  get(prefix: string): Quota | undefined {
    return this.#rows.get(prefix)?.quota;
  }

  reservedOf(prefix: string): Readonly<Reserved> {
    return this.#rows.get(prefix)?.reserved ?? reservedBy(undefined);
  }

  /** Returns all quotas, sorted by prefix. */
  list(): readonly Quota[] {
    return this.#sorted().map(({ quota }) => quota);
  }

  /**
   * Returns why the change of a function exceeds a quota, or undefined if it fits. A change that reserves no
   * more than before passes, so the functions of a lowered quota can still be deployed. The exception is a
   * new revision that alone needs more than both the limit and that reservation.
   * @param earlier other changes that count as applied
   */
  refusal(
    current: FunctionRecord | undefined,
    next: FunctionRecord,
    earlier: readonly PlannedChange[] = [],
  ): QuotaRefusal | undefined {
    if (this.size === 0) return undefined;
    const [before, after] = [reservedBy(current), reservedBy(next)];
    const added = next.revisions.at(-1) === current?.revisions.at(-1) ? undefined : next.revisions.at(-1);
    for (const { quota, reserved: stored } of this.#sorted()) {
      if (!this.#reaches(quota, next.name)) continue;
      const reserved = { ...stored };
      for (const change of earlier) {
        if (change.before !== undefined) this.#reserve({ quota, reserved }, change.before, -1);
        this.#reserve({ quota, reserved }, change.after, 1);
      }
      for (const resource of RESERVED) {
        const {
          prefix,
          limits: { [resource]: limit = Number.POSITIVE_INFINITY },
        } = quota;
        const refusal = { kind: 'over-quota', prefix, resource, limit } as const;
        const [own, others] = [after[resource], reserved[resource] - before[resource]];
        if (own > before[resource] && own + others > limit) return { ...refusal, own, others };
        // A revision without traffic or minimum reserves nothing, but it must be able to run.
        const least = added === undefined || resource === 'functions' ? 0 : leastOf(added)[resource];
        if (least > Math.max(limit, before[resource])) return { ...refusal, own: least, others: 0 };
      }
    }
    return undefined;
  }

  /** Updates the reservations. `times` is 1 for a record that was added, and -1 for one that was removed. */
  onFunction(record: FunctionRecord, times: 1 | -1): void {
    for (const row of this.#rows.values()) this.#reserve(row, record, times);
  }

  /**
   * Sets the rule by which names belong to a prefix, which depends on the cluster's version, and sums all
   * reservations again.
   */
  usePrefixRule(rule: PrefixRule): void {
    this.#reaches = rule;
    for (const quota of this.list()) this.#put(quota);
  }

  apply(command: Command): Executed {
    const { prefix } = command;
    const before = this.get(prefix);
    if (command.kind === 'delete-quota')
      return this.#rows.delete(prefix)
        ? { outcome: { kind: 'done' }, quotaChange: { prefix, quota: undefined } }
        : { outcome: { kind: 'not-found' } };
    if (before === undefined && this.size >= limits.quotas) return { outcome: { kind: 'too-many-quotas' } };
    const removed = Object.fromEntries(command.unlimited.map((resource) => [resource, undefined]));
    const quota = { prefix, limits: limitsIn({ ...before?.limits, ...removed, ...command.limits }) };
    this.#put(quota);
    return { outcome: { kind: 'done' }, quotaChange: { prefix, quota } };
  }

  /** Returns a hash of the command, which tells a retry from another command with the same request id. */
  fingerprint({ requestId: _id, ...content }: Command): number {
    return hashLane(canonical(content));
  }

  snapshot(): Snapshot {
    return this.size === 0 ? {} : { quotas: this.list() };
  }

  restore({ quotas = [] }: Snapshot): void {
    for (const quota of quotas) this.#put(quota);
  }

  hash(): Lanes {
    return this.list().reduce<Lanes>((sum, quota) => addLanes(sum, hashText(canonical(quota))), [0, 0, 0, 0]);
  }

  backup(): Iterable<BackupEntry> {
    return this.list().map((quota) => ({
      kind: 'put-quota',
      requestId: NO_REQUEST,
      ...quota,
      unlimited: QUOTA_RESOURCES.filter((resource) => quota.limits[resource] === undefined),
    }));
  }

  #put(quota: Quota): void {
    const row = { quota, reserved: reservedBy(undefined) };
    for (const record of this.#functions()) this.#reserve(row, record, 1);
    this.#rows.set(quota.prefix, row);
  }

  /**
   * Returns the rows by prefix. Every replica must find the same first refusal, whether it has its rows from
   * the log or from a snapshot.
   */
  #sorted(): Row[] {
    return [...this.#rows.values()].sort((a, b) => (a.quota.prefix < b.quota.prefix ? -1 : 1));
  }

  #reserve({ quota, reserved }: Row, record: FunctionRecord, times: number): void {
    if (!this.#reaches(quota, record.name)) return;
    const own = reservedBy(record);
    for (const resource of RESERVED) reserved[resource] += times * own[resource];
  }
}

/** Returns the resources that a revision needs to run at all. */
function leastOf({ spec: { scaling, sandbox } }: Revision): Omit<Reserved, 'functions'> {
  const sandboxes = Math.max(1, scaling.min);
  const { memoryMiB, cpuMillis } = sandbox.resources;
  return { sandboxes, memoryMiB: sandboxes * memoryMiB, cpuMillis: sandboxes * cpuMillis };
}
