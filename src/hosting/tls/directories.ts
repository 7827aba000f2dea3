/**
 * An authority and what it issues, each in a directory with the files of src/tls/files.ts. The library is
 * loaded when it is needed.
 */
import { existsSync } from 'node:fs';
import { writeAtomically } from '../../os/atomic-file.ts';
import { filesIn, readKeyPair, readPem } from '../../tls/files.ts';
import type { Holder, Issued } from '../../tls/authority.ts';

/** @throws BatonError `invalid-argument` that names the file */
export const readAuthority = (directory: string): Issued => readKeyPair(filesIn(directory), 'authority').pem;

/** Makes one if the directory has none. */
export async function authorityIn(directory: string, name: string): Promise<Issued> {
  const { cert, key } = filesIn(directory);
  if (existsSync(cert)) return readAuthority(directory);
  const { newAuthority } = await import('../../tls/authority.ts');
  const authority = await newAuthority(name);
  writeAtomically(key, authority.key, { mode: 0o600 });
  writeAtomically(cert, authority.cert, { mode: 0o644 });
  return authority;
}

/** @param keyMode more than the owner may read the key where a directory above keeps others out */
export async function issueInto(
  directory: string,
  authority: Issued,
  holder: Holder,
  keyMode = 0o600,
): Promise<void> {
  const { issue } = await import('../../tls/authority.ts');
  const { cert, key } = await issue(authority, holder);
  const files = filesIn(directory);
  // While an authority is being changed, the file has the other one too.
  const isTrusted = existsSync(files.ca) && readPem(files.ca, 'tls.ca').includes(authority.cert);
  if (!isTrusted) writeAtomically(files.ca, authority.cert, { mode: 0o644 });
  writeAtomically(files.key, key, { mode: keyMode });
  writeAtomically(files.cert, cert, { mode: 0o644 });
}
