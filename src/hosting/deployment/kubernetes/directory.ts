/**
 * The directory of `baton generate kubernetes`. Generating it again keeps the credentials, so it changes a
 * running cluster.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Isolation } from '../../../config/worker.ts';
import { BatonError } from '../../../lib/errors.ts';
import { writeAtomically } from '../../../os/atomic-file.ts';
import { addHostNames, makeCertificates } from '../certificates.ts';
import { siteFiles, type SiteFiles } from '../files.ts';
import { KEY_MANIFEST, writeKeys } from '../keys.ts';
import { kubernetesSite, type Site } from '../site.ts';
import { extended, factsOf } from './extend.ts';
import { nameIngressHost } from './ingress.ts';
import { copyManifests, KUSTOMIZATION, kustomizationText, type Image } from './kustomization.ts';
import { filesOf, readManifests, SECRETS, secretsText, type Manifest } from './secrets.ts';
import { withSettings, type Setting } from './settings.ts';

/** How far `kubectl scale` can go. */
const DEFAULT_BOUNDS = { dataPlanes: 16, workers: 64 } as const;

/**
 * An autoscaler removes data planes at any time, so a request must be able to wait for a sandbox and then use
 * its default timeout.
 */
const DRAIN_GRACE: Setting = { set: 'data-plane', path: ['drainGraceMs'], value: 120_000 };

/** Undefined: the default in a new directory, and no change in an existing one. */
export interface KubernetesOptions {
  readonly cluster: string | undefined;
  readonly tls: false | undefined;
  readonly dataPlanes: number | undefined;
  readonly workers: number | undefined;
  readonly isolation: Isolation | undefined;
  readonly url: string | undefined;
  readonly image: Image | undefined;
  readonly oneNode: true | undefined;
  readonly settings: readonly Setting[];
}

export const isGenerated = (directory: string): boolean => existsSync(join(directory, SECRETS));

export function boundsText(directory: string): string {
  const { worker, dataPlane } = filesOf(readManifests(join(directory, SECRETS)));
  const [workers, dataPlanes] = [worker, dataPlane].map((pods) => Object.keys(pods).length);
  return `bounds for kubectl scale: workers ${workers}, data planes ${dataPlanes}`;
}

/** The directory exists, and is empty. */
export async function createDirectory(
  directory: string,
  cluster: string,
  options: KubernetesOptions,
): Promise<void> {
  const { dataPlanes = DEFAULT_BOUNDS.dataPlanes, workers = DEFAULT_BOUNDS.workers } = options;
  const site = kubernetesSite(cluster, { dataPlanes, workers }, options.tls, options.url);
  const files = siteFiles(site);
  writeAtomically(join(directory, 'api-token'), `${files.apiToken}\n`, { mode: 0o600 });
  const { certificates } = site;
  if (certificates.length > 0)
    await makeCertificates(directory, cluster, { layout: 'kubernetes', certificates });
  // Last: once the Secrets exist, a repetition completes an interrupted run.
  write(directory, site, files, { ...options, settings: [DRAIN_GRACE, ...options.settings] });
}

/** The bounds never fall: a pod above them may be running. @returns the names in the directory */
export async function updateDirectory(directory: string, options: KubernetesOptions): Promise<string[]> {
  const manifests = readManifests(join(directory, SECRETS));
  const existing = filesOf(manifests);
  const { cluster, hasTls } = factsOf(existing);
  if ((options.cluster ?? cluster) !== cluster) throw unchangeable('--cluster', `is named ${cluster}`);
  if (hasTls && options.tls === false) throw unchangeable('--no-tls', 'uses TLS');
  const size = {
    dataPlanes: Math.max(options.dataPlanes ?? 0, Object.keys(existing.dataPlane).length),
    workers: Math.max(options.workers ?? 0, Object.keys(existing.worker).length),
  };
  const site = kubernetesSite(cluster, size, hasTls, options.url);
  write(directory, site, extended(existing, site), options, manifests);
  if (hasTls) await addHostNames(directory, site.certificates);
  return readdirSync(directory);
}

function unchangeable(flag: string, fact: string): BatonError {
  return new BatonError('already-exists', `${flag}: the cluster of this directory ${fact}`, {
    fields: { path: flag },
    hint: 'omit the flag, or give another --out for a new cluster',
  });
}

/** Wrong options are refused before the first write. */
function write(
  directory: string,
  site: Site,
  files: SiteFiles,
  options: KubernetesOptions,
  manifests?: readonly Manifest[],
): void {
  const { url, isolation, image, oneNode } = options;
  const hasTls = site.certificates.length > 0;
  const ofFlags: Setting[] = [
    { set: 'data-plane', path: ['advertiseUrl'], value: url },
    { set: 'worker', path: ['isolation'], value: isolation },
  ];
  const given = ofFlags.filter(({ value }) => value !== undefined);
  const changed = withSettings(files, [...given, ...options.settings]);
  const secrets = secretsText(changed, manifests);
  const hasJails = factsOf(changed).isolation === 'jail';
  const kustomization = kustomizationText(directory, {
    resources: [SECRETS, KEY_MANIFEST, ...(hasTls ? ['certificates.yaml'] : [])],
    components: {
      // With `auto`, the operator's choice stays.
      jails: hasJails || (isolation === 'none' ? false : undefined),
      'no-tls': !hasTls,
      'one-node': oneNode,
    },
    image,
  });
  const path = join(directory, SECRETS);
  const previous = existsSync(path) ? readFileSync(path, 'utf8') : secrets;
  if (previous !== secrets) writeAtomically(`${path}.previous`, previous, { mode: 0o600 });
  writeAtomically(path, secrets, { mode: 0o600 });
  // The manifest may be the only copy of the key.
  if (!existsSync(join(directory, KEY_MANIFEST))) writeKeys(directory, false);
  writeAtomically(join(directory, KUSTOMIZATION), kustomization);
  copyManifests(directory);
  const { advertiseUrl } = factsOf(changed);
  if (typeof advertiseUrl === 'string') nameIngressHost(directory, advertiseUrl);
}
