/** The part of the backend for runs, release commands and restarts. All of it is for the leader only. */
import type { RunRow } from '../../core/leader/types.ts';
import type { RequestId } from '../../core/model/metadata.ts';
import type { TaskReply, TaskRequest, TerminalSize } from '../../core/model/task.ts';
import type { ApiToken } from '../../core/model/token.ts';
import type { FunctionName, SandboxId, WorkerId } from '../../lib/ids.ts';

export interface RunRequest {
  readonly requestId: RequestId;
  readonly name: FunctionName;
  /** Empty: a shell. */
  readonly command: readonly string[];
  /** Undefined: the one with the most traffic. */
  readonly revision: number | undefined;
  readonly timeoutMs: number;
  readonly isAttached: boolean;
  readonly terminal: TerminalSize | undefined;
  /** The variable TERM, for a terminal. */
  readonly term: string;
}

export interface StartedRun {
  readonly id: SandboxId;
  readonly worker: WorkerId;
}

export type ReleaseStart = StartedRun | { readonly waitsFor: string };

export interface RunsBackend {
  start(request: RunRequest, by: ApiToken): Promise<StartedRun>;
  /** @throws BatonError `not-found` if the outcome of the command is unknown */
  exchange(worker: WorkerId, request: TaskRequest): Promise<TaskReply>;
  /** @param name undefined: of all functions */
  list(name: FunctionName | undefined): Promise<readonly RunRow[]>;
  /** @returns only the name of its function if an earlier leader has lost it */
  stop(id: SandboxId, isForced: boolean, by: ApiToken): Promise<RunRow | FunctionName>;
  /** @returns the number of sandboxes that were replaced */
  restart(name: FunctionName, by: ApiToken): Promise<number>;
}
