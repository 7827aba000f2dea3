/**
 * Recognizes files that may contain secrets, by their names and their first bytes. Packaging usually leaves
 * such files out, unless the user includes them. `mayHoldSecrets` is for files that nobody asked to deploy,
 * such as those beside a module or in a static site. `isSecretOfProgram` is for the directory of a function
 * that a command starts. The user deploys that as a whole, so it lets more files pass.
 */
import type { Stats } from 'node:fs';
import { basename, extname } from 'node:path';
import { factOf } from '../../common/file-facts.ts';
import { entriesOf } from '../../../sources/paths.ts';
import { headTextOf } from '../../../sources/source.ts';
import { TEMPLATE, VARIABLE_FILE } from '../../common/env-names.ts';

const HEAD_BYTES = 8_192;
const NAMES = [
  /^\.env|\.env$|^env\.(?:local|dev|prod)|^\.dev\.vars/,
  /^\.(?:npmrc|yarnrc.*|pypirc|netrc|pgpass|my\.cnf|s3cfg|vault-token|htpasswd|git-credentials|ssh|aws|gnupg|kube|docker|terraform)$/,
  /\.(?:key|p8|p12|pfx|jks|keystore|kdbx|ppk|gpg|tfvars|tfstate|tfstate\.backup)$/,
  /^id_(?:rsa|dsa|ecdsa|ed25519)|^kubeconfig/,
  /^\.?(?:secrets?|credentials?)$/,
  /(?:^|[._-])(?:secrets?|credentials?|service[_-]?account(?:key)?|api[_-]?keys?)(?:[._-].*)?\.(?:json|ya?ml|toml|ini|txt|csv)$/,
  /^(?:token|password)s?\.txt$|^token\.json$|\.token$|^s?ftp-config\.json$/,
  // baton's project file has the values of variables.
  /^baton\.ya?ml$/,
];
const CONTENT = /-----BEGIN [A-Z ]*PRIVATE KEY[A-Z ]*-----(?:\\n|\r?\n)|^baton backup \d/;
/** Matches one of baton's tokens: for the API, for a host, or for joining a cluster. */
export const CLUSTER_TOKEN: RegExp = /baton_(?:join_|host_)?[\da-f]{64}/;
/** Matches a key with which a client may call a function. */
const CALLER_KEY = /baton_key_[\da-f]{64}/;
const PUBLIC_PEM = /-----BEGIN (?:CERTIFICATE|(?:RSA )?PUBLIC KEY)-----/;
const VARIABLE = /^(?:export )?[A-Z_][A-Z\d_]*=/;

/** Matches the files that make a directory a module or a package. */
const CODE_MARK = /^(?:__init__\.py|index\.[cm]?[jt]sx?|package\.json|pyproject\.toml)$/;
const CODE = /\.(?:pyc?|so|[cm]?[jt]sx?)$|^package\.json$/;

/** Matches the files that a program needs to run and to render its pages, whatever their names are. */
const CODE_OR_PAGE =
  /\.(?:py[ci]?|so|node|wasm|[cm]?[jt]sx?|map|go|rb|php|vue|svelte|astro|html?|ejs|pug|jade|hbs|handlebars|mustache|liquid|twig|erb|njk|j2|jinja2?|tmpl|gohtml|mdx?|css)$/i;
const SCRIPT_OF_SECRETS = /(?:env|secret|credential|key|token).*\.sh$/i;
/**
 * Matches the settings of package managers, which are secret only with a credential that is no reference to a
 * variable.
 */
const MANAGER_FILE = /^\.(?:npmrc|yarnrc.*)$/;
const CREDENTIAL = /(?:auth|token|ident|password)"?\s*[=: ]\s*["']?[^\s"'$]|:\/\/[^\s/$]+@/i;
const MAX_VARIABLES_BYTES = 1_048_576;

export function isCodeOrPage(path: string): boolean {
  return CODE_OR_PAGE.test(path);
}

/** Whether a file is a template, such as .env.example. */
export function isTemplate(path: string): boolean {
  return TEMPLATE.test(basename(path));
}

/**
 * Whether a file in a program's directory is a secret. That directory is packaged as a whole, so templates
 * and harmless settings stay in it.
 * @param place where the program has the file, which differs from `file` behind a link
 */
export function isSecretOfProgram(file: string, stat: Stats, place: string): boolean {
  if (isTemplate(place)) return false;
  if (MANAGER_FILE.test(basename(place))) return CREDENTIAL.test(headTextOf(file, HEAD_BYTES));
  const isNamedScript = SCRIPT_OF_SECRETS.test(basename(place)) && isVariableFile(file, stat, place);
  return hasSecretName(place) || mayHoldSecrets(file, stat, []) || isNamedScript;
}

/** Whether a file has the name of a file of variables, or only lines such as `NAME=value`. */
export function isVariableFile(file: string, stat: Stats, place: string): boolean {
  if (isCodeOrPage(place)) return false;
  if ([place, file].some((path) => VARIABLE_FILE.test(basename(path)))) return true;
  const read = (): boolean => {
    // Before the test, quoted values are removed, because they may have several lines. Spaces around = and
    // some names in lower case are tolerated.
    const text = headTextOf(file, HEAD_BYTES).replaceAll(/[ \t]*=[ \t]*(?:"[^"]*"?|'[^']*'?)?/g, '=');
    return /^(?:export )?[A-Z][A-Z\d_]+=/m.test(text) && hasOnlyVariables(text.replaceAll(/^\w+=/gm, 'A='));
  };
  return (
    stat.size <= MAX_VARIABLES_BYTES && !file.endsWith('.properties') && factOf('variables', file, read, stat)
  );
}

export function hasSecretName(path: string): boolean {
  const name = basename(path).toLowerCase();
  return NAMES.some((pattern) => pattern.test(name));
}

function isCodeDirectory(path: string): boolean {
  return !basename(path).startsWith('.') && entriesOf(path).some(({ name }) => CODE_MARK.test(name));
}

/**
 * Whether a file or directory may contain secrets. A directory with a name such as `credentials` may be a
 * package of the application. Its code is then no secret, but its other files are.
 * @param parents the directories above the path whose names count
 */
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
  // The content decides too, because a file for --env-file may have any name.
  return !/\.(?:py|[cm]?js|sh|properties)$/.test(name) && hasOnlyVariables(head);
}

function hasOnlyVariables(text: string): boolean {
  const lines = text.split('\n').filter((line) => !/^\s*(?:#|$)/.test(line));
  return lines.length > 0 && lines.every((line) => VARIABLE.test(line));
}
