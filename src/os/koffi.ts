/**
 * Calls C functions through koffi's prebuilt addon (https://koffi.dev/). npm installs only the package of
 * this platform. The addon is one file that needs none of koffi's JavaScript, so a sandbox can load a copy of
 * it with `process.dlopen`.
 */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { BatonError } from '../lib/errors.ts';

/** The part of the addon that baton uses. */
export interface Koffi {
  /** @param path null: the symbols of this process, which include the C library and libuv */
  load(path: null): { func(prototype: string): unknown };
  address(memory: ArrayBufferView): bigint;
  /** Of the last synchronous call in this thread. */
  errno(): number;
  /** Calls back while a descriptor is readable, and keeps the process running until it is closed. */
  readonly node: { poll(fd: number, onReadable: () => void): { close(): void } };
}

const ownRequire = createRequire(import.meta.url);
let koffi: Koffi | undefined;

/** The path of the addon. @throws BatonError `unsupported` if it is not installed */
export function koffiFile(): string {
  const name = `@koromix/koffi-${process.platform}-${process.arch}`;
  try {
    const library = readFileSync('/proc/self/maps', 'latin1').includes('/ld-musl-') ? 'musl' : 'linux';
    return ownRequire.resolve(`${name}/${library}_${process.arch}/koffi.node`);
  } catch {
    throw new BatonError('unsupported', `${name} is not installed`, {
      hint: 'install baton without --omit=optional, on Linux for x64 or arm64',
    });
  }
}

/** @throws as {@link koffiFile} */
export function loadKoffi(): Koffi {
  return (koffi ??= ownRequire(koffiFile()) as Koffi);
}
