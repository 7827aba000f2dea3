/**
 * Which differences between two submissions with one Idempotency-Key make another call, a repeat, or a
 * refusal.
 */
import { expect, it } from 'vitest';
import { idempotencyOf, isRepeat, type Idempotency } from '../../../src/data-plane/calls/idempotency.ts';
import { functionName } from '../../../src/lib/ids.ts';

function submit(headers: Record<string, string>, site?: string): Idempotency {
  const request = { address: functionName('ant'), method: 'POST', target: '/', body: new Uint8Array(0) };
  return idempotencyOf('k', { ...request, headers: Object.entries(headers) }, { caller: undefined, site });
}

const outcomeOf = (first: Idempotency, second: Idempotency): string =>
  first.key.join() !== second.key.join()
    ? 'another call'
    : isRepeat(first.fingerprint, second.fingerprint)
      ? 'a repeat'
      : 'a refusal';

it.each(
  Object.entries({
    'another call':
      'authorization cookie x-api-key apikey x-auth-token x-forwarded-user x-tenant-id cf-access-jwt-assertion x-forwarded-client-cert x_session',
    'a repeat':
      'host user-agent x-forwarded-for traceparent x-request-id x-amz-date x-retry-count postman-token',
    'a refusal': 'x-shop x-signature x-delivery-token',
  }).flatMap(([outcome, names]) => names.split(' ').map((name) => [name, outcome])),
)('another %s is %s', (name = '', outcome) => {
  expect(outcomeOf(submit({ [name]: 'ann' }), submit({ [name]: 'bob' }))).toBe(outcome);
  expect(outcomeOf(submit({ [name]: 'ann' }), submit({ [name]: 'ann' }))).toBe('a repeat');
});

it('a caller does not get a call by omitting its headers, or on another routed host', () => {
  expect(outcomeOf(submit({ 'x-shop': 'ann' }), submit({}))).toBe('a refusal');
  expect(outcomeOf(submit({}, 'ann.test'), submit({}, 'bob.test'))).toBe('another call');
});

it('baton’s own cookies name nobody, and a plain submission has the key of release 0.3', () => {
  expect(submit({ cookie: 'baton-affinity-ant=1.a; baton-revision-ant=1.2.a' }).key).toEqual([
    'key',
    '',
    'k',
  ]);
});
