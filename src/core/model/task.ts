/**
 * A task is a sandbox without a port: a one-off command, a release command, or an instance of a background process
 * (docs/internals/adr/0058-tasks.md). On the bus it has the revision id 0, so that no leader publishes it as an endpoint.
 */
import type { FunctionName, FunctionUid, SandboxId } from '../../lib/ids.ts';
import type { ResourceSpec } from './resources.ts';
import type { WrittenFile } from './volume.ts';

export const TASK_KINDS = ['run', 'release', 'process'] as const;
export type TaskKind = (typeof TASK_KINDS)[number];

/** The `reason` of a run or a release command that has its code, and waits for {@link TaskRequest.begin}. */
export const HELD = 'waiting for the leader';

/** Begins the line that names the files which a sandbox wrote in vain. */
export const DISCARDED = 'baton: files that this sandbox wrote are discarded';

/** Runs the shell that the sandbox has. */
export const SHELL: readonly string[] = ['/bin/sh', '-c', 'command -v bash >/dev/null && exec bash; exec sh'];

export interface TerminalSize {
  readonly columns: number;
  readonly rows: number;
}

/** The leader describes a task in its create command, and the worker repeats that in its reports. A new leader needs nothing else. */
export interface Task {
  readonly kind: TaskKind;
  /** The name of its process, or else its kind. */
  readonly name: string;
  readonly function: FunctionName;
  /** 0: the release command of a new function. */
  readonly uid: FunctionUid;
  /** The number of its revision. */
  readonly number: number;
  /** 0: it has no secrets. */
  readonly secretsStamp: number;
  readonly resources: ResourceSpec;
  /** For lists, and therefore shortened. The specification has the argv. */
  readonly command: string;
  /** From SIGTERM to SIGKILL. */
  readonly graceMs: number;
  /** Undefined: it is a process. */
  readonly request?: TaskOrigin | undefined;
}

/** The API request that a run or a release command belongs to. */
export interface TaskOrigin {
  /** The same for all retries of the request. */
  readonly key: string;
  /** The name of the API token. */
  readonly token: string;
  readonly wallMs: number;
  readonly timeoutMs: number;
  /** Its input and output belong to a client, and are in no log. */
  readonly isAttached: boolean;
  /** Only if it is attached. Undefined: it has pipes. */
  readonly terminal?: TerminalSize | undefined;
}

export interface OutputChunk {
  readonly stream: 'stdout' | 'stderr';
  readonly data: Uint8Array;
}

export interface InputChunk {
  /** 1, 2, 3 … */
  readonly seq: number;
  readonly data: Uint8Array;
  readonly isLast: boolean;
}

/** From the leader to the worker of a run or a release command. A repeated request has no second effect. */
export interface TaskRequest {
  readonly sandbox: SandboxId;
  /** The task must belong to this function. */
  readonly function: FunctionName;
  /** An attached run must belong to this token. */
  readonly token: string;
  /** Starts the command. The leader sends this only after the replicated state has claimed the sandbox for its request. */
  readonly begin?: boolean | undefined;
  /** Waits for the output chunk with this number. The client has all earlier ones. */
  readonly readAt?: number | undefined;
  readonly awaitsEnd?: boolean | undefined;
  readonly input?: InputChunk | undefined;
  readonly size?: TerminalSize | undefined;
}

export interface TaskEnd {
  /** As a shell reports it. Undefined: the command did not start. */
  readonly exitStatus?: number | undefined;
  readonly reason: string;
  /** The last lines of its output, unless it was attached. */
  readonly log: string;
  /** As in its sandbox's status. */
  readonly written?: { readonly rows: readonly WrittenFile[] } | undefined;
}

export interface TaskReply {
  /** False: the worker has no such task, for example because it has restarted. */
  readonly isKnown: boolean;
  /** The last input chunk that the worker has accepted. */
  readonly inputSeq: number;
  /** The number of the first chunk. Above `readAt`, the ones between were discarded. */
  readonly outputAt: number;
  readonly output: readonly OutputChunk[];
  /** For a read: only with the last chunk. */
  readonly end?: TaskEnd | undefined;
}
