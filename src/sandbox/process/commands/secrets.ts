/** Gives a sandbox its secrets: as variables, and as files in a directory that is in memory. */
import { chmodSync, chownSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { StartRequest } from '../../../ports/sandbox-driver.ts';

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

/** The user that a sandbox starts as, by the host's numbers. */
export interface SecretsOwner {
  readonly uid: number;
  readonly gid: number;
  /** It starts as root, so it or its children may continue as a user that is not known yet. */
  readonly mayChange: boolean;
}

/** A variable of libpq, or a parameter of a connection string, that names a secret file. */
const LIBPQ_FILE = /(?:^PG(?:PASSFILE|SSLKEY)|\b(?:passfile|sslkey)) *= *'?\/run\/secrets\/(\w+)/g;

/**
 * libpq ignores its password file and its key if other users can read them
 * (https://www.postgresql.org/docs/current/libpq-pgpass.html). An ACL does not help: the mode shows its mask
 * as the rights of the group (acl(5)).
 * @param variables with those of the secrets
 */
function filesOfLibpq(variables: StartRequest['spec']['env']): ReadonlySet<string | undefined> {
  const named = variables.flatMap(({ name, value }) => [...`${name}=${value}`.matchAll(LIBPQ_FILE)]);
  return new Set(['PGPASSFILE', 'PGSSLKEY', ...named.map(([, key]) => key)]);
}

/**
 * A file belongs to the sandbox's user, and has the mode 0400. If that user may change, it stays the worker's
 * and all users can read it: ssh checks the mode only of a user's own files. A parent directory must keep out
 * the users of the host.
 * @param owner undefined: the worker's user
 * @returns false: the sandbox has no secret files, and no directory was created
 */
export function writeSecretFiles(
  { spec, secrets = [] }: StartRequest,
  directory: string,
  owner?: SecretsOwner,
): boolean {
  const files = secrets.filter(({ asFile }) => asFile);
  if (files.length === 0) return false;
  mkdirSync(directory);
  chmodSync(directory, 0o755);
  const mustBePrivate = filesOfLibpq(spec.env);
  for (const { key, value } of files) {
    const file = join(directory, key);
    const isShared = owner?.mayChange === true && !mustBePrivate.has(key);
    writeFileSync(file, value, { flag: 'wx' });
    chmodSync(file, isShared ? 0o444 : 0o400);
    if (owner !== undefined && !isShared) chownSync(file, owner.uid, owner.gid);
  }
  return true;
}
