/** Gets an image as an OCI layout: from its registry, or as an archive from a replica. Then unpacks it. */
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, statSync } from 'node:fs';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { Unpack } from 'tar';
import { BatonError } from '../../lib/errors.ts';
import type { Digest } from '../../lib/ids.ts';
import { shortened } from '../../lib/text.ts';
import { isLoopbackRegistry, parseImageName } from '../../images/image-name.ts';
import { limits } from '../../lib/limits.ts';
import { withRetries } from '../../images/retries.ts';
import { COPY_AS_GZIP, isRefusal, skopeoError, WORKER_LOGINS } from '../../images/skopeo.ts';
import type { ArtifactSource } from '../../ports/artifact-peers.ts';
import { JAIL_USERS } from '../jail/jail-users.ts';
import { ROOTFS } from '../layers.ts';
import { recordProgram } from './image-program.ts';
import { runAbove } from './overlay.ts';
import { runTool, type ToolOptions } from './tools.ts';

/** Relative names: an absolute path may have a colon, which separates the tag. */
export const LAYOUT = 'layout';
const TAGGED = `${LAYOUT}:image`;
/** An empty file beside the image's root: no directory in it belongs to the host's root. */
const OWNED = 'owned';

/**
 * @param stallMs skopeo itself waits for ever for a registry that has stopped sending
 * @throws BatonError as {@link skopeoError}; `timeout`
 */
export async function pullImage(
  name: string,
  options: ToolOptions,
  stallMs: number,
  logins: string = WORKER_LOGINS,
): Promise<void> {
  const { registry = '', repository = name } = parseImageName(name) ?? {};
  const plain = isLoopbackRegistry(registry) ? ['--src-tls-verify=false'] : [];
  const stalled = new AbortController();
  const deadline = setTimeout(() => stalled.abort(), stallMs);
  let bytes = 0;
  const look = setInterval(() => {
    const before = bytes;
    bytes = pulledBytes(options.cwd);
    if (bytes !== before) deadline.refresh();
  }, stallMs / 10);
  const signal = AbortSignal.any([options.signal, stalled.signal]);
  const copy = (login: readonly string[]): ReturnType<typeof runTool> => {
    const words = [...COPY_AS_GZIP, ...plain, ...login, `docker://${name}`, `oci:${TAGGED}`];
    return withRetries(() => runTool('skopeo', words, { ...options, signal }), signal);
  };
  const { ok, stderr } = await withLogins(copy, logins, repository, options).finally(() => {
    clearTimeout(deadline);
    clearInterval(look);
  });
  if (stalled.signal.aborted)
    throw new BatonError('timeout', `${name}: the registry has sent nothing for ${stallMs / 1_000} s`);
  if (!ok) throw skopeoError(stderr, name, repository, 'worker');
}

/**
 * The flag replaces the file that skopeo would read. So for a repository without a login in this file, it is
 * given only after a refusal: the file may have the login of a mirror, or be damaged.
 */
async function withLogins(
  copy: (login: readonly string[]) => ReturnType<typeof runTool>,
  file: string,
  repository: string,
  options: ToolOptions,
): ReturnType<typeof runTool> {
  if (!existsSync(file)) return copy([]);
  const known = await runTool('skopeo', ['login', '--get-login', '--authfile', file, repository], options);
  const usual = known.ok ? undefined : await copy([]);
  return usual === undefined || (!usual.ok && isRefusal(usual.stderr))
    ? copy(['--src-authfile', file])
    : usual;
}

/**
 * The archive is a tar of an OCI layout with one image, tagged `image`.
 * @throws BatonError `not-found` if no source has it; `damaged`
 */
export async function fetchImage(
  digest: Digest,
  source: ArtifactSource,
  from: readonly string[],
  { cwd }: ToolOptions,
): Promise<void> {
  let last: unknown;
  for (const base of from) {
    const layout = join(cwd, LAYOUT);
    await mkdir(layout);
    try {
      return await unpackLayout(source.fetch(base, digest, base === from.at(-1)), digest, layout);
    } catch (error) {
      last = error;
      await rm(layout, { recursive: true, force: true });
    }
  }
  throw new BatonError('not-found', `no replica could provide image ${digest.slice(0, 12)}`, {
    hint: 'start the missing replicas (see baton status), or deploy that code again',
    cause: last,
  });
}

async function unpackLayout(
  content: AsyncIterable<Uint8Array>,
  digest: Digest,
  layout: string,
): Promise<void> {
  const hash = createHash('sha256');
  let bytes = 0;
  async function* measured(): AsyncGenerator<Uint8Array> {
    for await (const part of content) {
      bytes += part.length;
      if (bytes > limits.imageBytes) throw new BatonError('too-large', 'the archive exceeds the size limit');
      hash.update(part);
      yield part;
    }
  }
  const filter = (_path: string, entry: object): boolean =>
    'type' in entry && (entry.type === 'File' || entry.type === 'Directory');
  await pipeline(Readable.from(measured()), new Unpack({ cwd: layout, strict: true, filter }));
  if (hash.digest('hex') !== digest)
    throw new BatonError('damaged', 'the archive does not match its checksum');
}

/** The highest number of a user that Linux has. */
const LAST_USER = 4_294_967_294;

/**
 * Users of the image become those of jails. Files of users above their range are nobody's in a jail.
 * @param below as for {@link runAbove}
 */
export async function applyLayers(options: ToolOptions, below: readonly string[] = []): Promise<void> {
  const { first } = JAIL_USERS;
  const map = `0:${first}:${LAST_USER - first}`;
  const words = ['raw', 'unpack', '--uid-map', map, '--gid-map', map, '--image', TAGGED, ROOTFS];
  const { ok, stderr } = await runAbove(below, 'umoci', words, options);
  if (!ok)
    throw new BatonError('damaged', 'the image cannot be unpacked', {
      cause: new Error(shortened(stderr.trim().split('\n').at(-1) ?? '', 1_000)),
    });
}

/** After the last layer. Removes the layout. */
export async function completeImage(options: ToolOptions): Promise<void> {
  const { cwd } = options;
  await ownImpliedDirectories(options);
  try {
    recordProgram(cwd, join(cwd, LAYOUT));
  } catch (cause) {
    if (cause instanceof BatonError) throw cause;
    throw new BatonError('damaged', 'the image has no valid configuration', { cause });
  }
  await rm(join(cwd, LAYOUT), { recursive: true });
}

/**
 * A layer need not list the parents of its files. umoci creates those as the host's root, so that root in a
 * jail could not write there.
 */
export async function ownImpliedDirectories(options: ToolOptions): Promise<void> {
  const { first } = JAIL_USERS;
  const each = (...command: readonly string[]): readonly string[] => ['-exec', ...command, '{}', '+'];
  const changes = [...each('chmod', '755'), ...each('chown', `${first}:${first}`)];
  const { ok, stderr } = await runTool('find', [ROOTFS, '-type', 'd', '-user', '0', ...changes], options);
  if (!ok)
    throw new BatonError('io', 'the image cannot be stored', { cause: new Error(stderr.split('\n')[0]) });
  await writeFile(join(options.cwd, OWNED), '');
}

/** False for an image that release 8021aab unpacked, until {@link ownImpliedDirectories} has run. */
export function ownsImpliedDirectories(directory: string): boolean {
  return existsSync(join(directory, OWNED));
}

/** What has arrived of it. */
export function pulledBytes(directory: string): number {
  // Parts that are still being written lie in the layout itself.
  const layout = join(directory, LAYOUT);
  let bytes = 0;
  for (const place of [layout, join(layout, 'blobs/sha256')]) {
    try {
      for (const name of readdirSync(place)) {
        const stat = statSync(join(place, name), { throwIfNoEntry: false });
        if (stat?.isFile() === true) bytes += stat.size;
      }
    } catch {
      // Nothing has arrived yet.
    }
  }
  return bytes;
}
