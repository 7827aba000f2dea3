/**
 * The queue's records of releases 0.3 and later (test/fixtures/format-*) give the calls that each release
 * reported.
 */
import { describe, expect, it } from 'vitest';
import { statusOf } from '../../../src/calls/status.ts';
import {
  callKey,
  decodeCallContent,
  decodeCallHead,
  encodeCallContent,
  encodeCallMeta,
} from '../../../src/wire/call-codec.ts';
import { CallMeta } from '../../../src/wire/gen/baton/v1/calls.ts';
import { FORMATS } from '../../fixtures/formats/all.ts';

describe.each(FORMATS)('the queue of $release', ({ queue, reported }) => {
  const records = queue.messages
    .map(({ seq, subject, headers, body }) => ({
      seq,
      key: subject.split('.').slice(2).join('.'),
      meta: headers['Baton-Meta'] ?? '',
      body: Buffer.from(body, 'base64'),
    }))
    .filter(({ key }) => key.startsWith('call.'));

  it('reports the same status for each call', () => {
    const statuses = records.map((record) => statusOf(decodeCallHead(record)));
    expect(new Set(statuses)).toEqual(new Set(Object.values(reported.calls)));
  });

  it('writes each record again with the same key and bytes', () => {
    const written = records.map((record) => {
      const head = decodeCallHead(record);
      const { nonce } = CallMeta.decode(Buffer.from(record.meta, 'base64'));
      const body = Buffer.from(encodeCallContent(decodeCallContent(record.body)));
      return { seq: head.seq, key: callKey(head.id, head.state), meta: encodeCallMeta(head, nonce), body };
    });
    expect(written).toEqual(records);
  });
});
