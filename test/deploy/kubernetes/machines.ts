/** The machines of the Kubernetes cluster: their addresses, their programs, and the daemons on them. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { engineLayers } from '../docker.ts';
import { Machine, type Mount } from '../machine.ts';
import { plugIn } from '../network.ts';
import { fromCondaForge } from '../programs.ts';
import { rootOn } from '../roots.ts';
import { FOLDER, words } from '../steps.ts';

/** Runs Kubernetes' own control plane and CoreDNS. It reaches pods and Services, as a load balancer does. */
export const CONTROL = '192.0.2.10';
export const SERVICES = '10.96.0.0/16';
const PODS = '10.244.0.0/16';
/** The control machine calls pods from this address, as an Ingress controller in a pod would. */
const CONTROL_AS_POD = '10.244.0.1';
export const NODES: readonly NodePlace[] = [1, 2, 3].map((index) => ({
  name: `node-${index}`,
  address: `192.0.2.${10 + index}`,
  pods: `10.244.${index}.0/24`,
}));

export interface NodePlace {
  readonly name: string;
  readonly address: string;
  readonly pods: string;
}

/** Every machine has this folder at /shared: for configuration files, and the daemons' logs. */
export const SHARED: string = join(FOLDER, 'shared');
export const KUBECONFIG = '/shared/kubeconfig';

/** Debian's Prometheus is built without discovery in Kubernetes. */
export const programs = (): Promise<string> =>
  fromCondaForge(
    'kubernetes-server=1.34',
    'kubernetes-client=1.34',
    'coredns=1.8',
    'traefik=3',
    'prometheus=2',
  );

/** Anything but text is written as JSON, which is YAML too. @returns its path in the machines */
export function share(name: string, content: unknown): string {
  mkdirSync(SHARED, { recursive: true });
  writeFileSync(join(SHARED, name), typeof content === 'string' ? content : JSON.stringify(content));
  return `/shared/${name}`;
}

export interface Computer {
  readonly machine: Machine;
  /** The file of its network namespace. */
  readonly network: string;
}

export async function boot(address: string, mounts: readonly Mount[] = []): Promise<Computer> {
  const network = await plugIn(address);
  const machine = new Machine({
    root: (await rootOn(await engineLayers())).path,
    argv: ['tini', '--', 'sleep', 'infinity'],
    network,
    mounts: [
      { source: await programs(), target: '/opt/kubernetes' },
      { source: SHARED, target: '/shared', isWritable: true },
      ...mounts,
    ],
    env: { KUBECONFIG },
    runsContainers: true,
  });
  await machine.sh(`ln -s /opt/kubernetes/{kube*,coredns,traefik,prometheus} /usr/local/bin
    echo '127.0.0.1 localhost' >/etc/hosts; : >/etc/resolv.conf`);
  return { machine, network };
}

/** A command that starts a program in the background, with its output in /shared/NAME.log. */
export const daemon = (name: string, ...argv: readonly string[]): string =>
  `${words(...argv)} >>/shared/${name}.log 2>&1 & echo $! >/run/${name}.pid`;
export const stopDaemon = (name: string): string => `kill $(cat /run/${name}.pid)`;

/**
 * Commands that give a machine its routes to the pods of other machines, and to Services.
 * @param node whose name kube-proxy takes
 */
export function joinNetwork(address: string, node: string): string {
  const config = share(`kube-proxy-${address}.json`, {
    apiVersion: 'kubeproxy.config.k8s.io/v1alpha1',
    kind: 'KubeProxyConfiguration',
    clientConnection: { kubeconfig: KUBECONFIG },
    hostnameOverride: node,
    clusterCIDR: PODS,
    // Zero leaves the kernel's values alone.
    conntrack: { maxPerCore: 0, tcpEstablishedTimeout: '0s', tcpCloseWaitTimeout: '0s' },
    oomScoreAdj: 0,
  });
  const isControl = address === CONTROL;
  const routes = NODES.filter((other) => other.address !== address).map(
    (other) => `ip route add ${other.pods} via ${other.address} src ${isControl ? CONTROL_AS_POD : address}`,
  );
  return `${isControl ? `ip address add ${CONTROL_AS_POD} dev lo` : `ip route add ${CONTROL_AS_POD} via ${CONTROL}`}
    ${routes.join('\n')}
    ip route add ${SERVICES} dev eth0
    ${daemon(`kube-proxy-${address}`, 'kube-proxy', `--config=${config}`)}`;
}
