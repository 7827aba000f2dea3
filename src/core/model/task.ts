/**
 * A task is a sandbox without a port, which runs a command: a run (`baton run`), the release command of a
 * deployment, or an instance of a background process (docs/internals/adr/0058-tasks.md). This file has its
 * description, and the messages by which the leader exchanges input and output with its worker. On the bus a
 * task has the revision id 0, so that no leader publishes it as an endpoint.
 */
import type { FunctionName, FunctionUid, SandboxId } from '../../lib/ids.ts';
import type { ResourceSpec } from './functions/resources.ts';
import type { WrittenFile } from './functions/volume.ts';

export const TASK_KINDS = ['run', 'release', 'process'] as const;
export type TaskKind = (typeof TASK_KINDS)[number];

/** The `reason` of a run or a release command that has its code, and waits for {@link TaskRequest.begin}. */
export const AWAITS_LEADER = 'waiting for the leader';

/**
 * The beginning of the log line that names the files which a sandbox wrote, and which are lost when it ends.
 */
export const DISCARDED = 'baton: files that this sandbox wrote are discarded';

/** The argv that runs bash if the sandbox has it, and otherwise sh. */
export const SHELL: readonly string[] = ['/bin/sh', '-c', 'command -v bash >/dev/null && exec bash; exec sh'];

export interface TerminalSize {
  readonly columns: number;
  readonly rows: number;
}

/**
 * The leader describes a task in its create command, and the worker repeats that in its reports. A new leader
 * needs nothing else.
 */
export interface Task {
  readonly kind: TaskKind;
  /** The name of the background process, or else the task's kind. */
  readonly name: string;
  readonly function: FunctionName;
  /** This is 0 for the release command of a new function. */
  readonly uid: FunctionUid;
  /** The number of its revision. */
  readonly number: number;
  /** A number that identifies the values of its secrets (secret.ts), or 0 if it has none. */
  readonly secretsStamp: number;
  readonly resources: ResourceSpec;
  /** The command as lists show it, which may be shortened. The specification has the argv. */
  readonly command: string;
  /** The time from SIGTERM to SIGKILL. */
  readonly graceMs: number;
  /** This is absent for a background process. */
  readonly request?: TaskOrigin | undefined;
}

/** The API request that a run or a release command belongs to. */
export interface TaskOrigin {
  /** A key that is the same for all retries of the request. */
  readonly key: string;
  /** The name of the API token. */
  readonly token: string;
  /** When the request was made. `timeoutMs` is how long the command may run. */
  readonly wallMs: number;
  readonly timeoutMs: number;
  /** Whether the task's input and output belong to a client. They are then in no log. */
  readonly isAttached: boolean;
  /** The size of an attached task's terminal. Without one, the task has pipes. */
  readonly terminal?: TerminalSize | undefined;
}

export interface OutputChunk {
  readonly stream: 'stdout' | 'stderr';
  readonly data: Uint8Array;
}

export interface InputChunk {
  /** The chunk's number, from 1. */
  readonly seq: number;
  readonly data: Uint8Array;
  readonly isLast: boolean;
}

/**
 * A request from the leader to the worker of a run or a release command. A repeated request has no second
 * effect.
 */
export interface TaskRequest {
  readonly sandbox: SandboxId;
  /** The task must belong to this function. */
  readonly function: FunctionName;
  /**
   * An attached run, whose input and output belong to a client, must have been started with this API token.
   */
  readonly token: string;
  /**
   * This starts the command. The leader sends it only after the replicated state has tied the request to this
   * sandbox (`ClaimTask`).
   */
  readonly begin?: boolean | undefined;
  /** The number of the output chunk to wait for. The client has all earlier ones. */
  readonly readAt?: number | undefined;
  /** Whether the reply waits a while for the task's end. */
  readonly awaitsEnd?: boolean | undefined;
  readonly input?: InputChunk | undefined;
  /** A new size of the task's terminal. */
  readonly size?: TerminalSize | undefined;
}

export interface TaskEnd {
  /** The exit status, as a shell reports it. It is absent if the command did not start. */
  readonly exitStatus?: number | undefined;
  readonly reason: string;
  /** The last lines of its output, unless it was attached. */
  readonly log: string;
  /** The data files that it has written outside its volumes, as in its sandbox's status. */
  readonly written?: { readonly rows: readonly WrittenFile[] } | undefined;
}

export interface TaskReply {
  /** This is false if the worker has no such task, for example because it has restarted. */
  readonly isKnown: boolean;
  /** The last input chunk that the worker has accepted. */
  readonly inputSeq: number;
  /** The number of the first chunk in `output`. If it is above `readAt`, the ones between were discarded. */
  readonly outputAt: number;
  readonly output: readonly OutputChunk[];
  /** The task's end. The reply to a read has it only together with the last chunk. */
  readonly end?: TaskEnd | undefined;
}
