/**
 * Validates the prefix and the limits of a quota, for the API's calls that set, delete or restore one. A
 * quota limits the functions whose names begin with its prefix.
 */
import {
  amountText,
  limitsIn,
  QUOTA_RESOURCES,
  RESOURCE_NAMES,
  type QuotaLimits,
  type QuotaResource,
} from '../../core/model/cluster/quota.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import { invalidField } from './invalid.ts';
import { parsePrefix } from './credentials/token.ts';

/** The API's field for each resource, and its highest limit. */
const FIELDS = {
  sandboxes: ['sandboxes', 1_000_000_000],
  memoryMiB: ['memoryMib', 2 ** 30],
  cpuMillis: ['cpuMillis', 1_000_000_000],
  functions: ['functions', 1_000_000_000],
  queueBytes: ['queueBytes', 2 ** 50],
} as const;

/**
 * Validates a prefix. An empty one is refused, because an unset variable in a script must not limit the whole
 * cluster.
 * @throws BatonError `invalid-argument`
 */
export function parseQuotaPrefix(prefix: string): string {
  if (prefix === '')
    throw invalidField('prefix', 'empty', 'give the beginning of function names, such as shop-');
  return parsePrefix(prefix);
}

/** @throws BatonError `invalid-argument` */
export function demandValidLimits(limits: QuotaLimits): void {
  for (const resource of QUOTA_RESOURCES) {
    const [field, most] = FIELDS[resource];
    const limit = limits[resource] ?? 0;
    if (!Number.isInteger(limit) || limit < 0 || limit > most)
      throw invalidField(
        field,
        `${limit} is not a whole number from 0 to ${most}`,
        `set ${RESOURCE_NAMES[resource]} to at most ${amountText(resource, most)}, or to unlimited`,
      );
  }
}

/**
 * Returns the limits that the request sets, and the resources whose limits it removes.
 * @throws BatonError `invalid-argument`
 */
export function parseLimits(request: api.SetQuotaRequest): {
  limits: QuotaLimits;
  unlimited: QuotaResource[];
} {
  const limits = limitsIn({ ...request, memoryMiB: request.memoryMib });
  demandValidLimits(limits);
  const names: readonly string[] = Object.values(RESOURCE_NAMES);
  const unknown = request.unlimited.find((name) => !names.includes(name));
  if (unknown !== undefined)
    throw invalidField(
      'unlimited',
      `${JSON.stringify(unknown.slice(0, 40))} is not a resource`,
      `use ${names.join(', ')}`,
    );
  const unlimited = QUOTA_RESOURCES.filter((resource) =>
    request.unlimited.includes(RESOURCE_NAMES[resource]),
  );
  const both = unlimited.find((resource) => limits[resource] !== undefined);
  if (both !== undefined)
    throw invalidField(
      FIELDS[both][0],
      'it has a limit, and is also listed in unlimited',
      'remove one of them',
    );
  if (unlimited.length + Object.keys(limits).length === 0)
    throw invalidField(
      'limits',
      'none is given',
      'set sandboxes, memoryMib, cpuMillis, functions or queueBytes',
    );
  return { limits, unlimited };
}
