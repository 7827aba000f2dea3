/** Recognizes files that may hold secrets, by name and by their first bytes. */
import type { Stats } from 'node:fs';
import { basename, extname } from 'node:path';
import { headOf } from './source.ts';

const HEAD_BYTES = 8_192;
const NAMES = [
  /^\.env|\.env$|^env\.(?:local|dev|prod)|^\.dev\.vars/,
  /^\.(?:npmrc|yarnrc.*|pypirc|netrc|pgpass|htpasswd|git-credentials|ssh|aws|gnupg|kube|docker|terraform)$/,
  /\.(?:key|p8|p12|pfx|jks|keystore|kdbx|ppk|gpg|tfvars|tfstate|tfstate\.backup)$/,
  /^id_(?:rsa|dsa|ecdsa|ed25519)|^kubeconfig/,
  /^\.?(?:secrets?|credentials?)$/,
  /(?:^|[._-])(?:secrets?|credentials?|service[_-]?account(?:key)?|api[_-]?keys?)(?:[._-].*)?\.(?:json|ya?ml|toml|ini|txt|csv)$/,
  /^(?:token|password)s?\.txt$|^token\.json$/,
  // It has the values of variables.
  /^baton\.ya?ml$/,
];
const CONTENT = /-----BEGIN [A-Z ]*PRIVATE KEY[A-Z ]*-----(?:\\n|\r?\n)|^baton backup \d/;
const PUBLIC_PEM = /-----BEGIN (?:CERTIFICATE|(?:RSA )?PUBLIC KEY)-----/;
const VARIABLE = /^(?:export )?[A-Z_][A-Z\d_]*=/;

export function mayHoldSecrets(path: string, stat: Stats): boolean {
  const name = basename(path).toLowerCase();
  if (NAMES.some((pattern) => pattern.test(name))) return true;
  if (!stat.isFile()) return false;
  const head = headOf(path, HEAD_BYTES);
  if (CONTENT.test(head) || (extname(name) === '.pem' && !PUBLIC_PEM.test(head))) return true;
  // A file for --env-file may have any name.
  const lines = head.split('\n').filter((line) => !/^\s*(?:#|$)/.test(line));
  return (
    !/\.(?:py|[cm]?js|sh|properties)$/.test(name) &&
    lines.length > 0 &&
    lines.every((line) => VARIABLE.test(line))
  );
}
