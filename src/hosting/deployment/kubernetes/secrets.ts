/** `secrets.yaml`: a Secret for each stateful set, with a file for each pod that the set can have. */
import { readFileSync } from 'node:fs';
import { parseAllDocuments, stringify } from 'yaml';
import * as z from 'zod';
import { check } from '../../../config/parse.ts';
import { BatonError } from '../../../lib/errors.ts';
import type { SiteFiles } from '../files.ts';

export const SECRETS = 'secrets.yaml';

/** The users, which are the same for all NATS servers. */
const ACCOUNTS = 'accounts.conf';
const INCLUDE = `include ${ACCOUNTS}\n`;
const ACCOUNTS_BLOCK = /^(?:accounts \{[^]*?^\}|include accounts\.conf$)\n?/m;
/** `kubectl apply` copies an object into an annotation, and the annotations of an object may have 256 KiB. */
const MAX_BYTES = 250_000;

type Texts = Readonly<Record<string, string>>;

const mapTexts = (texts: Texts, map: (name: string, text: string) => [string, string]): Texts =>
  Object.fromEntries(Object.entries(texts).map(([name, text]) => map(name, text)));

/** A NATS configuration without its accounts. */
export const serverPartOf = (conf: string): string => conf.replace(ACCOUNTS_BLOCK, '');

export const accountsOf = (conf: string): string => ACCOUNTS_BLOCK.exec(conf)?.[0] ?? '';

const manifestSchema = z.looseObject({ metadata: z.looseObject({ name: z.string() }) });

export interface Manifest {
  readonly metadata: { readonly name: string };
  readonly [key: string]: unknown;
}

const manifestText = (manifest: Manifest): string => stringify(manifest, { lineWidth: 0 });

export function secretManifest(name: string, type: string, stringData: Texts): string {
  const metadata = { name, namespace: 'baton', labels: { 'app.kubernetes.io/name': 'baton' } };
  return manifestText({ apiVersion: 'v1', kind: 'Secret', metadata, type, stringData });
}

/**
 * @param existing of the file; only the contents of baton's Secrets change in them
 * @throws BatonError `too-large`
 */
export function secretsText(files: SiteFiles, existing?: readonly Manifest[]): string {
  const [anyConf = ''] = Object.values(files.nats);
  const configs = (texts: Texts): Texts =>
    mapTexts(texts, (id, text) => [`${id}.json`, `${JSON.stringify(JSON.parse(text))}\n`]);
  const secrets: Readonly<Record<string, Texts>> = {
    nats: {
      ...mapTexts(files.nats, (id, conf) => [`${id}.conf`, serverPartOf(conf) + INCLUDE]),
      [ACCOUNTS]: accountsOf(anyConf).replaceAll(/^ *(?:#.*\n)?/gm, ''),
    },
    'control-plane': mapTexts(files.controlPlane, (id, text) => [`${id}.json`, text]),
    'data-plane': configs(files.dataPlane),
    worker: configs(files.worker),
    'api-token': { token: files.apiToken },
  };
  for (const [name, texts] of Object.entries(secrets))
    if (Buffer.byteLength(JSON.stringify(texts)) > MAX_BYTES)
      throw new BatonError('too-large', `the Secret ${name} would be too large for kubectl apply`, {
        fields: { path: name === 'data-plane' ? '--data-planes' : '--workers' },
        hint: 'give a lower --workers or --data-planes',
      });
  const updated = existing?.map((one) =>
    manifestText({ ...one, stringData: secrets[one.metadata.name] ?? one['stringData'] }),
  );
  return (
    updated ?? Object.entries(secrets).map(([name, texts]) => secretManifest(name, 'Opaque', texts))
  ).join('---\n');
}

const isJson = (text: string): boolean => {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
};
const configTexts = z.record(z.string(), z.string().refine(isJson, 'not JSON'));
const secretsSchema = z.object({
  nats: z.record(z.string(), z.string()),
  'control-plane': configTexts,
  'data-plane': configTexts,
  worker: configTexts,
  'api-token': z.object({ token: z.string() }),
});

/** @throws BatonError `invalid-argument` */
export function readManifests(path: string): Manifest[] {
  const documents = parseAllDocuments(readFileSync(path, 'utf8'));
  const [error] = documents.flatMap(({ errors }) => errors);
  if (error !== undefined)
    throw new BatonError('invalid-argument', `${path}, line ${error.linePos?.[0].line}: not valid YAML`, {
      fields: { path },
      hint: 'correct that line',
    });
  const values = documents.map((one): unknown => one.toJS()).filter((value) => value !== null);
  check(z.array(manifestSchema), values, path);
  // The checked copies would have their keys in another order.
  return values as Manifest[];
}

/**
 * Also those of release 0.4. The NATS configurations lack their accounts.
 * @throws BatonError `invalid-argument`
 */
export function filesOf(manifests: readonly Manifest[]): SiteFiles {
  const named = manifests.map((one) => [one.metadata.name, one['stringData']]);
  const secrets = check(secretsSchema, Object.fromEntries(named), SECRETS);
  const byId = (texts: Texts): Texts => mapTexts(texts, (name, text) => [name.replace(/\.\w+$/, ''), text]);
  const confs = Object.entries(secrets.nats).filter(([name]) => name !== ACCOUNTS);
  return {
    nats: byId(Object.fromEntries(confs.map(([name, conf]) => [name, serverPartOf(conf)]))),
    controlPlane: byId(secrets['control-plane']),
    dataPlane: byId(secrets['data-plane']),
    worker: byId(secrets.worker),
    apiToken: secrets['api-token'].token,
  };
}
