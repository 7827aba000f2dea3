/** A bucket, through the AWS SDK. This module is loaded on demand. */
import type { Readable } from 'node:stream';
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  ListMultipartUploadsCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  S3Client,
  UploadPartCommand,
  type CompletedPart,
} from '@aws-sdk/client-s3';
import type { StoredObject } from '../../core/backups/objects.ts';
import type { BucketPlace } from '../../core/model/upkeep.ts';
import { BatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import { countGarbage } from '../../os/young-garbage.ts';
import type { Bucket, BucketCredentials, OpenBucket } from '../../ports/bucket.ts';
import { statusOf, storeError } from './s3-errors.ts';

/** S3 takes up to 10,000 parts of at least 5 MiB. */
const PART_BYTES = 8 * 1_048_576;
const MAX_PAGES = 1_000;
const NOT_FOUND = 404;
const NOT_IMPLEMENTED = 501;
const SILENCE_MS = 15_000;
/** Some stores are silent while they join the parts of an upload. */
const JOIN_MS_PER_PART = 5_000;
/** For one request with its retries, or for reading as much as one part. It ends a transfer that only trickles. */
const REQUEST_MS = 300_000;

export const openBucket: OpenBucket = (place, credentials, signal) =>
  new S3Bucket(place, credentials, signal);

class S3Bucket implements Bucket {
  readonly #place: BucketPlace;
  readonly #credentials: BucketCredentials;
  readonly #client: S3Client;
  readonly #signal: AbortSignal;

  constructor(place: BucketPlace, credentials: BucketCredentials, signal: AbortSignal) {
    this.#place = place;
    this.#credentials = credentials;
    this.#signal = signal;
    this.#client = this.#newClient(SILENCE_MS);
  }

  /** @param silenceMs the library has this setting only for a whole client */
  #newClient(silenceMs: number): S3Client {
    const place = this.#place;
    const { accessKeyId, secretAccessKey, sessionToken } = this.#credentials;
    // The library is bundled, so its notice about later versions is of no use to an operator.
    process.env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] = 'true';
    const client = new S3Client({
      // With these, the library contacts no default endpoint and no instance metadata service, whatever the environment says.
      endpoint: place.endpoint,
      region: place.region,
      credentials: { accessKeyId, secretAccessKey, ...(sessionToken !== '' && { sessionToken }) },
      defaultsMode: 'standard',
      forcePathStyle: true,
      useFipsEndpoint: false,
      useDualstackEndpoint: false,
      // Many compatible stores reject the checksum headers (https://github.com/aws/aws-sdk-js-v3/issues/6810).
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      expectContinueHeader: false,
      maxAttempts: 3,
      requestHandler: { connectionTimeout: SILENCE_MS, socketTimeout: silenceMs },
    });
    this.#signal.addEventListener('abort', () => client.destroy(), { once: true });
    return client;
  }

  async list(prefix: string): Promise<StoredObject[]> {
    const { bucket, endpoint } = this.#place;
    const objects: StoredObject[] = [];
    let token: string | undefined;
    for (let pages = 0; pages < MAX_PAGES && objects.length < limits.listedObjects; pages++) {
      const command = new ListObjectsV2Command({
        Bucket: bucket,
        Prefix: prefix,
        Delimiter: '/',
        ContinuationToken: token,
      });
      const page = await this.#request('list', (options) => this.#client.send(command, options));
      // The library reads a web page as an empty list, and the backup would then be sent to that site.
      if ((page.Name ?? page.IsTruncated ?? page.KeyCount ?? page.Contents) === undefined)
        throw new BatonError('io', `endpoint ${endpoint} is not an S3 API`, {
          hint: 'pass the URL of the store’s API as --endpoint, not that of its web console',
        });
      for (const { Key = '', Size = 0 } of page.Contents ?? []) objects.push({ key: Key, bytes: Size });
      if (page.IsTruncated !== true) return objects;
      token = page.NextContinuationToken;
    }
    throw new BatonError('too-large', `s3://${bucket}/${prefix} has too many objects`, {
      hint: 'give the backups a prefix of their own',
    });
  }

  async write(key: string, content: AsyncIterable<Uint8Array>): Promise<void> {
    const client = this.#client;
    const object = this.#object(key);
    const parts: CompletedPart[] = [];
    let UploadId: string | undefined;
    for await (const Body of inParts(content)) {
      if (parts.length === 0 && Body.length < PART_BYTES) {
        await this.#request('write to', (options) =>
          client.send(new PutObjectCommand({ Body, ...object }), options),
        );
        return;
      }
      UploadId ??= (
        await this.#request('write to', (options) =>
          client.send(new CreateMultipartUploadCommand(object), options),
        )
      ).UploadId;
      const PartNumber = parts.length + 1;
      const command = new UploadPartCommand({ UploadId, PartNumber, Body, ...object });
      const { ETag } = await this.#request('write to', (options) => client.send(command, options));
      parts.push({ PartNumber, ETag });
    }
    const complete = new CompleteMultipartUploadCommand({
      UploadId,
      MultipartUpload: { Parts: parts },
      ...object,
    });
    const patient = this.#newClient(SILENCE_MS + parts.length * JOIN_MS_PER_PART);
    await this.#request('write to', (options) => patient.send(complete, options));
  }

  async *read(key: string): AsyncGenerator<Uint8Array> {
    const command = new GetObjectCommand(this.#object(key));
    const body = (await this.#request('read from', (options) => this.#client.send(command, options)))
      .Body as Readable;
    const giveUp = (): void => void body.destroy(new Error('the download has stalled'));
    const silence = setTimeout(giveUp, 2 * SILENCE_MS);
    const trickle = setTimeout(giveUp, REQUEST_MS);
    let bytes = 0;
    try {
      for await (const piece of body as AsyncIterable<Buffer>) {
        yield piece;
        countGarbage(piece.length);
        silence.refresh();
        if (bytes + piece.length >= PART_BYTES) trickle.refresh();
        bytes = (bytes + piece.length) % PART_BYTES;
      }
    } catch (error) {
      this.#signal.throwIfAborted();
      throw storeError(error, 'read from', this.#place);
    } finally {
      clearTimeout(silence);
      clearTimeout(trickle);
    }
  }

  async remove(key: string): Promise<void> {
    const command = new DeleteObjectCommand(this.#object(key));
    await this.#request('delete from', (options) =>
      this.#client.send(command, options).catch(ignoring(NOT_FOUND)),
    );
  }

  async discard(key: string): Promise<void> {
    const action = 'abort uploads to';
    const list = new ListMultipartUploadsCommand({ Bucket: this.#place.bucket, Prefix: key });
    try {
      const listed = await this.#request(action, (options) =>
        this.#client.send(list, options).catch(ignoring(NOT_FOUND, NOT_IMPLEMENTED)),
      );
      for (const { UploadId } of listed?.Uploads?.filter(({ Key }) => Key === key) ?? []) {
        const abort = new AbortMultipartUploadCommand({ UploadId, ...this.#object(key) });
        await this.#request(action, (options) =>
          this.#client.send(abort, options).catch(ignoring(NOT_FOUND)),
        );
      }
    } finally {
      await this.remove(key);
    }
  }

  #object(key: string): { Bucket: string; Key: string } {
    return { Bucket: this.#place.bucket, Key: key };
  }

  async #request<Reply>(
    action: string,
    send: (options: { abortSignal: AbortSignal }) => Promise<Reply>,
  ): Promise<Reply> {
    this.#signal.throwIfAborted();
    const request = new AbortController();
    const abort = (): void => request.abort();
    const timer = setTimeout(abort, REQUEST_MS);
    this.#signal.addEventListener('abort', abort);
    try {
      return await send({ abortSignal: request.signal });
    } catch (error) {
      this.#signal.throwIfAborted();
      throw storeError(error, action, this.#place);
    } finally {
      clearTimeout(timer);
      this.#signal.removeEventListener('abort', abort);
    }
  }
}

function ignoring(...statuses: readonly number[]): (error: unknown) => undefined {
  return (error) => {
    if (!statuses.includes(statusOf(error) ?? 0)) throw error;
  };
}

/** All parts share one buffer, so each is valid only until the next is requested. */
async function* inParts(content: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
  const part = Buffer.allocUnsafe(PART_BYTES);
  let filled = 0;
  for await (const piece of content) {
    for (let at = 0; at < piece.length;) {
      if (filled === PART_BYTES) {
        yield part;
        filled = 0;
      }
      const taken = piece.subarray(at, at + PART_BYTES - filled);
      part.set(taken, filled);
      filled += taken.length;
      at += taken.length;
    }
  }
  yield part.subarray(0, filled);
}
