/**
 * The output of a worker's sandboxes on its disk. Call the methods that change it one at a time; searches may
 * overlap with them.
 */
import type { DiscardedLines, LogOwner } from '../core/model/messages/query.ts';
import type { LineBatch } from '../core/worker/line-queues.ts';
import type { OpenSandbox } from '../core/worker/log-buffer.ts';
import type { LogSearch } from '../core/worker/log-search.ts';
import type { FunctionUid } from '../lib/ids.ts';

/** Lets a worker's next start notice that lines and sandboxes were lost. Searches then name the period. */
export interface CrashMarker {
  /**
   * @param cursor above all lines of earlier incarnations
   * @returns the sandboxes that ended with the last incarnation, if that crashed
   * @throws an error of the system
   */
  begin(wallMs: number, cursor: number): Promise<OpenSandbox[]>;
  /** These sandboxes would end with a crash. Never rejects. */
  list(sandboxes: readonly OpenSandbox[]): Promise<void>;
  /** The lines up to this time are saved. Never rejects. */
  savedUntil(wallMs: number): Promise<void>;
  /** All lines are saved, and no more will come. @throws an error of the system */
  end(): Promise<void>;
}

export interface OutputFile {
  readonly crashes: CrashMarker;
  /** On disk. */
  readonly bytes: number;
  /** A batch should not be much larger. */
  readonly batchBytes: number;
  /** Reads the files of earlier incarnations. Call this first. @throws an error of the system */
  load(): Promise<void>;
  /**
   * Makes room at the cost of the function that uses the most.
   * @throws an error of the system; no line is stored then
   */
  append(batch: LineBatch): Promise<void>;
  /** Accounts for lines that never reached the disk. */
  addDiscarded(owner: LogOwner, discarded: DiscardedLines): void;
  /** @throws an error of the system */
  purge(uid: FunctionUid): Promise<void>;
  /**
   * Deletes lines that are too old, and stores the account of discarded lines.
   * @throws an error of the system
   */
  tidy(wallMs: number): Promise<void>;
  /**
   * Never rejects: lines that cannot be read count as discarded.
   * @param isLate whether to end the page early
   */
  search(search: LogSearch, isLate: () => boolean): Promise<void>;
  close(): Promise<void>;
}
