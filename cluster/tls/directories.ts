/** An authority and what it issues, each in a directory with the files of src/tls/files.ts. The library is loaded when it is needed. */
import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { filesIn, readKeyPair, readPem } from '../../src/tls/files.ts';
import type { Holder, Issued } from '../../src/tls/authority.ts';

/** @throws BatonError `invalid-argument` that names the file */
export const readAuthority = (directory: string): Issued => readKeyPair(filesIn(directory), 'authority').pem;

/** Makes one if the directory has none. */
export async function authorityIn(directory: string, name: string): Promise<Issued> {
  const { cert, key } = filesIn(directory);
  if (existsSync(cert)) return readAuthority(directory);
  const { newAuthority } = await import('../../src/tls/authority.ts');
  const authority = await newAuthority(name);
  replaceFile(key, authority.key, 0o600);
  replaceFile(cert, authority.cert, 0o644);
  return authority;
}

/** @param keyMode more than the owner may read the key where a directory above keeps others out */
export async function issueInto(
  directory: string,
  authority: Issued,
  holder: Holder,
  keyMode = 0o600,
): Promise<void> {
  const { issue } = await import('../../src/tls/authority.ts');
  const { cert, key } = await issue(authority, holder);
  const files = filesIn(directory);
  // While an authority is being changed, the file has the other one too.
  const isTrusted = existsSync(files.ca) && readPem(files.ca, 'tls.ca').includes(authority.cert);
  if (!isTrusted) replaceFile(files.ca, authority.cert, 0o644);
  replaceFile(files.key, key, keyMode);
  replaceFile(files.cert, cert, 0o644);
}

/** A process that reads it meanwhile gets the old or the new text. */
function replaceFile(path: string, text: string, mode: number): void {
  mkdirSync(dirname(path), { recursive: true });
  rmSync(`${path}.tmp`, { force: true });
  writeFileSync(`${path}.tmp`, text, { mode });
  renameSync(`${path}.tmp`, path);
}
