/** API calls for triggers. A deployment sets them, with the key `triggers`. */
import { unknownFunction } from '../errors.ts';
import { parseRequestId } from '../resources/request-id.ts';
import { reachedName } from '../resources/rights.ts';
import type { Call } from './call.ts';
import { wholeNumber } from './http-input.ts';

export const fireTrigger: Call<'fireTrigger'> = {
  role: 'deploy',
  action: 'fire triggers',
  mutates: true,
  timeoutMs: 30_000,
  http: [
    {
      route: 'POST /v1/functions/{name}/trigger',
      summary: 'Enqueues the call of a schedule now',
      query: {
        index: wholeNumber('the position in the function’s triggers, from 0; omitted: its first schedule'),
      },
    },
  ],
  async handle(request, { backend, by }) {
    const name = reachedName(by, request.name);
    const { base, nonce } = parseRequestId(request.requestId, by);
    const record = (await backend.read()).get(name);
    if (record === undefined) throw unknownFunction(name);
    return { name, ...(await backend.triggers().fire(record, request.index, `${base}-${nonce}`)) };
  },
};
