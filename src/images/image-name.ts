/**
 * Names of container images, NAME[:TAG][@DIGEST], in the grammar of registries
 * (https://github.com/distribution/reference/blob/main/reference.go) and with Docker's short forms: `nginx`
 * is `docker.io/library/nginx`.
 */
import { digest, type Digest } from '../lib/ids.ts';
import { limits } from '../lib/limits.ts';

export interface ImageName {
  /** host[:port] of the registry. */
  readonly registry: string;
  /** The registry and the path in it. */
  readonly repository: string;
  readonly tag: string | undefined;
  /** The SHA-256 of its manifest. */
  readonly digest: Digest | undefined;
}

const LABEL = '[a-zA-Z0-9](?:[a-zA-Z0-9-]*[a-zA-Z0-9])?';
const HOST = new RegExp(String.raw`^(?:${LABEL}(?:\.${LABEL})*|\[[a-fA-F0-9:]+\])(?::\d{1,5})?$`);
const PATH = /^[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*(?:\/[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*)*$/;
const PARTS = /^(?<name>.+?)(?::(?<tag>\w[\w.-]{0,127}))?(?:@sha256:(?<hash>[0-9a-f]{64}))?$/;

/** @returns undefined: not the name of an image */
export function parseImageName(text: string): ImageName | undefined {
  const { name = '', tag, hash } = (text.length > 512 ? null : PARTS.exec(text))?.groups ?? {};
  const slash = name.indexOf('/');
  const first = name.slice(0, Math.max(0, slash));
  // As Docker tells a host from the first part of a path.
  const hasHost = /[.:A-Z]/.test(first) || first === 'localhost';
  const registry = hasHost ? first : 'docker.io';
  const rest = hasHost ? name.slice(slash + 1) : name;
  const path = registry === 'docker.io' && !rest.includes('/') ? `library/${rest}` : rest;
  const repository = `${registry}/${path}`;
  if (repository.length > limits.imageNameChars || !HOST.test(registry) || !PATH.test(path)) return undefined;
  return { registry, repository, tag, digest: hash === undefined ? undefined : digest(hash) };
}

/** The form that specifications have: workers pull exactly this. */
export const pinnedImage = (repository: string, manifest: Digest): string =>
  `${repository}@sha256:${manifest}`;

/** Whether the registry is on this host, where it needs no encryption. */
export function isLoopbackRegistry(registry: string): boolean {
  return /^(localhost|127(\.\d{1,3}){3}|\[::1\])(:\d+)?$/.test(registry);
}

/**
 * Processors by their names in images, which are Go's, where those differ from Node's
 * (https://go.dev/doc/install/source#environment).
 */
const ARCHITECTURES: Readonly<Record<string, string>> = { x64: 'amd64', ia32: '386', ppc64: 'ppc64le' };

export const imageArchitecture = (arch: string): string => ARCHITECTURES[arch] ?? arch;
