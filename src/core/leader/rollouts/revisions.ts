/**
 * The functions of a leader and their revisions. A revision's record is made when it is first needed: a new leader has to act at once, and
 * most of its thousands of revisions are at zero.
 */
import type { FunctionUid, RevisionId } from '../../../lib/ids.ts';
import type { FunctionRecord, Revision } from '../../model/function.ts';

export class Revisions<Node extends { readonly revision: Revision }> {
  readonly #functions: Map<FunctionUid, FunctionRecord> = new Map();
  readonly #withVolumes: Map<FunctionUid, FunctionRecord> = new Map();
  /** Revisions without a record yet, and their functions. */
  readonly #untouched: Map<RevisionId, FunctionUid> = new Map();
  readonly #nodes: Map<RevisionId, Node> = new Map();
  /** One status looks its revision up many times, and a Map is slow with numbers as large as these ids. */
  #last: Node | undefined;
  readonly #make: (revision: Revision, record: FunctionRecord) => Node;

  /** @param make called at most once for each revision */
  constructor(
    records: readonly FunctionRecord[],
    make: (revision: Revision, record: FunctionRecord) => Node,
  ) {
    this.#make = make;
    for (const record of records) this.put(record);
  }

  has(id: RevisionId): boolean {
    return this.#nodes.has(id) || this.#untouched.has(id);
  }

  get(id: RevisionId): Node | undefined {
    if (this.#last?.revision.id !== id) this.#last = this.#nodes.get(id) ?? this.#touch(id);
    return this.#last;
  }

  /** Unlike `get`, it creates no record. */
  peek(id: RevisionId): Node | undefined {
    return this.#nodes.get(id);
  }

  function(uid: FunctionUid): FunctionRecord | undefined {
    return this.#functions.get(uid);
  }

  functions(): Iterable<FunctionRecord> {
    return this.#functions.values();
  }

  /** Those of which a revision has volumes. */
  functionsWithVolumes(): Iterable<FunctionRecord> {
    return this.#withVolumes.values();
  }

  /** The function's revisions that have a record. */
  touchedOf(record: FunctionRecord): readonly Node[] {
    return record.revisions.flatMap(({ id }) => this.#nodes.get(id) ?? []);
  }

  /** A new or changed function. Delete the revisions that it lost first. */
  put(record: FunctionRecord): void {
    this.#functions.set(record.uid, record);
    this.#withVolumes.delete(record.uid);
    for (const { id, spec } of record.revisions) {
      if (!this.#nodes.has(id)) this.#untouched.set(id, record.uid);
      if (spec.sandbox.volumes !== undefined) this.#withVolumes.set(record.uid, record);
    }
  }

  delete(id: RevisionId): void {
    this.#untouched.delete(id);
    this.#nodes.delete(id);
    this.#last = undefined;
  }

  deleteFunction(uid: FunctionUid): void {
    this.#functions.delete(uid);
    this.#withVolumes.delete(uid);
  }

  /** All revisions that have a record: no other has a sandbox, an owner or load. */
  touched(): Iterable<Node> {
    return this.#nodes.values();
  }

  #touch(id: RevisionId): Node | undefined {
    const record = this.#functions.get(this.#untouched.get(id) ?? (0 as FunctionUid));
    const revision = record?.revisions.find((one) => one.id === id);
    if (record === undefined || revision === undefined) return undefined;
    const node = this.#make(revision, record);
    this.#untouched.delete(id);
    this.#nodes.set(id, node);
    return node;
  }
}
