/** The body that `onFailure` receives. */
import { expect, it } from 'vitest';
import { outcomeOf } from '../../../src/calls/status.ts';
import { submitted } from '../../../src/core/calls/transitions.ts';
import { RESULT_NOT_KEPT } from '../../../src/core/model/call.ts';
import { functionName } from '../../../src/lib/ids.ts';
import { limits } from '../../../src/lib/limits.ts';

function failure(sent: Uint8Array, received: Uint8Array): Buffer {
  const name = functionName('invoice');
  const head = { ...submitted({ id: 'a', name, dueMs: 0, bytes: 0 }, 0), state: 'failed' } as const;
  const headers = [['authorization', 'Basic a']] as const;
  const request = { address: name, method: 'PUT', target: '/send?a=1', headers, body: sent };
  return Buffer.from(outcomeOf(head, { request, response: { status: 503, headers: [], body: received } }));
}

it('has the request, without its credentials', () => {
  expect(JSON.parse(failure(Buffer.from('order 7'), Uint8Array.of(255)).toString())).toMatchObject({
    request: { method: 'PUT', path: '/send?a=1', headers: { authorization: '(hidden)' }, body: 'order 7' },
    response: { status: 503, body: '/w==', encoding: 'base64' },
  });
});

it('omits the response’s body first if both bodies are large', () => {
  const large = new Uint8Array(limits.callBodyBytes);
  const outcome = failure(large, large);
  const { request, response } = JSON.parse(outcome.toString()) as Record<string, { body: string }>;
  expect(outcome.length).toBeLessThan(1.5 * limits.callBodyBytes);
  expect(Buffer.from(request?.body ?? '', 'base64').equals(large)).toBe(true);
  expect(response).toEqual({
    status: 503,
    headers: {},
    truncated: true,
    error: expect.stringContaining('baton calls show a') as string,
  });
});

it('has an error instead of the beginning of a result, which an earlier release has stored', () => {
  const call = submitted({ id: 'a', name: functionName('export'), dueMs: 0, bytes: 0 }, 0);
  const response = { status: 200, headers: [], body: Buffer.from('the first rows') };
  const outcome = outcomeOf({ ...call, state: 'succeeded', isTruncated: true }, { response });
  const shown = JSON.parse(Buffer.from(outcome).toString()) as Record<string, unknown>;
  expect(shown).toMatchObject({ state: 'succeeded', resultError: RESULT_NOT_KEPT });
  expect(shown['response']).toEqual({ status: 200, headers: {}, truncated: true, error: RESULT_NOT_KEPT });
});
