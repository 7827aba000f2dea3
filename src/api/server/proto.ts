/**
 * Finds and reads the API's protobuf definition at run time, for gRPC reflection and for the OpenAPI
 * document. The dashboard's files are found from the same directory of the installation.
 */
import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { BinaryReader } from '@bufbuild/protobuf/wire';
import { BatonError } from '../../lib/errors.ts';
import { BatonService } from '../../wire/gen/baton/api/v1/api.ts';
import type { Method } from '../methods/types.ts';

export const SERVICE = 'baton.api.v1.Baton';
const FILE = 'proto/baton/api/v1/api.proto';

/**
 * Returns the directory that contains `proto/`. It is searched for, because its distance differs between the
 * sources and the build output.
 */
export function installationRoot(): string {
  let directory = dirname(fileURLToPath(import.meta.url));
  while (!existsSync(join(directory, FILE))) {
    const parent = dirname(directory);
    if (parent === directory) throw new BatonError('io', `${FILE} is missing from the installation`);
    directory = parent;
  }
  return directory;
}

export const protoFile = (): string => join(installationRoot(), FILE);

/**
 * Returns the compiler's descriptors of the API and the health service, for reflection. `npm run proto`
 * writes them to a file. protobufjs could derive descriptors from the source, but it misnames the entries of
 * maps, which strict clients such as grpcurl reject.
 */
export function fileDescriptors(): Buffer[] {
  // A FileDescriptorSet has one repeated field.
  const reader = new BinaryReader(readFileSync(join(dirname(protoFile()), 'reflection.binpb')));
  const files: Buffer[] = [];
  while (reader.pos < reader.len) {
    reader.tag();
    files.push(Buffer.from(reader.bytes()));
  }
  return files;
}

/** Returns a request whose fields all have their defaults. */
export function emptyRequest(method: Method): object {
  return BatonService[method].requestDeserialize(Buffer.alloc(0));
}
