/** The API's protobuf definition at run time. */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { BatonError } from '../../lib/errors.ts';
import { BatonService } from '../../wire/gen/baton/api/v1/api.ts';
import type { Method } from '../methods.ts';

export const SERVICE = 'baton.api.v1.Baton';
const FILE = 'proto/baton/api/v1/api.proto';

/** The distance to `proto/` differs between the sources and the build output. */
export function protoFile(): string {
  let directory = dirname(fileURLToPath(import.meta.url));
  while (!existsSync(join(directory, FILE))) {
    const parent = dirname(directory);
    if (parent === directory) throw new BatonError('io', `${FILE} is missing from the installation`);
    directory = parent;
  }
  return join(directory, FILE);
}

/** A request whose fields all have their defaults. */
export function emptyRequest(method: Method): object {
  return BatonService[method].requestDeserialize(Buffer.alloc(0));
}
