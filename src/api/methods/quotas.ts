/**
 * The API calls for quotas. A quota limits the resources that all functions whose names begin with one prefix
 * use together (docs/operate/users.md#quotas). Each export is the record of one call (see call.ts).
 */
import { z } from 'zod';
import { concerns, limitsText, RESOURCE_NAMES, type QuotaResource } from '../../core/model/cluster/quota.ts';
import { reaches, type ApiToken } from '../../core/model/cluster/token.ts';
import { BatonError } from '../../lib/errors.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import { parseLimits, parseQuotaPrefix } from '../resources/quota.ts';
import { parseRequestId } from '../resources/request-id.ts';
import type { QuotaView } from '../server/quotas-backend.ts';
import type { Call } from './call.ts';
import { jsonBody } from './http-input.ts';

/** The most names of functions that a row lists as waiting for room in the quota. */
const MAX_WAITING = 20;

export const listQuotas: Call<'listQuotas'> = {
  role: 'view',
  http: [
    {
      route: 'GET /v1/quotas',
      summary: 'Lists the quotas that concern the token’s functions, with their use',
    },
  ],
  async handle(_request, { backend, by }) {
    const quotas = (await backend.quotas.list()).filter((quota) => concerns(quota, by.prefix));
    return { rows: quotas.map((quota) => quotaView(quota, by)) };
  },
};

export const setQuota: Call<'setQuota'> = {
  role: 'operate',
  action: 'set quotas',
  needsAllNames: true,
  mutates: true,
  audit: (request) => {
    const { limits, unlimited } = parseLimits(request);
    return { detail: limitsText(limits, unlimited) };
  },
  http: [
    {
      route: 'PUT /v1/quotas/{prefix}',
      summary: 'Creates or changes a quota; an omitted limit stays as it is',
      body: jsonBody(
        'required',
        'send {"sandboxes": 20, "memoryMib": 8192, "cpuMillis": 4000, "functions": 50, "queueBytes": 1073741824}, or a part of it',
        () => ({
          sandboxes: z.number().optional(),
          memoryMib: z.number().optional(),
          cpuMillis: z.number().optional(),
          functions: z.number().optional(),
          queueBytes: z.number().optional(),
          unlimited: z
            .array(z.enum(Object.values(RESOURCE_NAMES)))
            .default([])
            .describe('limits to remove'),
        }),
      ),
    },
  ],
  async handle(request, { backend, by }) {
    const prefix = parseQuotaPrefix(request.prefix);
    const requestId = parseRequestId(request.requestId, by);
    await backend.quotas.set({ kind: 'put-quota', requestId, prefix, ...parseLimits(request) }, by);
    const quota = (await backend.quotas.list()).find((one) => one.prefix === prefix);
    if (quota !== undefined) return quotaView(quota, by);
    throw new BatonError('conflict', `the quota of ${prefix} was set, and has been deleted since`, {
      hint: 'set it again with a new request',
    });
  },
};

export const deleteQuota: Call<'deleteQuota'> = {
  role: 'operate',
  action: 'delete quotas',
  needsAllNames: true,
  mutates: true,
  http: [{ route: 'DELETE /v1/quotas/{prefix}', summary: 'Deletes a quota' }],
  async handle(request, { backend, by }) {
    const prefix = parseQuotaPrefix(request.prefix);
    await backend.quotas.delete(
      { kind: 'delete-quota', requestId: parseRequestId(request.requestId, by), prefix },
      by,
    );
    return { prefix };
  },
};

function quotaView(
  { prefix, limits, used, reserved, waiting, isComplete }: QuotaView,
  by: ApiToken,
): api.Quota {
  const useOf = (resource: QuotaResource): api.QuotaUse => ({
    used: used[resource],
    limit: limits[resource],
    reserved: reserved[resource] ?? 0,
  });
  return {
    prefix,
    sandboxes: useOf('sandboxes'),
    memoryMib: useOf('memoryMiB'),
    cpuMillis: useOf('cpuMillis'),
    functions: useOf('functions'),
    queueBytes: useOf('queueBytes'),
    waiting: waiting.filter((name) => reaches(by, name)).slice(0, MAX_WAITING),
    complete: isComplete,
  };
}
