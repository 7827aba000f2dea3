/**
 * The machines of docs/operate/hosts.md: hosts that boot Debian with systemd and sshd, and the operator's,
 * with a checkout.
 */
import { Machine } from './machine.ts';
import { plugIn, unplug } from './network.ts';
import { extended, nodeImage, rootOn, type Layers } from './roots.ts';
import { CHECKOUT, eventually, type Shell } from './steps.ts';

/** What a rented server has. All machines share the key, and the kernel's settings stay this machine's. */
const SERVER = `apt-get update
apt-get install -y --no-install-recommends systemd dbus openssh-server curl busybox-static
systemctl mask systemd-sysctl systemd-binfmt proc-sys-fs-binfmt_misc.automount console-getty timers.target e2scrub_reap
ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
cp /root/.ssh/id_ed25519.pub /root/.ssh/authorized_keys
echo "* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >/root/.ssh/known_hosts`;

/** The page by which the preceding release is installed, in its own checkout. */
export const PREVIOUS_MANUAL = 'docs/operate/other-installations.md';

export const newServer = async (): Promise<Layers> =>
  extended(await nodeImage('node:26-bookworm-slim'), SERVER);

export class Host {
  readonly address: string;
  readonly #root: string;
  #machine!: Machine;

  constructor(address: string, root: string) {
    this.address = address;
    this.#root = root;
  }

  readonly sh: Shell = (commands) => this.#machine.sh(commands);

  async boot(): Promise<void> {
    this.#machine = new Machine({
      root: this.#root,
      argv: ['sh', '-c', 'mount --make-rshared / && exec /lib/systemd/systemd'],
      network: await plugIn(this.address),
      env: { container: 'other' },
    });
    await eventually(() => this.sh('[ -d /run/systemd/system ]; systemctl is-active multi-user.target'));
  }

  async cutPower(): Promise<void> {
    await unplug(this.address);
    await this.#machine.stop('SIGKILL');
  }
}

/** Its checkout is an overlay of this one. */
export async function operatorsMachine(server: Layers, address: string): Promise<Shell> {
  const machine = new Machine({
    root: (await rootOn(server)).path,
    argv: ['sleep', 'infinity'],
    network: await plugIn(address),
    mounts: [{ source: (await rootOn([CHECKOUT])).path, target: '/checkout', isWritable: true }],
  });
  await machine.sh('rm -rf /checkout/.baton');
  return (commands) => machine.sh(`cd /checkout\n${commands}`);
}
