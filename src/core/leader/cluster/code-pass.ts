/** The state of code-copies.ts and unused-code.ts. */
import type { Digest } from '../../../lib/ids.ts';
import type { CommandSession } from '../../fleet/command-session.ts';
import type { FunctionRecord } from '../../model/function.ts';
import type { WorkerNode } from '../nodes.ts';

export interface CopyRequest {
  readonly worker: WorkerNode;
  readonly session: CommandSession | undefined;
  readonly count: number;
  readonly untilMs: number;
}

/** A sweep in progress: the functions that it has yet to visit, and the code that none of the others uses. */
export interface CodeSweep {
  readonly functions: Iterator<FunctionRecord, unknown>;
  readonly unused: Set<Digest>;
}

/** One pass over all functions. */
export interface CodePass {
  readonly beganMs: number;
  /** The count of changes among the holders, and when a pass first saw it. */
  readonly changes: number;
  readonly changedMs: number;
  /** Undefined: the pass has ended. */
  readonly functions: Iterator<FunctionRecord, unknown> | undefined;
  readonly inUse: Set<Digest>;
  /** CY3: by replaced artifact, the serving one with its parts. */
  readonly successors: Map<Digest, Digest>;
  /** The last one for each artifact in use. The next pass inherits them. */
  readonly requests: Map<Digest, CopyRequest>;
  readonly openRequests: Map<WorkerNode, number>;
}
