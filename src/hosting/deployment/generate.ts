/** The work of `baton generate`: writes the files that deploy/ needs, with fresh secrets and certificates. */
import { randomInt } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { isMainThread } from 'node:worker_threads';
import { isHost } from '../../config/common.ts';
import { ORIGIN_HINT, originOf } from '../../config/origin.ts';
import { ISOLATIONS, type Isolation } from '../../config/worker.ts';
import { BatonError } from '../../lib/errors.ts';
import { isLabel } from '../../lib/ids.ts';
import { editLockOf, whileEditing } from '../lock.ts';
import { addClient, makeCertificates, renewCertificates, type Layout } from './certificates.ts';
import { composeFiles, siteFiles } from './files.ts';
import { hostsFiles, hostsSite } from './hosts.ts';
import { writeKeys } from './keys.ts';
import {
  boundsText,
  createDirectory,
  isGenerated,
  updateDirectory,
  type KubernetesOptions,
} from './kubernetes/directory.ts';
import { parseImage } from './kubernetes/kustomization.ts';
import { parseSetting } from './kubernetes/settings.ts';
import { composeSite, type Site } from './site.ts';

const FILES = { hosts: hostsFiles, compose: composeFiles } as const;
const MAX_OF_A_KIND = 256;
const LABEL_HINT = 'use 1 to 63 characters from a-z, 0-9 and "-"';
const COMPOSE_JAILS =
  'jails need privileged workers: export COMPOSE_FILE=deploy/compose.yaml:deploy/compose.jails.yaml';
/** They stand beside the hosts' folders. */
const OWN_NAMES: ReadonlySet<string> = new Set(['authority', 'clients', 'keys', 'api-token']);

/** The flags as they were typed. */
export interface SiteFlags {
  readonly out?: string | undefined;
  readonly cluster?: string | undefined;
  readonly replicas?: string | undefined;
  readonly dataPlanes?: string | undefined;
  readonly workers?: string | undefined;
  readonly isolation?: string | undefined;
  readonly tls: boolean;
  // Only for Kubernetes.
  readonly image?: string | undefined;
  readonly url?: string | undefined;
  readonly oneNode?: boolean | undefined;
  readonly set?: readonly string[] | undefined;
}

export interface Generated {
  readonly directory: string;
  /** Relative to the directory. */
  readonly files: string[];
  readonly notes?: readonly string[];
}

export function wrong(path: string, hint: string): BatonError {
  return new BatonError('invalid-argument', `${path}: invalid value`, { fields: { path }, hint });
}

function count(flag: string, text = '2'): number {
  const value = Number(text);
  if (!/^\d+$/.test(text) || value < 1 || value > MAX_OF_A_KIND)
    throw wrong(flag, `use a number from 1 to ${MAX_OF_A_KIND}`);
  return value;
}

const randomName = (): string => `baton-${randomInt(36 ** 5, 36 ** 6).toString(36)}`;

function isolationOf({ isolation: text }: SiteFlags): Isolation | undefined {
  const isolation = ISOLATIONS.find((known) => known === text);
  if (text !== undefined && isolation === undefined) throw wrong('--isolation', 'use jail, auto or none');
  return isolation;
}

/**
 * Containers can have jails only if they are privileged, so neither choice is a safe default.
 * @throws BatonError `invalid-argument` if the directory is new, and the flag is missing
 */
function demandIsolation(layout: Layout, out: string, isolation: Isolation | undefined): void {
  if (layout === 'hosts' || isolation !== undefined || existsSync(out)) return;
  throw new BatonError('invalid-argument', `--isolation: missing, and ${out} is a new directory`, {
    fields: { path: '--isolation' },
    hint: 'add --isolation jail, which needs privileged workers; or --isolation none, if each function may read the secrets of all others',
  });
}

function kubernetesOptionsOf(flags: SiteFlags): KubernetesOptions {
  const url = flags.url === undefined ? undefined : originOf(flags.url);
  if (flags.url !== undefined && url === undefined) throw wrong('--url', ORIGIN_HINT);
  const bound = (flag: string, text: string | undefined): number | undefined =>
    text === undefined ? undefined : count(flag, text);
  return {
    cluster: flags.cluster,
    tls: flags.tls ? undefined : false,
    dataPlanes: bound('--data-planes', flags.dataPlanes),
    workers: bound('--workers', flags.workers),
    isolation: isolationOf(flags),
    url,
    image: flags.image === undefined ? undefined : parseImage(flags.image),
    oneNode: flags.oneNode === true || undefined,
    settings: (flags.set ?? []).map(parseSetting),
  };
}

function siteOf(layout: keyof typeof FILES, hosts: readonly string[], flags: SiteFlags): Site {
  const { cluster = randomName(), replicas = '3', tls } = flags;
  if (layout === 'compose') {
    const size = {
      dataPlanes: count('--data-planes', flags.dataPlanes),
      workers: count('--workers', flags.workers),
    };
    return composeSite(cluster, size, tls);
  }
  for (const [flag, value] of Object.entries({
    '--data-planes': flags.dataPlanes,
    '--workers': flags.workers,
  }))
    if (value !== undefined) throw wrong(flag, 'each host runs one; list more hosts to get more');
  if (replicas !== '3' && replicas !== '5') throw wrong('--replicas', 'use 3 or 5');
  const odd = hosts.find((host) => !isHost(host) || OWN_NAMES.has(host));
  if (odd !== undefined)
    throw wrong('HOST', `use a host name or IP address instead of ${JSON.stringify(odd)}`);
  if (new Set(hosts).size < Math.max(hosts.length, Number(replicas)) || hosts.length > MAX_OF_A_KIND)
    throw wrong('HOST', `give ${replicas} to ${MAX_OF_A_KIND} different hosts`);
  return hostsSite(cluster, hosts, Number(replicas), tls);
}

/** One lock covers all files of a directory, because most commands write several. */
const LOCK_NAME = 'generate';

/** @throws BatonError `already-exists`: fresh secrets would lock a running cluster out of its own bus */
async function create(directory: string, fill: () => Promise<void>): Promise<string[]> {
  // Of several commands at once, only one creates the directory itself.
  mkdirSync(dirname(directory), { recursive: true, mode: 0o700 });
  if (existsSync(directory) || mkdirSync(directory, { recursive: true, mode: 0o700 }) === undefined) {
    throw new BatonError('already-exists', `${directory} already exists`, {
      fields: { path: '--out' },
      hint: 'it holds a cluster’s secrets; remove it only when you remove that cluster',
    });
  }
  try {
    writeFileSync(join(directory, '.gitignore'), '*\n');
    await whileEditing(join(directory, LOCK_NAME), fill);
  } catch (error) {
    rmSync(directory, { recursive: true, force: true });
    throw error;
  }
  return readdirSync(directory);
}

async function writeSite(directory: string, layout: keyof typeof FILES, site: Site): Promise<void> {
  for (const [name, text] of Object.entries(FILES[layout](siteFiles(site), site))) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    // Containers read the files as a user of their own: access is restricted by the folder, not by the files.
    writeFileSync(join(directory, name), text, { mode: layout === 'hosts' ? 0o600 : 0o444, flush: true });
  }
  writeKeys(directory, false);
  const { cluster, certificates } = site;
  if (certificates.length > 0) await makeCertificates(directory, cluster, { layout, certificates });
}

/**
 * Sets the umask meanwhile: a stricter one would keep containers from their files. Only the main thread can
 * set it.
 */
async function writeInto(
  out: string,
  write: (directory: string) => Promise<string[]> | string[],
): Promise<Generated> {
  const directory = resolve(out);
  const mask = isMainThread ? process.umask(0o022) : undefined;
  try {
    return { directory, files: await write(directory) };
  } finally {
    if (mask !== undefined) process.umask(mask);
  }
}

/** Changes a generated directory, after other commands that change it. */
function editIn(out: string, edit: (directory: string) => Promise<string[]> | string[]): Promise<Generated> {
  return writeInto(out, async (directory) => {
    // The edit reports a missing directory, which the lock would create.
    if (!existsSync(directory)) return edit(directory);
    const files = await whileEditing(join(directory, LOCK_NAME), () => edit(directory));
    return files.filter((name) => name !== editLockOf(LOCK_NAME));
  });
}

/**
 * It says whether the credentials are new: in the wrong working directory, a command that should change a
 * cluster creates another.
 */
async function generateKubernetes(out: string, options: KubernetesOptions): Promise<Generated> {
  demandIsolation('kubernetes', out, options.isolation);
  const isNew = !isGenerated(out);
  const generated = isNew
    ? await writeInto(out, (directory) =>
        create(directory, () => createDirectory(directory, options.cluster ?? randomName(), options)),
      )
    : await editIn(out, (directory) => updateDirectory(directory, options));
  const outcome = isNew
    ? 'these are the credentials of a new cluster; to change a running one, set --out to its directory instead'
    : 'updated, with the same credentials';
  return { ...generated, notes: [outcome, boundsText(out)] };
}

export async function generateSite(
  layout: Layout,
  hosts: readonly string[],
  flags: SiteFlags,
): Promise<Generated> {
  const { cluster, replicas = '3', out = join('.baton', layout) } = flags;
  if (cluster !== undefined && !isLabel(cluster)) throw wrong('--cluster', LABEL_HINT);
  if (layout !== 'hosts' && hosts.length > 0) throw wrong('LAYOUT', 'give only one layout');
  if (layout !== 'hosts' && replicas !== '3')
    throw wrong('--replicas', `the ${layout} layout always has three replicas`);
  if (layout === 'kubernetes') return generateKubernetes(out, kubernetesOptionsOf(flags));
  const site = siteOf(layout, hosts, flags);
  const isolation = isolationOf(flags) ?? site.isolation;
  demandIsolation(layout, out, isolationOf(flags));
  const generated = await writeInto(out, (directory) =>
    create(directory, () => writeSite(directory, layout, { ...site, isolation })),
  );
  return layout === 'compose' && isolation === 'jail' ? { ...generated, notes: [COMPOSE_JAILS] } : generated;
}

export function generateRenewal(out = '.'): Promise<Generated> {
  return editIn(out, renewCertificates);
}

export function generateClient(name: string, out = '.'): Promise<Generated> {
  if (!isLabel(name)) throw wrong('NAME', LABEL_HINT);
  return editIn(out, (directory) => addClient(directory, name));
}

export function generateKey(isRotation: boolean, out = '.'): Promise<Generated> {
  return editIn(out, (directory) => writeKeys(directory, isRotation));
}

export const generatedText = ({ directory, files, notes = [] }: Generated): string =>
  [`${directory}: ${files.join(', ')}`, ...notes, ''].join('\n');
