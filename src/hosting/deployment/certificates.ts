/**
 * The certificates in a deployment's folder. `certificates.json` lists them, so that they can be renewed,
 * also with further names.
 */
import { existsSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import { load } from '../../config/parse.ts';
import { BatonError } from '../../lib/errors.ts';
import { writeAtomically } from '../../os/atomic-file.ts';
import { filesIn } from '../../tls/files.ts';
import { authorityIn, issueInto, readAuthority } from '../tls/directories.ts';
import { secretManifest } from './kubernetes/secrets.ts';
import type { Certificate } from './site.ts';

const LIST = 'certificates.json';
/** For Kubernetes, beside `secrets.yaml`. */
const MANIFEST = 'certificates.yaml';

const listSchema = z.strictObject({
  layout: z.enum(['hosts', 'compose', 'kubernetes']),
  certificates: z.array(
    z.strictObject({
      directory: z.string().min(1),
      id: z.string().min(1),
      role: z.enum(['nats', 'replica', 'data-plane', 'worker', 'client']),
      hosts: z.array(z.string().min(1)).readonly(),
    }),
  ),
});

export type Layout = 'hosts' | 'compose' | 'kubernetes';

interface List {
  readonly layout: Layout;
  readonly certificates: readonly Certificate[];
}

const clientNamed = (id: string): Certificate => ({
  directory: `clients/${id}`,
  id,
  role: 'client',
  hosts: [],
});

export async function makeCertificates(
  folder: string,
  cluster: string,
  { layout, certificates }: List,
): Promise<void> {
  await authorityIn(join(folder, 'authority'), cluster);
  writeList(folder, { layout, certificates: [...certificates, clientNamed('operator')] });
  await renewCertificates(folder);
}

/** New keys too; the authority stays. @returns what was written */
export const renewCertificates = (folder: string): Promise<string[]> => issueAll(folder, readList(folder));

async function issueAll(folder: string, { layout, certificates }: List): Promise<string[]> {
  const authority = readAuthority(join(folder, 'authority'));
  for (const one of certificates) {
    // Containers read their keys as a user of their own: the folder keeps others out.
    const keyMode = layout === 'compose' && one.role !== 'client' ? 0o644 : 0o600;
    await issueInto(join(folder, one.directory), authority, one, keyMode);
  }
  const written = certificates.map(({ directory }) => directory);
  if (layout !== 'kubernetes') return written;
  const secrets = certificates.filter(({ role }) => role !== 'client').map((one) => secretOf(folder, one));
  writeAtomically(join(folder, MANIFEST), secrets.join('---\n'), { mode: 0o600 });
  return [...written, MANIFEST];
}

/** Renews the certificates if one of them lacks a name. Names that the operator has added stay. */
export async function addHostNames(folder: string, wanted: readonly Certificate[]): Promise<void> {
  const { layout, certificates: before } = readList(folder);
  const certificates = before.map((one) => {
    const more = wanted.find(({ directory }) => directory === one.directory)?.hosts ?? [];
    return { ...one, hosts: [...new Set([...one.hosts, ...more])] };
  });
  if (isDeepStrictEqual(certificates, before)) return;
  await issueAll(folder, { layout, certificates });
  writeList(folder, { layout, certificates });
}

/** @returns what was written */
export async function addClient(folder: string, name: string): Promise<string[]> {
  const { layout, certificates } = readList(folder);
  const client = clientNamed(name);
  await issueInto(join(folder, client.directory), readAuthority(join(folder, 'authority')), client);
  const others = certificates.filter(({ directory }) => directory !== client.directory);
  writeList(folder, { layout, certificates: [...others, client] });
  return [client.directory];
}

function secretOf(folder: string, { id, directory }: Certificate): string {
  const { ca, cert, key } = filesIn(join(folder, directory));
  const texts = [ca, cert, key].map((file) => [basename(file), readFileSync(file, 'utf8')] as const);
  return secretManifest(`${id}-tls`, 'kubernetes.io/tls', Object.fromEntries(texts));
}

function readList(folder: string): List {
  if (existsSync(join(folder, LIST))) return load(() => listSchema, join(folder, LIST));
  throw new BatonError('not-found', `${folder} has no ${LIST}`, {
    fields: { path: '--out' },
    hint: 'set --out to the directory of a deployment that uses TLS',
  });
}

function writeList(folder: string, list: List): void {
  writeAtomically(join(folder, LIST), `${JSON.stringify(list, null, 2)}\n`);
}
