/**
 * Keeps a command from undoing one that began later, as when a slow deployment ends after a newer one
 * (docs/internals/adr/0090-the-latest-command-wins.md). A command begins with a log entry, whose index is its
 * place in the order. A value is a part of a function that commands choose separately: its existence, its
 * traffic, or a setting. For each value, the table stores the latest command that has chosen it. The values
 * of one command share a row. metadata-state.ts consults the table for each change of a function.
 *
 * Routes divide a function's traffic among its revisions. A canary is a revision that gets traffic in steps,
 * and a preview is a named set of temporary copies of functions. A revision without a web process takes no
 * requests.
 *
 *   OR1  A command chooses values only if it is applied, but then even if it changes nothing
 *        (order-values.ts).
 *   OR2  An earlier command is refused if it would change a value that a later one has chosen. A restore, and
 *        a command without `isRefusable`, are exempt.
 *   OR3  Rows outlive their function, until `limits.orderedDeletions` further functions or previews are
 *        deleted.
 *   OR4  A choice of traffic is tentative until its routes have served and its canary has ended, and then
 *        firm. A function's first choice, and one without a web process, are tentative until they are
 *        replaced. A tentative row replaces no firm one. It does not count while its routes do not start, and
 *        is dropped if they are then replaced, or if its canary is rolled back.
 *   OR5  The deletion of a preview chooses the existence of all functions that it may get.
 */
import type { FunctionName } from '../../lib/ids.ts';
import { addLanes, hashLane, hashText, subtractLanes, type Lanes } from '../../lib/lanes.ts';
import { limits } from '../../lib/limits.ts';
import { runningCanary } from '../model/functions/canary.ts';
import { isSettled, mainRevision, type FunctionRecord } from '../model/function.ts';
import type {
  BackupEntry,
  BeginCommand,
  DeletePreview,
  FunctionCommand,
  MetadataOutcome,
} from '../model/metadata.ts';
import type { LatestChoice, Order, ValueName } from '../model/cluster/order.ts';
import { reaches } from '../model/cluster/token.ts';
import { canonical } from '../model/canonical.ts';
import { changedValues, choosesAll, chosenValues, valuesToChange } from './order-values.ts';
import type { Executed, Mutation, ReplicatedTable } from './table.ts';

type Command = BeginCommand | DeletePreview;
type Rows = readonly LatestChoice[];

interface Snapshot {
  readonly choices?: Rows;
}

interface Functions {
  get(name: FunctionName): FunctionRecord | undefined;
}

type Changing = Extract<Mutation, { readonly kind: FunctionCommand['kind'] | 'restore-revision' }>;

/** A later command, and a value of its choice that an earlier one would change. */
export interface Overtaker {
  readonly row: LatestChoice;
  readonly value: ValueName;
}

/** A function before and after a command. Each is undefined if it does not exist then. */
interface Step {
  readonly before: FunctionRecord | undefined;
  readonly after: FunctionRecord | undefined;
}

export function changesFunction(command: Mutation): command is Changing {
  return ['put-function', 'route-function', 'delete-function', 'restore-revision'].includes(command.kind);
}

export class OrderTable implements ReplicatedTable<Command, Snapshot> {
  readonly kinds = ['begin-command', 'delete-preview'] as const;
  readonly #functions: Functions;
  /** The rows of each function or pattern, in the order of their last change. */
  readonly #rows = new Map<string, Rows>();
  /** The names whose rows are of deleted functions or previews, oldest first. */
  readonly #deleted = new Set<string>();
  /** The hash of the table: a sum of the hashes of its rows, by which replicas compare their states. */
  #lanes: Lanes = [0, 0, 0, 0];

  constructor(functions: Functions) {
    this.#functions = functions;
  }

  /** Returns the latest command that has chosen this value of the function, or any value. */
  of(name: FunctionName, value?: ValueName): LatestChoice | undefined {
    return this.#rowsOf(name)
      .filter((row) => value === undefined || holds(row, value))
      .sort((a, b) => a.choice.begunAt - b.choice.begunAt)
      .at(-1);
  }

  /**
   * Returns the later command that forbids this one (OR2), or undefined if it may be applied. A firm choice
   * comes before a tentative one.
   * @param further values that the command changes by other entries
   */
  overtakerOf(command: Changing, order: Order, further: readonly ValueName[] = []): Overtaker | undefined {
    if (!order.isRefusable || command.kind === 'restore-revision') return undefined;
    const current = this.#functions.get(command.name);
    const later = this.#laterRows(command, order);
    if (later.length === 0) return undefined;
    // A command whose `ifGeneration` fails is refused for that instead. Its client may read the function
    // again, and then find its result in effect.
    if (command.ifGeneration !== undefined && command.ifGeneration !== (current?.generation ?? 0))
      return undefined;
    const conflicts = [...valuesToChange(current, command, order), ...further].flatMap((value) =>
      later.filter((row) => holds(row, value)).map((row) => ({ row, value })),
    );
    return conflicts.find(({ row }) => !row.isTentative) ?? conflicts[0];
  }

  /**
   * Returns the command to apply. An earlier deployment of a preview that is not overtaken keeps the expiry
   * that a later one has chosen.
   */
  withLaterExpiry(command: Changing, order: Order): Changing {
    if (command.kind !== 'put-function' || !order.isRefusable || order.stated === undefined) return command;
    const preview = this.#functions.get(command.name)?.settings?.preview;
    if (preview === undefined || command.settings === undefined) return command;
    const isChosen = this.#laterRows(command, order).some((row) => holds(row, 'preview'));
    return isChosen ? { ...command, settings: { ...command.settings, preview } } : command;
  }

  /** Returns the rows that count against the command (OR4, OR5). */
  #laterRows(command: FunctionCommand, order: Order): Rows {
    const current = this.#functions.get(command.name);
    const preview = command.kind === 'put-function' ? command.settings?.preview : undefined;
    const patterns = current === undefined && preview ? patternsOf(command.name, preview.name) : [];
    return [command.name, ...patterns]
      .flatMap((name) => this.#rowsOf(name))
      .filter((row) => row.choice.begunAt > order.choice.begunAt)
      .filter((row) => !(row.isTentative && isUnstarted(current, order)));
  }

  /**
   * Updates the function's rows after a command (OR1, OR4).
   * @param order undefined if the command is the leader's own, such as a canary's step or the expiry of a
   * preview
   * @param before the function before the command
   */
  onExecuted(
    command: Changing,
    order: Order | undefined,
    before: FunctionRecord | undefined,
    outcome: MetadataOutcome,
  ): void {
    const { name } = command;
    const after = this.#functions.get(name);
    const step = { before, after };
    const isDeleted = after === undefined;
    const stored = this.#rowsOf(name);
    let rows = stored;
    if (outcome.kind === 'put' || outcome.kind === 'deleted') {
      if (withdrawsCanary(rows, order, step)) rows = rows.filter((row) => !row.isTentative);
      else if (order !== undefined) {
        const deployed = outcome.kind === 'put' ? outcome.revision : undefined;
        const revision = deployed ?? (isDeleted ? 0 : mainRevision(after).number);
        const row = { name, choice: order.choice, generation: after?.generation ?? 0, revision, isDeleted };
        rows = rowsFor(command, order, row, step).reduce(withRow, afterReplacement(rows, order, step));
      }
    }
    if (!isOpen(after)) rows = madeFirm(rows);
    rows = rows.map((row) => (row.isDeleted === isDeleted ? row : { ...row, isDeleted }));
    // Unchanged rows keep their place among the deleted ones.
    if (rows.length !== stored.length || rows.some((row, i) => row !== stored[i])) this.#set(name, rows);
  }

  /**
   * Records the deletion of a preview (OR5). A `begin-command` changes nothing: it only takes a place in the
   * log.
   */
  apply(command: Command): Executed {
    if (command.kind === 'delete-preview') {
      const { prefix, preview, choice } = command;
      const name = patternOf(prefix, preview);
      const row = { name, choice, generation: 0, revision: 0, isDeleted: true };
      this.#set(name, withRow(this.#rowsOf(name), { ...row, values: ['existence'] }));
    }
    return { outcome: { kind: 'done' } };
  }

  fingerprint(command: Command): number {
    return command.kind === 'begin-command' ? 0 : hashLane(patternOf(command.prefix, command.preview));
  }

  snapshot(): Snapshot {
    return this.#rows.size === 0 ? {} : { choices: [...this.#rows.values()].flat() };
  }

  restore({ choices = [] }: Snapshot): void {
    for (const row of choices) this.#set(row.name, [...this.#rowsOf(row.name), row]);
  }

  hash(): Lanes {
    return this.#lanes;
  }

  /** A backup has no rows, because indexes mean nothing in another cluster's log. */
  backup(): Iterable<BackupEntry> {
    return [];
  }

  #rowsOf(name: string): Rows {
    return this.#rows.get(name) ?? [];
  }

  #set(name: string, rows: Rows): void {
    for (const row of this.#rowsOf(name)) this.#lanes = subtractLanes(this.#lanes, hashText(canonical(row)));
    for (const row of rows) this.#lanes = addLanes(this.#lanes, hashText(canonical(row)));
    this.#rows.delete(name);
    this.#deleted.delete(name);
    if (rows.length > 0) this.#rows.set(name, rows);
    if (rows[0]?.isDeleted !== true) return;
    this.#deleted.add(name);
    // The rows of deleted functions stay up to a limit (OR3).
    const [oldest] = this.#deleted;
    if (oldest !== undefined && this.#deleted.size > limits.orderedDeletions) this.#set(oldest, []);
  }
}

/** Whether the row's command has chosen this value. A row of 0.11 has no list, and stands for all values. */
const holds = ({ values }: LatestChoice, value: ValueName): boolean => values?.includes(value) ?? true;

const patternOf = (prefix: string, preview: string): string => `${prefix}*--${preview}`;

/**
 * Returns the patterns of all deletions of a preview that cover this name. A token deletes only the functions
 * that its prefix reaches.
 */
function patternsOf(name: FunctionName, preview: string): string[] {
  return Array.from({ length: name.length + 1 }, (_, length) => name.slice(0, length))
    .filter((prefix) => reaches({ prefix }, name))
    .map((prefix) => patternOf(prefix, preview));
}

/**
 * Whether the function's choice of traffic may still fail. That is always assumed for its first routes, and
 * for a revision without a web process, because no log entry records their start.
 */
function isOpen(record: FunctionRecord | undefined): boolean {
  if (record === undefined) return false;
  return (
    record.settled === undefined ||
    !isSettled(record) ||
    runningCanary(record) !== undefined ||
    mainRevision(record).spec.routing.web === false
  );
}

/** Whether the leader has seen that the function's present routes do not start. */
function isUnstarted(record: FunctionRecord | undefined, { unstartedAt }: Order): boolean {
  return record !== undefined && record.specIndex === unstartedAt;
}

/** Whether the leader has rolled a canary back, or the command that began it has. */
function withdrawsCanary(rows: Rows, order: Order | undefined, { before, after }: Step): boolean {
  if (runningCanary(before) === undefined) return false;
  if (order?.choice.kind !== 'rollback') return after?.canary?.state === 'rolled-back';
  return rows.some(({ isTentative, choice }) => isTentative && choice.begunAt === order.choice.begunAt);
}

/**
 * Returns the rows after a command that may have replaced the routes. Tentative rows concern the present
 * routes, so such a command decides them.
 */
function afterReplacement(rows: Rows, order: Order, { before, after }: Step): Rows {
  if (!rows.some((row) => row.isTentative) || !changedValues(before, after).includes('traffic')) return rows;
  if (isUnstarted(before, order)) return rows.filter((row) => !row.isTentative);
  // With `isChoice`, the replaced routes came from a rollback or a change of traffic whose command has not
  // succeeded. That command now succeeds only if the new routes serve, so its rows lose the traffic.
  if (before?.settled?.isChoice !== true) return madeFirm(rows);
  return madeFirm(rows.flatMap((row) => (row.isTentative ? without(row, ['traffic']) : [row])));
}

/**
 * Returns the rows of an applied command. The settings that it has changed are in effect, whether or not its
 * routes start.
 */
function rowsFor(command: Changing, { stated }: Order, row: LatestChoice, { before, after }: Step): Rows {
  if (stated === undefined)
    return command.kind === 'restore-revision' || choosesAll(command, before, after) ? [row] : [];
  const values = chosenValues(before, after, stated);
  if (!values.includes('traffic') || !isOpen(after)) return values.length > 0 ? [{ ...row, values }] : [];
  const firm = changedValues(before, after).filter((value) => value !== 'traffic');
  const tentative = { ...row, values, isTentative: true } as const;
  return firm.length > 0 ? [{ ...row, values: firm }, tentative] : [tentative];
}

function madeFirm(rows: Rows): Rows {
  return rows
    .filter((row) => row.isTentative)
    .map(({ isTentative: _was, ...row }) => row)
    .reduce(
      withRow,
      rows.filter((row) => !row.isTentative),
    );
}

/**
 * Adds a row. Among the firm rows, and among the tentative ones, each value stays only with the command that
 * began last.
 */
function withRow(rows: Rows, added: LatestChoice): Rows {
  const isPeer = (row: LatestChoice): boolean => row.isTentative === added.isTentative;
  const isLater = (row: LatestChoice): boolean => row.choice.begunAt > added.choice.begunAt;
  const own = rows
    .filter((row) => isPeer(row) && isLater(row))
    .reduce<Rows>((left, { values }) => left.flatMap((row) => without(row, values)), [added]);
  const others = rows.flatMap((row) => (isPeer(row) && !isLater(row) ? without(row, added.values) : [row]));
  return [...others, ...own];
}

/**
 * Takes values from a row, and returns no row if none is left. A row of 0.11 stays whole until it loses the
 * traffic.
 * @param taken the values, or undefined for all
 */
function without(row: LatestChoice, taken: readonly ValueName[] | undefined): Rows {
  if (taken === undefined) return [];
  if (row.values === undefined) return taken.includes('traffic') ? [] : [row];
  const values = row.values.filter((value) => !taken.includes(value));
  if (values.length === row.values.length) return [row];
  return values.length === 0 ? [] : [{ ...row, values }];
}
