/**
 * `kustomization.yaml`, with which one `kubectl apply -k` installs everything. The operator's edits in it
 * stay.
 */
import { cpSync, existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { isSeq, parseDocument, type Document } from 'yaml';
import { readDocument } from '../../../config/parse.ts';
import { BatonError } from '../../../lib/errors.ts';
import { isMap } from '../../../lib/objects.ts';
import { packageRoot } from '../../package-root.ts';

export const KUSTOMIZATION = 'kustomization.yaml';
const COMPONENTS = 'deploy/kustomize/components';

const TEMPLATE = `# Apply it with: kubectl apply -k DIRECTORY
# baton generate kubernetes keeps your edits here, and replaces the folder deploy.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - deploy/kubernetes
`;

export interface Image {
  readonly newName: string;
  readonly newTag?: string;
  readonly digest?: string;
}

export interface Contents {
  readonly resources: readonly string[];
  /** By name: whether to add or remove it. Undefined: it stays as it is. */
  readonly components: Readonly<Record<string, boolean | undefined>>;
  readonly image: Image | undefined;
}

const IMAGE =
  /^((?:[\w.-]+(?::\d+)?\/)?[a-z0-9][a-z0-9._/-]*)(?::(\w[\w.-]{0,127}))?(?:@(sha256:[0-9a-f]{64}))?$/;

/** Without a tag, the image has that of this release. @throws BatonError `invalid-argument` */
export function parseImage(text: string): Image {
  const [, newName, newTag, digest] = IMAGE.exec(text) ?? [];
  if (newName !== undefined) return { newName, ...(newTag && { newTag }), ...(digest && { digest }) };
  throw new BatonError(
    'invalid-argument',
    `--image: ${JSON.stringify(text.slice(0, 80))} is not an image name`,
    {
      fields: { path: '--image' },
      hint: 'write NAME:TAG, for example registry.example.com/baton:0.13.0',
    },
  );
}

/** @throws BatonError `invalid-argument` if the existing file is not YAML */
export function kustomizationText(directory: string, { resources, components, image }: Contents): string {
  const path = join(directory, KUSTOMIZATION);
  const hasContent = existsSync(path) && isMap(readDocument(path));
  const document = parseDocument(hasContent ? readFileSync(path, 'utf8') : TEMPLATE);
  for (const name of resources) setListed(document, 'resources', name, true);
  for (const [name, isListed] of Object.entries(components))
    if (isListed !== undefined) setListed(document, 'components', `${COMPONENTS}/${name}`, isListed);
  if (image !== undefined) {
    const others = listOf(document, 'images').filter((one) => !isMap(one) || one['name'] !== 'baton');
    document.set('images', [{ name: 'baton', ...image }, ...others]);
  }
  return document.toString();
}

function listOf(document: Document, key: string): unknown[] {
  const list = document.get(key);
  return isSeq(list) ? list.toJSON() : [];
}

function setListed(document: Document, key: string, item: string, isListed: boolean): void {
  const at = listOf(document, key).indexOf(item);
  if (at >= 0 && !isListed) document.deleteIn([key, at]);
  if (at >= 0 || !isListed) return;
  if (isSeq(document.get(key))) document.addIn([key], item);
  else document.set(key, document.createNode([item]));
}

/**
 * With its own copy of the manifests, the directory can be moved, and the cluster changes only when it is
 * generated again.
 */
export function copyManifests(directory: string): void {
  for (const folder of ['deploy/kubernetes', COMPONENTS]) {
    rmSync(join(directory, folder), { recursive: true, force: true });
    cpSync(join(packageRoot(), folder), join(directory, folder), { recursive: true });
  }
}
