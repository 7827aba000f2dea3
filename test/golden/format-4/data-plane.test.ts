/**
 * The files of a data plane of release 0.4 (test/fixtures/format-4) give the tables and certificates that the
 * release reported.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { FileTable } from '../../../src/adapters/table-file/file.ts';
import { hashOfSecret } from '../../../src/api/resources/credentials/token-secret.ts';
import { routedSettings } from '../../../src/core/model/functions/settings.ts';
import { decodeTables } from '../../../src/data-plane/tables/table-store.ts';
import { assert } from '../../../src/lib/assert.ts';
import { decodeCertificatePage, encodeCertificateFile } from '../../../src/wire/https-codec.ts';
import { DATA_PLANE, FORMAT_4, UPLOADED } from '../../fixtures/format-4/written.ts';
import { openLog } from '../stored.ts';

const { dataDir, reported } = FORMAT_4;

async function load(name: string): Promise<Buffer> {
  const stored = await new FileTable(join(DATA_PLANE, name)).load();
  assert(stored !== undefined, 'the fixture has the file');
  return Buffer.from(stored.bytes);
}

it("has the replica's functions with their settings, and the caller's key", async () => {
  const { specs } = decodeTables(await load('tables'));
  const { state } = await openLog(dataDir);
  expect(new Map(specs.functions.map(({ uid, settings }) => [uid, settings]))).toEqual(
    new Map(state.tables.functions.records().map(({ uid, settings }) => [uid, routedSettings(settings)])),
  );
  expect(specs.keys).toMatchObject([{ hash: hashOfSecret(reported.key) }]);
});

it('has the endpoints of the sandboxes', async () => {
  const { endpoints } = decodeTables(await load('tables')).endpoints;
  expect(new Map(endpoints.map(({ sandbox, address }) => [sandbox, address]))).toEqual(
    new Map(reported.sandboxes.map(({ id, address }) => [id, address])),
  );
});

it('has the uploaded and the ordered certificate, each with its key', async () => {
  const { added } = decodeCertificatePage(await load('certificates'));
  const listed = reported.certificates.rows.map(({ id, names, source, expiresMs }) => ({
    fingerprint: id,
    names,
    isUploaded: source === 'uploaded',
    notAfterMs: expiresMs,
  }));
  expect(added).toMatchObject(listed);
  expect(added.map(({ isUploaded }) => isUploaded)).toEqual([false, true]);
  for (const { pem, isUploaded } of added) {
    const certificate = new X509Certificate(Buffer.from(pem));
    expect(certificate.checkPrivateKey(createPrivateKey(Buffer.from(pem)))).toBe(true);
    expect(certificate.fingerprint256 === UPLOADED.fingerprint256).toBe(isUploaded);
  }
});

it('writes the certificate file again with the same bytes', async () => {
  const certificates = await load('certificates');
  const page = decodeCertificatePage(certificates);
  expect(Buffer.concat([...encodeCertificateFile(page.added, page)])).toEqual(certificates);
});
