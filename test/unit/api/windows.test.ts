/** The gRPC server's windows are set through a private method of grpc-js, so a new version of it may break them. */
import { once } from 'node:events';
import { connect } from 'node:http2';
import { expect, it, onTestFinished } from 'vitest';
import { limits } from '../../../src/lib/limits.ts';
import { ArtifactChunk } from '../../../src/wire/gen/baton/api/v1/api.ts';
import { startReplica } from './replica.ts';

it("an upload has a wide window, and the connection's window grows with the rate", async () => {
  const replica = await startReplica();
  const session = connect(`http://${replica.grpc}`);
  onTestFinished(() => replica.close());
  await once(session, 'remoteSettings');
  expect(session.remoteSettings?.initialWindowSize).toBe(limits.apiWindowBytes);
  expect(session.state.remoteWindowSize).toBe(65_535);

  const chunk = ArtifactChunk.encode({
    expectedDigest: '',
    data: Buffer.alloc(1 << 20),
    image: false,
  }).finish();
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(chunk.length, 1);
  const call = session.request({
    ':method': 'POST',
    ':path': '/baton.api.v1.Baton/UploadArtifact',
    'content-type': 'application/grpc',
  });
  await once(call.end(Buffer.concat([prefix, chunk])).resume(), 'close');
  expect(session.state.remoteWindowSize).toBeGreaterThan(4 * 65_535);
  session.close();
});
