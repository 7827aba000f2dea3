import { expect, it } from 'vitest';
import { sourceOf } from '../../../src/data-plane/http/byte-source.ts';
import { OnceBody } from '../../../src/data-plane/invocation/once-body.ts';

function forwarded(text: string): OnceBody {
  const body = new OnceBody(sourceOf(Buffer.from(text)));
  body.keepsCopy = true;
  return body;
}

function read(body: OnceBody, wantsMore = true): string {
  const chunks: Uint8Array[] = [];
  body.start({
    write: (chunk) => chunks.push(chunk) > 0 && wantsMore,
    end: () => undefined,
    fail: () => undefined,
  });
  return Buffer.concat(chunks).toString();
}

it('a small body is read again each time that an owner hands it back', () => {
  const body = forwarded('small');
  expect([read(body), body.rewind(), read(body), body.rewind(), read(body)]).toEqual([
    'small',
    true,
    'small',
    true,
    'small',
  ]);
});

it.each([
  { name: 'a large body', text: 'x'.repeat(65_537), wantsMore: true },
  { name: 'a body that has not ended', text: 'x', wantsMore: false },
])('$name cannot be read again', ({ text, wantsMore }) => {
  const body = forwarded(text);
  read(body, wantsMore);
  expect(body.rewind()).toBe(false);
});
