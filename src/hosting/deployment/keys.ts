/**
 * The key file for secrets in a deployment's folder, and its copies for the replicas
 * (docs/operate/backup.md#the-key-for-secrets).
 */
import { existsSync, readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { addKey, DEFAULT_KEY_FILE, keyFileText, readKeyFile, writeKeyFile } from '../../config/key-file.ts';
import { BatonError } from '../../lib/errors.ts';
import { writeAtomically } from '../../os/atomic-file.ts';
import { secretManifest } from './kubernetes/secrets.ts';

/** For Kubernetes, beside `secrets.yaml`. */
export const KEY_MANIFEST = 'secrets-key.yaml';

/**
 * Creates the key file if there is none, and writes its copies. The layout is recognized by its files, so the
 * folder may be from a release without secrets.
 * @param isRotation a new key is added to an existing file too
 * @returns what was written
 */
export function writeKeys(folder: string, isRotation: boolean): string[] {
  const has = (...names: readonly string[]): boolean => existsSync(join(folder, ...names));
  const hosts = has() ? readdirSync(folder).filter((name) => has(name, 'control-plane.yaml')) : [];
  const [isCompose, isKubernetes] = [has('r1.json'), has('secrets.yaml')];
  if (hosts.length === 0 && !isCompose && !isKubernetes)
    throw new BatonError('not-found', `${folder} is not the directory of a deployment`, {
      fields: { path: '--out' },
      hint: 'set --out to the directory that baton generate created, such as .baton/hosts',
    });
  const file = join(folder, DEFAULT_KEY_FILE);
  // Containers read it as a user of their own: the folder keeps others out.
  if (isRotation || readKeyFile(file).length === 0) addKey(file, isCompose ? 0o644 : 0o600);
  const keys = readKeyFile(file);
  const copies = hosts.map((host) => join(host, DEFAULT_KEY_FILE));
  for (const copy of copies) writeKeyFile(join(folder, copy), keys);
  if (!isKubernetes) return [DEFAULT_KEY_FILE, ...copies];
  const manifest = secretManifest('secrets-key', 'Opaque', { [basename(file)]: keyFileText(keys) });
  writeAtomically(join(folder, KEY_MANIFEST), manifest, { mode: 0o600 });
  return [DEFAULT_KEY_FILE, KEY_MANIFEST];
}
