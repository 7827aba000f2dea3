/**
 * Names the cluster's host in the Ingress. Kubernetes defines TLS only for named hosts: ingress-nginx would
 * serve its own certificate.
 */
import { readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { parseDocument } from 'yaml';
import { writeAtomically } from '../../../os/atomic-file.ts';

const INGRESS = 'deploy/kustomize/components/ingress/ingress.yaml';

/**
 * The rule without a host stays, for the hosts of routes.
 * @param directory has a fresh copy of the manifests
 */
export function nameIngressHost(directory: string, url: string): void {
  const host = new URL(url).hostname;
  // An Ingress cannot name an IP address.
  if (isIP(host) !== 0 || host.startsWith('[')) return;
  const path = join(directory, INGRESS);
  const document = parseDocument(readFileSync(path, 'utf8'));
  const http: unknown = document.getIn(['spec', 'rules', 0, 'http']);
  document.setIn(['spec', 'tls', 0, 'hosts'], [host]);
  document.addIn(['spec', 'rules'], { host, http });
  writeAtomically(path, document.toString());
}
