/** A container image as people name it: in a registry, or as a directory or archive beside them. */
import { resolve } from 'node:path';
import type { PackOptions } from '../artifact/parts.ts';
import { withStoredFacts } from '../builds/stored-facts.ts';
import type { Packaged } from '../packaged.ts';
import type { Platform } from './platform.ts';
import { localImage } from './local-image.ts';
import { registryImage } from './registry-image.ts';

/** As skopeo names what lies on the disk. */
const LOCAL = /^(?:oci|oci-archive|docker-archive):/;

/**
 * @param written NAME[:TAG][@DIGEST], or `oci:DIRECTORY`, `oci-archive:FILE` or `docker-archive:FILE`
 * @param command argv instead of the image's own
 * @param base the directory that DIRECTORY and FILE are relative to
 */
export function packageImage(
  written: string,
  command: readonly string[],
  platform: Platform,
  base = '.',
  options: PackOptions = {},
): Promise<Packaged> {
  if (LOCAL.test(written))
    return withStoredFacts(resolve(base), options.destination, () =>
      localImage(written, command, platform, base, options),
    );
  return registryImage(written.replace(/^docker:\/\//, ''), command, platform);
}
