/** A node: containerd, a kubelet and kube-proxy. Its disk outlasts a loss of power. */
import { mkdirSync } from 'node:fs';
import { cpus, totalmem } from 'node:os';
import { join } from 'node:path';
import type { Machine, Mount } from '../machine.ts';
import { unplug } from '../network.ts';
import { eventually, FOLDER, type Shell } from '../steps.ts';
import { copyStore, PAUSE_IMAGE, STORE } from './images.ts';
import { boot, CONTROL, daemon, joinNetwork, KUBECONFIG, share, type NodePlace } from './machines.ts';

export const VOLUMES = '/var/lib/volumes';

/** For pods, on a machine with 2 CPUs and 4 GiB. */
const ALLOCATABLE = { cpuMillis: 1_900, memoryMiB: 3_500 };
const EVICTION_MIB = 100;
/** The kubelet insists on these values. It reads them from plain files, and the kernel keeps its own. */
const KERNEL = {
  'vm/overcommit_memory': 1,
  'vm/panic_on_oom': 0,
  'kernel/panic': 10,
  'kernel/panic_on_oops': 1,
  'kernel/keys/root_maxkeys': 1_000_000,
  'kernel/keys/root_maxbytes': 25_000_000,
};
const CONTAINERD = `version = 2
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "${PAUSE_IMAGE}"
  restrict_oom_score_adj = true
  disable_apparmor = true
  cni = { bin_dir = "/usr/lib/cni", conf_dir = "/etc/cni/net.d" }
`;

export class Node {
  readonly place: NodePlace;
  #machine!: Machine;

  constructor(place: NodePlace) {
    this.place = place;
  }

  readonly sh: Shell = (commands) => this.#machine.sh(commands);

  /** @param store from `unpack` */
  async install(store: string): Promise<void> {
    await copyStore(store, join(FOLDER, this.place.name, STORE));
    await this.boot();
  }

  async boot(): Promise<void> {
    const { name, address } = this.place;
    this.#machine = (await boot(address, this.#disk())).machine;
    const settings = Object.entries(KERNEL).map(([key, value]) => {
      const file = `/run/${key.replaceAll('/', '.')}`;
      return `echo ${value} >${file}; mount --bind ${file} /proc/sys/${key}`;
    });
    await this.sh(`hostname ${name}; mount -t tmpfs -o mode=755 tmpfs /run; ln -s null /dev/kmsg
      ${settings.join('\n')}
      mount --make-rshared /
      echo 1 >/proc/sys/net/ipv4/ip_forward
      install -D ${share(`cni-${name}.json`, this.#network())} /etc/cni/net.d/pods.conflist
      ${daemon(`containerd-${name}`, 'containerd', `--config=${share('containerd.toml', CONTAINERD)}`)}`);
    await eventually(() => this.sh('ctr version'));
    const kubelet = [
      `--config=${share('kubelet.json', kubeletConfig())}`,
      `--kubeconfig=${KUBECONFIG}`,
      `--node-ip=${address}`,
    ];
    await this.sh(`${daemon(`kubelet-${name}`, 'kubelet', ...kubelet)}\n${joinNetwork(address, name)}`);
  }

  async cutPower(): Promise<void> {
    await unplug(this.place.address);
    await this.#machine.stop('SIGKILL');
  }

  #disk(): Mount[] {
    return [STORE, '/var/lib/kubelet', '/var/log/pods', VOLUMES].map((target) => {
      const source = join(FOLDER, this.place.name, target);
      mkdirSync(source, { recursive: true });
      return { source, target, isWritable: true };
    });
  }

  #network(): object {
    const ipam = { type: 'host-local', subnet: this.place.pods, routes: [{ dst: '0.0.0.0/0' }] };
    const bridge = { type: 'bridge', bridge: 'cni0', isGateway: true, hairpinMode: true, ipam };
    return { cniVersion: '0.4.0', name: 'pods', plugins: [bridge] };
  }
}

/** https://kubernetes.io/docs/reference/config-api/kubelet-config.v1beta1/ */
function kubeletConfig(): object {
  const memoryMiB = Math.floor(totalmem() / 1_048_576);
  return {
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    containerRuntimeEndpoint: 'unix:///run/containerd/containerd.sock',
    authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
    authorization: { mode: 'AlwaysAllow' },
    cgroupDriver: 'cgroupfs',
    clusterDNS: [CONTROL],
    clusterDomain: 'cluster.local',
    protectKernelDefaults: true,
    oomScoreAdj: 0,
    failSwapOn: false,
    // Changed Secrets reach the pods sooner than with the default of a minute.
    syncFrequency: '10s',
    // The kubelet sees the whole of this machine.
    systemReserved: {
      cpu: `${cpus().length * 1_000 - ALLOCATABLE.cpuMillis}m`,
      memory: `${memoryMiB - ALLOCATABLE.memoryMiB - EVICTION_MIB}Mi`,
    },
    evictionHard: { 'memory.available': `${EVICTION_MIB}Mi` },
    // No registry could bring an image back.
    imageGCHighThresholdPercent: 100,
  };
}
