/**
 * Uses up a request id, so that no retry of that request can take effect under any leader. The state machine
 * accepts one command for each id, so it is enough to commit one that does nothing. Deployments, secrets and
 * runs use it.
 */
import type { MetadataOutcome, ProposedCommand, RequestId } from '../../core/model/metadata.ts';
import type { ApiToken } from '../../core/model/cluster/token.ts';
import type { FunctionName } from '../../lib/ids.ts';

/**
 * A generation (a function's count of changes) that no function reaches. A deletion on the condition of this
 * generation always fails.
 */
const GENERATION_OF_NONE = Number.MAX_SAFE_INTEGER;

/**
 * Commits a command that can never take effect, so that the state machine refuses any other under this
 * request id.
 * @returns false if the id was taken by another command, or is too old to tell
 */
export async function spend(
  replica: { readonly commit: (command: ProposedCommand, by: ApiToken) => Promise<MetadataOutcome> },
  { name, requestId }: { readonly name: FunctionName; readonly requestId: RequestId },
  by: ApiToken,
): Promise<boolean> {
  const command = { kind: 'delete-function', requestId, name, ifGeneration: GENERATION_OF_NONE } as const;
  return (await replica.commit(command, by)).kind === 'generation-mismatch';
}
