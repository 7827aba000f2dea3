/** Kubernetes with three nodes and local volumes. Network policies are stored, but nothing enforces them. */
import { randomBytes } from 'node:crypto';
import type { Machine } from '../machine.ts';
import { eventually, type Shell } from '../steps.ts';
import { unpack } from './images.ts';
import {
  boot,
  CONTROL,
  daemon,
  joinNetwork,
  KUBECONFIG,
  NODES,
  SERVICES,
  share,
  type Computer,
} from './machines.ts';
import { Node, VOLUMES } from './node.ts';

const START_MS = 180_000;
/** A volume serves one claim, and is not used again. */
const VOLUMES_PER_NODE = 40;

const COREFILE = `cluster.local {
  kubernetes cluster.local {
    kubeconfig ${KUBECONFIG} test
  }
  cache 30
}
. {
  template ANY ANY {
    rcode NXDOMAIN
  }
}
`;

export interface Cluster {
  /** See `CONTROL`. */
  readonly control: Computer;
  readonly nodes: readonly Node[];
}

/** @param images archives, which every node gets */
export async function startCluster(images: readonly string[]): Promise<Cluster> {
  const token = randomBytes(16).toString('hex');
  share('tokens.csv', `${token},admin,admin,system:masters\n`);
  share('kubeconfig', kubeconfig(token));
  const control = await boot(CONTROL);
  const [store] = await Promise.all([unpack(images), startControlPlane(control.machine)]);
  const nodes = NODES.map((place) => new Node(place));
  await Promise.all(nodes.map((node) => node.install(store)));
  await control.machine.sh(joinNetwork(CONTROL, 'node-1'));
  await addVolumes(control.machine.sh, nodes);
  const ready = `kubectl wait --for=condition=Ready ${NODES.map(({ name }) => `node/${name}`).join(' ')}`;
  await eventually(() => control.machine.sh(ready), START_MS);
  return { control, nodes };
}

function kubeconfig(token: string): object {
  const cluster = { server: `https://${CONTROL}:6443`, 'certificate-authority': '/shared/api/apiserver.crt' };
  return {
    apiVersion: 'v1',
    kind: 'Config',
    clusters: [{ name: 'test', cluster }],
    users: [{ name: 'admin', user: { token } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin' } }],
    'current-context': 'test',
  };
}

async function startControlPlane(machine: Machine): Promise<void> {
  const key = '/shared/accounts.key';
  const apiServer = [
    '--etcd-servers=http://127.0.0.1:2379',
    `--advertise-address=${CONTROL}`,
    '--cert-dir=/shared/api',
    '--token-auth-file=/shared/tokens.csv',
    '--authorization-mode=RBAC',
    `--service-cluster-ip-range=${SERVICES}`,
    '--service-account-issuer=https://kubernetes.default.svc',
    `--service-account-key-file=${key}`,
    `--service-account-signing-key-file=${key}`,
    '--kubelet-preferred-address-types=InternalIP',
    '--allow-privileged',
  ];
  await machine.sh(`openssl genrsa -out ${key}
    printf 'nameserver ${CONTROL}\\nsearch baton.svc.cluster.local\\n' >/etc/resolv.conf
    ${daemon('etcd', 'etcd', '--data-dir=/var/lib/etcd/test', '--unsafe-no-fsync')}
    ${daemon('kube-apiserver', 'kube-apiserver', ...apiServer)}`);
  await eventually(() => machine.sh('kubectl get --raw /readyz'), START_MS);
  const client = [`--kubeconfig=${KUBECONFIG}`, '--leader-elect=false', '--secure-port=0'];
  const accounts = [`--service-account-private-key-file=${key}`, '--root-ca-file=/shared/api/apiserver.crt'];
  await machine.sh(`${daemon('kube-controller-manager', 'kube-controller-manager', ...client, ...accounts)}
    ${daemon('kube-scheduler', 'kube-scheduler', ...client)}
    ${daemon('coredns', 'coredns', '-conf', share('Corefile', COREFILE))}`);
}

/** https://kubernetes.io/docs/concepts/storage/volumes/#local */
async function addVolumes(kubectl: Shell, nodes: readonly Node[]): Promise<void> {
  const storageClass = {
    apiVersion: 'storage.k8s.io/v1',
    kind: 'StorageClass',
    metadata: { name: 'local', annotations: { 'storageclass.kubernetes.io/is-default-class': 'true' } },
    provisioner: 'kubernetes.io/no-provisioner',
    volumeBindingMode: 'WaitForFirstConsumer',
  };
  const volumes = NODES.flatMap(({ name }) =>
    Array.from({ length: VOLUMES_PER_NODE }, (_, index) => volume(name, index + 1)),
  );
  for (const node of nodes) await node.sh(`mkdir ${VOLUMES}/{1..${VOLUMES_PER_NODE}}`);
  const list = { apiVersion: 'v1', kind: 'List', items: [storageClass, ...volumes] };
  await kubectl(`kubectl create --validate=false -f ${share('volumes.json', list)}`);
}

function volume(node: string, index: number): object {
  const onNode = { key: 'kubernetes.io/hostname', operator: 'In', values: [node] };
  return {
    apiVersion: 'v1',
    kind: 'PersistentVolume',
    metadata: { name: `${node}-${index}` },
    spec: {
      storageClassName: 'local',
      capacity: { storage: '100Gi' },
      accessModes: ['ReadWriteOnce'],
      local: { path: `${VOLUMES}/${index}` },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [onNode] }] } },
    },
  };
}
