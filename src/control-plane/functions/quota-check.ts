/**
 * Refuses a deployment that would exceed a quota, so that registrations.ts runs none of its code, such as a
 * migration or a test start. It computes the function's record as Raft's state machine would. The state
 * machine checks the quota again at the commit.
 */
import type { PutRequest } from '../../api/server/backend.ts';
import { deploy } from '../../core/metadata/changes.ts';
import type { MetadataState } from '../../core/metadata/metadata-state.ts';
import type { FunctionRecord } from '../../core/model/function.ts';
import type { FunctionName } from '../../lib/ids.ts';
import { refusal } from '../raft/refusals.ts';

/**
 * Checks the requests, each as if the earlier ones were applied.
 * @throws BatonError `no-capacity` with the figures
 */
export function demandWithinQuotas(state: MetadataState, requests: readonly PutRequest[]): void {
  const { quotas } = state.tables;
  if (quotas.size === 0) return;
  // The values are placeholders, because the record is never stored.
  const deployment = { epoch: 0, createdMs: 0, keep: Number.POSITIVE_INFINITY };
  const planned = new Map<FunctionName, FunctionRecord>();
  for (const [i, request] of requests.entries()) {
    if (state.hasDecided(request.requestId)) continue;
    const { name } = request;
    const current = planned.get(name) ?? state.get(name);
    const command = { kind: 'put-function', ...request, deployment } as const;
    const { record } = deploy(current, command, state.appliedIndex + 1 + i);
    const earlier = [...planned.values()].map((after) => ({ before: state.get(after.name), after }));
    const refused = quotas.refusal(current, record, earlier);
    if (refused !== undefined) throw refusal(refused, name);
    planned.set(name, record);
  }
}
