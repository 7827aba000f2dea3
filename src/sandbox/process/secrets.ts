/** Gives a sandbox its secrets: as variables, and as files in a directory that is in memory. */
import { chmodSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { StartRequest } from '../../ports/sandbox-driver.ts';

/**
 * Adds the secrets to the function's variables. A secret replaces a variable of its name.
 * @param directory of the files, as the sandbox sees it
 */
export function withSecretVariables(request: StartRequest, directory: string): StartRequest {
  const { spec, secrets = [] } = request;
  const variables = secrets.map(({ key, asFile, value }) => ({
    name: key,
    value: asFile ? join(directory, key) : Buffer.from(value).toString(),
  }));
  return { ...request, spec: { ...spec, env: [...spec.env, ...variables] } };
}

/**
 * The modes allow every user, because an image may run as any. A parent directory must keep out the users of the host.
 * @returns false: the sandbox has no secret files, and no directory was created
 */
export function writeSecretFiles({ secrets = [] }: StartRequest, directory: string): boolean {
  const files = secrets.filter(({ asFile }) => asFile);
  if (files.length === 0) return false;
  mkdirSync(directory);
  chmodSync(directory, 0o755);
  for (const { key, value } of files) {
    writeFileSync(join(directory, key), value, { flag: 'wx' });
    chmodSync(join(directory, key), 0o444);
  }
  return true;
}
