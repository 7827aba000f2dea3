/** Codecs for quotas in the log, in snapshots and in beacons. */
import type { PutQuota, RequestId } from '../core/model/metadata.ts';
import {
  limitsIn,
  QUOTA_RESOURCES,
  type Quota,
  type QuotaResource,
  type ReachedQuota,
} from '../core/model/cluster/quota.ts';
import type { ReachedQuotas } from './gen/baton/v1/bus.ts';
import type * as wire from './gen/baton/v1/metadata.ts';
import { oneOf, required } from './wire-error.ts';

export const resourceFrom: (text: string) => QuotaResource = oneOf('resource', QUOTA_RESOURCES);

export function quotaTo({ prefix, limits: { memoryMiB, ...limits } }: Quota): wire.Quota {
  return { prefix, limits: { ...limits, memoryMib: memoryMiB } };
}

export function quotaFrom({ prefix, limits }: wire.Quota): Quota {
  const { memoryMib, ...others } = required(limits, 'limits');
  return { prefix, limits: limitsIn({ ...others, memoryMiB: memoryMib }) };
}

export function putQuotaFrom(message: wire.PutQuota, requestId: RequestId): PutQuota {
  const unlimited = message.unlimited.map((name) => resourceFrom(name));
  return { kind: 'put-quota', requestId, ...quotaFrom(message), unlimited };
}

/** A resource of a later release is left out: the beacon must still be read. */
export function reachedFrom({ rows }: ReachedQuotas): ReachedQuota[] {
  return rows.flatMap(({ prefix, resource: name }) =>
    QUOTA_RESOURCES.filter((resource) => resource === name).map((resource) => ({ prefix, resource })),
  );
}
