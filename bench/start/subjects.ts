/** What is started: a JavaScript function and an image with BusyBox' static server, and the same two by hand. */
import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageImage } from '../../src/packaging/images/package-image.ts';
import { platformOf } from '../../src/packaging/images/platform.ts';
import { packageFunction } from '../../src/packaging/package-function.ts';
import { packagedCode, type Packaged } from '../../src/packaging/packaged.ts';
import { pathOf } from '../lib/programs.ts';

export interface Subject {
  readonly packaged: Packaged;
  /** argv that serves the same without baton. */
  readonly byHand: (port: number) => readonly string[];
}

const HANDLER = `export default { fetch: () => new Response('hello') };`;
const SERVER = `import { createServer } from 'node:http';
createServer((request, response) => response.end('hello')).listen(Number(process.argv[2]), '127.0.0.1');`;

export async function javascriptIn(directory: string): Promise<Subject> {
  const [handler, server] = [join(directory, 'handler.mjs'), join(directory, 'server.mjs')];
  writeFileSync(handler, HANDLER);
  writeFileSync(server, SERVER);
  return {
    packaged: packagedCode(await packageFunction(handler), handler),
    byHand: (port) => [process.execPath, server, String(port)],
  };
}

export async function imageIn(directory: string): Promise<Subject> {
  const busybox = pathOf('busybox');
  const pages = join(directory, 'root', 'srv');
  mkdirSync(pages, { recursive: true });
  writeFileSync(join(pages, 'index.html'), 'hello');
  const libraries = spawnSync('ldd', [busybox], { encoding: 'utf8' }).stdout.match(/\/\S+/g) ?? [];
  for (const file of [busybox, ...libraries])
    cpSync(file, join(directory, 'root', file), { dereference: true });
  const umoci = (...words: readonly string[]): unknown => execFileSync('umoci', words, { cwd: directory });
  umoci('init', '--layout', 'image');
  umoci('new', '--image', 'image');
  execFileSync('tar', ['-cf', 'layer.tar', '-C', 'root', '.'], { cwd: directory });
  umoci('raw', 'add-layer', '--image', 'image', 'layer.tar');
  const serve = (address: string, home: string): string[] => [
    busybox,
    'httpd',
    '-f',
    '-p',
    address,
    '-h',
    home,
  ];
  return {
    packaged: await packageImage(`oci:${directory}/image`, serve('$PORT', '/srv'), platformOf(undefined)),
    byHand: (port) => serve(`127.0.0.1:${port}`, pages),
  };
}
