/** The thread of image-mask.ts. It writes a stub for each regular file, and follows no symbolic link. Names need not be UTF-8. */
import { closeSync, lstatSync, mkdirSync, openSync, readdirSync } from 'node:fs';
import { workerData } from 'node:worker_threads';
import { markStub } from '../artifacts/mask-files.ts';

const SLASH = Buffer.from('/');

function writeStubs(directory: Buffer, mask: Buffer): void {
  mkdirSync(mask, 0o700);
  for (const name of readdirSync(directory, 'buffer')) {
    const path = Buffer.concat([directory, SLASH, name]);
    const stub = Buffer.concat([mask, SLASH, name]);
    const stat = lstatSync(path);
    if (stat.isDirectory()) writeStubs(path, stub);
    if (!stat.isFile()) continue;
    const fd = openSync(stub, 'wx', 0o600);
    try {
      markStub(fd, stat.size);
    } finally {
      closeSync(fd);
    }
  }
}

const paths = workerData as { readonly root: string; readonly mask: string };
writeStubs(Buffer.from(paths.root), Buffer.from(paths.mask));
