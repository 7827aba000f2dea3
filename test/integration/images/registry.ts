/** Debian's docker-registry on loopback, with a directory of its own, and images pushed to it. */
import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { writeImage, type ImageOptions } from '../../fixtures/container-image.ts';

const run = promisify(execFile);

/** Why images cannot be tested here; empty: they can. */
export function missingForImages(): string {
  const missing = ['docker-registry', 'skopeo', 'umoci', 'perl'].filter(
    (program) => spawnSync('sh', ['-c', 'command -v "$0"', program]).status !== 0,
  );
  if (process.getuid?.() !== 0) missing.push('root');
  return missing.length === 0 ? '' : `needs ${missing.join(', ')}`;
}

export interface Registry {
  /** host:port */
  readonly address: string;
  /** Builds an image and gives it this name, as app:1. @returns its digest */
  push(name: string, options?: ImageOptions, compression?: 'gzip' | 'zstd'): Promise<string>;
  close(): Promise<void>;
}

/** Of the user `me`: `secret`, by bcrypt. */
export const PASSWORDS = 'me:$2b$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW\n';

export async function startRegistry(options: { readonly isPrivate?: boolean } = {}): Promise<Registry> {
  const directory = mkdtempSync(join(tmpdir(), 'baton-registry-'));
  const file = join(directory, 'config.json');
  const passwords = join(directory, 'passwords');
  writeFileSync(passwords, PASSWORDS);
  writeFileSync(
    file,
    JSON.stringify({
      version: '0.1',
      storage: { filesystem: { rootdirectory: join(directory, 'data') } },
      http: { addr: '127.0.0.1:0' },
      ...(options.isPrivate === true ? { auth: { htpasswd: { realm: 'test', path: passwords } } } : {}),
    }),
  );
  const server = spawn('docker-registry', ['serve', file], { stdio: ['ignore', 'ignore', 'pipe'] });
  const address = await new Promise<string>((resolve, reject) => {
    server.once('error', reject);
    server.once('exit', () => reject(new Error('the registry ended')));
    createInterface({ input: server.stderr }).on('line', (line) => {
      const heard = /listening on ([\d.:]+)/.exec(line)?.[1];
      if (heard !== undefined) resolve(heard);
    });
  });
  return {
    address,
    async push(name, image, compression = 'gzip') {
      const layout = mkdtempSync(join(directory, 'image-'));
      await writeImage(layout, image);
      const login = options.isPrivate === true ? ['--dest-creds', 'me:secret'] : [];
      const digest = join(layout, 'digest');
      const words = ['copy', '--quiet', '--dest-tls-verify=false', ...login, '--digestfile', digest];
      await run('skopeo', [
        ...words,
        '--dest-compress-format',
        compression,
        `oci:${layout}:latest`,
        `docker://${address}/${name}`,
      ]);
      return readFileSync(digest, 'utf8').replace('sha256:', '');
    },
    async close() {
      const ended = once(server, 'exit');
      server.kill();
      await ended;
      rmSync(directory, { recursive: true, force: true });
    },
  };
}
