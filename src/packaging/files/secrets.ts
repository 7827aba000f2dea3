/** Recognizes files that may hold secrets, by name and by their first bytes. */
import type { Stats } from 'node:fs';
import { basename, extname } from 'node:path';
import { factOf } from './file-facts.ts';
import { entriesOf } from './own-files.ts';
import { headTextOf } from './source.ts';

const HEAD_BYTES = 8_192;
const NAMES = [
  /^\.env|\.env$|^env\.(?:local|dev|prod)|^\.dev\.vars/,
  /^\.(?:npmrc|yarnrc.*|pypirc|netrc|pgpass|htpasswd|git-credentials|ssh|aws|gnupg|kube|docker|terraform)$/,
  /\.(?:key|p8|p12|pfx|jks|keystore|kdbx|ppk|gpg|tfvars|tfstate|tfstate\.backup)$/,
  /^id_(?:rsa|dsa|ecdsa|ed25519)|^kubeconfig/,
  /^\.?(?:secrets?|credentials?)$/,
  /(?:^|[._-])(?:secrets?|credentials?|service[_-]?account(?:key)?|api[_-]?keys?)(?:[._-].*)?\.(?:json|ya?ml|toml|ini|txt|csv)$/,
  /^(?:token|password)s?\.txt$|^token\.json$|\.token$|^s?ftp-config\.json$/,
  // It has the values of variables.
  /^baton\.ya?ml$/,
];
const CONTENT = /-----BEGIN [A-Z ]*PRIVATE KEY[A-Z ]*-----(?:\\n|\r?\n)|^baton backup \d/;
/** A token of the API, of a host or for joining. */
export const CLUSTER_TOKEN: RegExp = /baton_(?:join_|host_)?[\da-f]{64}/;
const CALLER_KEY = /baton_key_[\da-f]{64}/;
const PUBLIC_PEM = /-----BEGIN (?:CERTIFICATE|(?:RSA )?PUBLIC KEY)-----/;
const VARIABLE = /^(?:export )?[A-Z_][A-Z\d_]*=/;

/** A directory with one of these is a module or a package. */
const CODE_MARK = /^(?:__init__\.py|index\.[cm]?[jt]sx?|package\.json|pyproject\.toml)$/;
const CODE = /\.(?:pyc?|so|[cm]?[jt]sx?)$|^package\.json$/;

export function hasSecretName(path: string): boolean {
  const name = basename(path).toLowerCase();
  return NAMES.some((pattern) => pattern.test(name));
}

function isCodeDirectory(path: string): boolean {
  return !basename(path).startsWith('.') && entriesOf(path).some(({ name }) => CODE_MARK.test(name));
}

/** @param parents the directories above it that count. Of a package with a name such as `credentials`, only the code is no secret. */
export function mayHoldSecrets(path: string, stat: Stats, parents: readonly string[]): boolean {
  const name = basename(path).toLowerCase();
  const isCode = stat.isDirectory() || CODE.test(name);
  if (parents.some((parent) => hasSecretName(parent) && !(isCode && isCodeDirectory(parent)))) return true;
  if (hasSecretName(path)) return !isCodeDirectory(path);
  return stat.isFile() && factOf('secret', path, () => hasSecretContent(path, name, isCode), stat);
}

function hasSecretContent(path: string, name: string, isCode: boolean): boolean {
  const head = headTextOf(path, HEAD_BYTES);
  if (CONTENT.test(head) || (extname(name) === '.pem' && !PUBLIC_PEM.test(head))) return true;
  if (!isCode && (CLUSTER_TOKEN.test(head) || CALLER_KEY.test(head))) return true;
  // A file for --env-file may have any name.
  const lines = head.split('\n').filter((line) => !/^\s*(?:#|$)/.test(line));
  return (
    !/\.(?:py|[cm]?js|sh|properties)$/.test(name) &&
    lines.length > 0 &&
    lines.every((line) => VARIABLE.test(line))
  );
}
