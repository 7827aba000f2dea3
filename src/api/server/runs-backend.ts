/**
 * The part of the API's backend (backend.ts) for runs, release commands and restarts, which
 * control-plane/tasks/runs.ts implements on the leader. A run is a one-off command in a new sandbox of a
 * function. A release command runs once for a deployment, before its revision starts.
 */
import type { RunRow } from '../../core/leader/types.ts';
import type { RequestId } from '../../core/model/metadata.ts';
import type { TaskReply, TaskRequest, TerminalSize } from '../../core/model/task.ts';
import type { ApiToken } from '../../core/model/cluster/token.ts';
import type { FunctionName, SandboxId, WorkerId } from '../../lib/ids.ts';

export interface RunRequest {
  readonly requestId: RequestId;
  readonly name: FunctionName;
  /** The program and its arguments. An empty list starts a shell. */
  readonly command: readonly string[];
  /** The number of the revision, or undefined for the one with the most traffic. */
  readonly revision: number | undefined;
  readonly timeoutMs: number;
  /** Whether a client reads the command's output and sends its input. */
  readonly isAttached: boolean;
  readonly terminal: TerminalSize | undefined;
  /** The value of the variable TERM, for a terminal. */
  readonly term: string;
}

export interface StartedRun {
  readonly id: SandboxId;
  readonly worker: WorkerId;
}

/** The release command that has started, or the reason why it cannot start yet. */
export type ReleaseStart = StartedRun | { readonly waitsFor: string };

export interface RunsBackend {
  start(request: RunRequest, by: ApiToken): Promise<StartedRun>;
  /**
   * Sends a request for a command's input or output to its worker.
   * @throws BatonError `not-found` if the outcome of the command is unknown
   */
  exchange(worker: WorkerId, request: TaskRequest): Promise<TaskReply>;
  /** Lists the commands of one function, or without `name` of all. */
  list(name: FunctionName | undefined): Promise<readonly RunRow[]>;
  /**
   * Stops a command, and returns its row. With `isForced`, a release command whose worker is lost is recorded
   * as ended. If this leader has no row for that command, only the name of its function is returned.
   */
  stop(id: SandboxId, isForced: boolean, by: ApiToken): Promise<RunRow | FunctionName>;
  /** Replaces a function's sandboxes. */
  restart(name: FunctionName, by: ApiToken): Promise<Restarted>;
}

export interface Restarted {
  /** The number of replaced sandboxes. */
  readonly sandboxes: number;
  /** The paths of the SQLite databases whose rows are lost with them. */
  readonly discardedDatabases: readonly string[];
}
