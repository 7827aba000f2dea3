/** Packages an image that lies here, so that a cluster runs it without a registry: replicas keep it as they keep code. */
import { createHash } from 'node:crypto';
import {
  createReadStream,
  createWriteStream,
  existsSync,
  mkdtempSync,
  openSync,
  readdirSync,
  rmSync,
  statSync,
} from 'node:fs';
import { hostname, tmpdir } from 'node:os';
import { join, relative, resolve } from 'node:path';
import { Transform } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { create } from 'tar';
import type { Uploaded } from '../../api/client/client.ts';
import { BatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import { COPY_AS_GZIP, skopeoError } from '../../sandbox/images/skopeo.ts';
import { fileContent } from '../artifact/file-content.ts';
import type { Packaged } from '../packaged.ts';
import { imageCommandOf, imagePortsOf } from './image-ports.ts';
import type { BuiltFor, Platform } from './platform.ts';
import { runSkopeo } from './run-skopeo.ts';

const MIB = 1_048_576;
const LOOK_MS = 100;
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/**
 * @param written as skopeo names it: `oci:DIRECTORY`
 * @param base the directory that its path is relative to
 * @throws BatonError as skopeoError; `too-large`; `unsupported` for another processor
 */
export async function localImage(
  written: string,
  command: readonly string[],
  platform: Platform,
  base: string,
): Promise<Packaged> {
  const [, kind = '', given = '', tag = ''] = /^([a-z-]+:)([^:]*)(.*)/s.exec(written) ?? [];
  const path = resolve(base, given);
  const stop = new AbortController();
  const onSignal = (signal: NodeJS.Signals): void => {
    stop.abort();
    // skopeo may still be writing there.
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
    process.kill(process.pid, signal);
  };
  for (const signal of SIGNALS) process.once(signal, onSignal);
  const directory = mkdtempSync(join(tmpdir(), 'baton-image-'));
  let made: { readonly artifact: string; readonly content: Uploaded };
  let configuration: string;
  try {
    const plain = kind === 'docker-archive:' ? await uncompressed(written, path, directory) : path;
    // A relative path, since a colon in a directory above would begin the tag.
    const source = `${kind}${relative('.', plain) || '.'}${tag}`;
    await demandSmall(written, source, stop.signal);
    const layout = join(directory, 'layout');
    const target = `oci:${layout}:image`;
    await copy(written, layout, [...platform.flags, ...COPY_AS_GZIP, source, target], stop);
    platform.demand(written, JSON.parse(await inspect(written, [target], stop.signal)) as BuiltFor);
    configuration = await inspect(written, ['--config', target], stop.signal);
    const file = join(directory, 'image.tar');
    made = { artifact: await pack(layout, file), content: fileContent(openSync(file, 'r')) };
  } finally {
    rmSync(directory, { recursive: true, force: true });
    for (const signal of SIGNALS) process.off(signal, onSignal);
  }
  const { artifact, content } = made;
  return {
    keys: {
      ...{ runtime: 'image', entry: '', command, artifact, artifactBytes: content.length },
      image: undefined,
    },
    content,
    imagePorts: imagePortsOf(configuration),
    imageCommand: imageCommandOf(configuration),
    origin: `${hostname()}:${kind}${path}`,
    notices: [],
  };
}

/** skopeo 1.9, which Debian 12 has, fails on what `docker save | gzip` writes. @returns the path of the archive without gzip */
async function uncompressed(written: string, path: string, directory: string): Promise<string> {
  if (!/\.t?gz$/.test(path) || !existsSync(path)) return path;
  const plain = join(directory, 'plain.tar');
  try {
    await pipeline(createReadStream(path), createGunzip(), createWriteStream(plain));
  } catch (cause) {
    throw new BatonError('invalid-argument', `${written}: cannot read the image`, {
      fields: { path: 'image' },
      cause,
    });
  }
  return plain;
}

async function inspect(written: string, words: readonly string[], signal: AbortSignal): Promise<string> {
  const { ok, stdout, stderr } = await runSkopeo(['inspect', ...words], signal);
  if (!ok) throw unreadable(written, stderr);
  return stdout;
}

/** Before anything is copied, as far as the image tells: a Docker archive has the sizes of layers before they are compressed. */
async function demandSmall(written: string, source: string, signal: AbortSignal): Promise<void> {
  const { layers = [] } = JSON.parse(await inspect(written, ['--raw', source], signal)) as {
    readonly layers?: readonly { readonly size: number }[];
  };
  const bytes = layers.reduce((sum, { size }) => sum + size, 0);
  if (!written.startsWith('docker-archive:') && bytes > limits.imageBytes) throw tooLarge(written);
}

/** Ends as soon as more has been written than a cluster takes. */
async function copy(
  written: string,
  layout: string,
  words: readonly string[],
  stop: AbortController,
): Promise<void> {
  const timer = setInterval(() => {
    if (bytesIn(layout) > limits.imageBytes) stop.abort();
  }, LOOK_MS);
  const { ok, stderr } = await runSkopeo(words, stop.signal).finally(() => clearInterval(timer));
  if (stop.signal.aborted || bytesIn(layout) > limits.imageBytes) throw tooLarge(written);
  if (!ok) throw unreadable(written, stderr);
}

function tooLarge(written: string): BatonError {
  return new BatonError(
    'too-large',
    `${written}: over ${limits.imageBytes / MIB} MiB, with compressed layers`,
    {
      fields: { path: 'image' },
      hint: 'push it to a registry and deploy it from there; registry images have no size limit',
    },
  );
}

function unreadable(written: string, output: string): BatonError {
  const error = skopeoError(output, written, '');
  if (error.code === 'unsupported') return error;
  const fields = { path: 'image' };
  if (error.code === 'not-found')
    return new BatonError('invalid-argument', `${written}: there is no such image`, {
      fields,
      hint: 'check the path and the tag',
    });
  return new BatonError('invalid-argument', `${written}: cannot read the image`, {
    fields,
    hint: 'write oci:DIRECTORY[:TAG], oci-archive:FILE[:TAG] or docker-archive:FILE[:NAME:TAG]',
    cause: error.cause,
  });
}

function bytesIn(layout: string): number {
  try {
    const files = readdirSync(layout, { recursive: true, encoding: 'utf8' });
    return files.reduce(
      (sum, name) => sum + (statSync(join(layout, name), { throwIfNoEntry: false })?.size ?? 0),
      0,
    );
  } catch {
    // It is not there yet.
    return 0;
  }
}

/** The same image gives the same bytes. @returns their SHA-256 */
async function pack(layout: string, file: string): Promise<string> {
  const hash = createHash('sha256');
  const hashing = new Transform({
    transform(part: Buffer, _encoding, done) {
      hash.update(part);
      done(undefined, part);
    },
  });
  const names = [
    'oci-layout',
    'index.json',
    ...readdirSync(join(layout, 'blobs/sha256'))
      .toSorted()
      .map((name) => `blobs/sha256/${name}`),
  ];
  await pipeline(
    create({ cwd: layout, portable: true, mtime: new Date(0) }, names),
    hashing,
    createWriteStream(file),
  );
  return hash.digest('hex');
}
