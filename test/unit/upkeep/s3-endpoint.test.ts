import { createServer } from 'node:http';
import { expect, it, onTestFinished } from 'vitest';
import { openBucket } from '../../../src/adapters/s3/s3.ts';
import { listenOnLoopback } from '../../upkeep/webhook.ts';

it('tells a web page from an empty bucket', async () => {
  const bodies = [
    '<!doctype html><html><body>console</body></html>',
    '<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>',
  ];
  const server = createServer((_request, response) => response.end(bodies.shift()));
  onTestFinished(() => server.close().closeAllConnections());
  const bucket = openBucket(
    { endpoint: await listenOnLoopback(server), region: 'us-east-1', bucket: 'backups', prefix: '' },
    { accessKeyId: 'key', secretAccessKey: 'password', sessionToken: '' },
    new AbortController().signal,
  );
  await expect(bucket.list('')).rejects.toThrow('is not an S3 API');
  expect(await bucket.list('')).toEqual([]);
});
