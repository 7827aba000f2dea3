import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { FileResponses } from '../../../src/runtime/formats/file-responses.ts';

it.each([
  ['short', 'bytes=-2', 206, 'bytes 3-4/5', 'rt'],
  ['short', 'bytes=-65536', 206, 'bytes 0-4/5', 'short'],
  ['', 'bytes=-65536', 200, null, ''],
  ['short', 'bytes=0-1,2-3', 206, 'bytes 0-3/5', 'shor'],
  ['short', 'bytes=0-1,9-', 206, 'bytes 0-1/5', 'sh'],
  ['short', 'bytes=0-0,3-4', 200, null, 'short'],
  ['short', 'bytes=0-1,x', 200, null, 'short'],
  ['short', 'bytes=3-1', 200, null, 'short'],
])('a site responds for the file "%s" and %s with %i', async (content, range, status, contentRange, body) => {
  const directory = mkdtempSync(join(tmpdir(), 'baton-ranges-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, 'a.zip'), content);
  const file = { type: 'application/zip', bytes: content.length, hash: 'h', isImmutable: false };
  const request = new Request('http://localhost/a.zip', { headers: { range } });

  const response = await new FileResponses(directory).of(request, '/a.zip', file, 200);

  expect(response).toMatchObject({ status, body: Buffer.from(body) });
  expect(new Headers(response.headers).get('content-range')).toBe(contentRange);
});
