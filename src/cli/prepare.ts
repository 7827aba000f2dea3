/** Packages the code of a described function, or finds its image, and completes its document. */
import { parseFunctionDocument } from '../api/resources/spec.ts';
import type { Described } from './functions-file.ts';
import { platformOf, type Platform } from '../packaging/images/platform.ts';
import { originOf } from './origin.ts';
import type { PackageOptions } from '../packaging/package-function.ts';
import { packagedCode, type Packaged } from '../packaging/packaged.ts';
import { variableFiles, variableValues } from '../packaging/variable-files.ts';
import { wsgiDefaults, type WsgiDefaults } from '../packaging/wsgi.ts';

export interface Prepared extends Described {
  /** Undefined: the document names an artifact that is already uploaded. */
  readonly packaged: Packaged | undefined;
  /** The keys of the document that the user did not write. */
  readonly defaults: WsgiDefaults;
}

/** @throws BatonError `invalid-argument` that names the key, or what does not compile */
export async function prepare(
  described: Described,
  platform: Platform = platformOf(undefined),
  options: PackageOptions = {},
): Promise<Prepared> {
  const { document } = described;
  const packaged = await packagedOf(described, platform, options);
  const defaults = packaged === undefined ? {} : wsgiDefaults(document, packaged, described.path);
  const prepared = {
    ...described,
    document: { ...document, ...defaults, ...packaged?.keys },
    packaged,
    defaults,
  };
  parseFunctionDocument(prepared.document, prepared.where);
  return prepared;
}

async function packagedOf(
  { document, path, base, settingFiles = [] }: Described,
  platform: Platform,
  options: PackageOptions,
): Promise<Packaged | undefined> {
  const command = (document['command'] ?? []) as readonly string[];
  const { image } = document;
  if (typeof image === 'string') {
    const { packageImage } = await import('../packaging/images/package-image.ts');
    return packageImage(image, command, platform, base);
  }
  if (path === undefined) return undefined;
  const { packageFunction } = await import('../packaging/package-function.ts');
  const named = variableFiles(document['env']);
  const variables = variableValues(document['env']);
  return packagedCode(
    await packageFunction(path, command, named, { ...options, settingFiles, variables }),
    originOf(path),
  );
}
