/**
 * The record (see call.ts) of the API call that fires a schedule now, or continues a stream trigger that has
 * lost its position. Triggers call a function on a schedule or for each message of a stream. No call sets
 * them: a deployment does, with the key `triggers`.
 */
import type { FunctionRecord } from '../../core/model/function.ts';
import { isSchedule } from '../../core/model/functions/trigger.ts';
import type { StreamStart } from '../../core/triggers/position.ts';
import { unknownFunction } from '../errors.ts';
import { invalidField } from '../resources/invalid.ts';
import { parseRequestId } from '../resources/request-id.ts';
import { reachedName } from '../resources/credentials/rights.ts';
import type { Call } from './call.ts';
import { text, wholeNumber } from './http-input.ts';

export const fireTrigger: Call<'fireTrigger'> = {
  role: 'deploy',
  action: 'fire triggers',
  mutates: true,
  timeoutMs: 30_000,
  http: [
    {
      route: 'POST /v1/functions/{name}/trigger',
      summary: 'Enqueues the call of a schedule now, or continues a stream trigger that waits',
      query: {
        index: wholeNumber(
          'the position in the function’s triggers, from 0; omitted: its first schedule, or with `from` its only stream',
        ),
        from: text(
          'where a stream trigger that has lost its position continues: `first`, `new` or a sequence number',
        ),
      },
    },
  ],
  async handle(request, { backend, by }) {
    const name = reachedName(by, request.name);
    const { base, nonce } = parseRequestId(request.requestId, by);
    const record = (await backend.read()).get(name);
    if (record === undefined) throw unknownFunction(name);
    const { index, from } = request;
    const requestId = `${base}-${nonce}`;
    if (from === undefined) return { name, ...(await backend.triggers().fire(record, index, requestId)) };
    return {
      name,
      id: '',
      ...(await backend
        .triggers()
        .continueFrom(record, index ?? onlyStream(record), startOf(from), requestId)),
    };
  },
};

/** Returns the index of the function's only stream trigger in its list of triggers. */
function onlyStream({ name, settings }: FunctionRecord): number {
  const streams = (settings?.triggers ?? []).flatMap((trigger, index) => (isSchedule(trigger) ? [] : index));
  const [only] = streams;
  if (only !== undefined && streams.length === 1) return only;
  throw invalidField(
    'index',
    `missing, and ${name} has ${streams.length} stream triggers`,
    'baton status prints the command for a trigger that waits',
  );
}

function startOf(from: string): StreamStart {
  if (from === 'first' || from === 'new') return from;
  if (/^[1-9]\d{0,14}$/.test(from)) return Number(from);
  throw invalidField(
    'from',
    `${JSON.stringify(from.slice(0, 40))} is not a position`,
    'write first, new, or the sequence number of the next message, from 1',
  );
}
