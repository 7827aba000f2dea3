/**
 * A virtual machine with Debian's own kernel, emulated by qemu. Its only connection to the outside is ssh,
 * from a private loopback.
 */
import { spawn } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { plugIn } from './network.ts';
import { extended, rootOn, type Layers } from './roots.ts';
import { bash, eventually, FOLDER, sh, words, type Shell } from './steps.ts';

/** qemu's address for its first guest. */
export const GUEST_ADDRESS = '10.0.2.15';

/**
 * The cloud kernel has NVMe and ext4 built in, so it needs no initrd. Its meta package names the current
 * version. udev and networkd would make it boot slowly, and on a busy machine Debian's own services exceed
 * their 90 s to start.
 */
const BOOTABLE = `apt-get update
apt-get install -y --no-install-recommends systemd-sysv libpam-systemd kmod procps iproute2
mkdir /tmp/kernel; cd /tmp/kernel
apt-get download $(apt-cache depends linux-image-cloud-amd64 | sed -n 's/.*Depends: \\(linux-image-\\)/\\1/p')
dpkg-deb -x *.deb .; cp boot/vmlinuz-* /boot/vmlinuz; cp -a lib/modules /usr/lib; depmod $(ls lib/modules)
cd /; rm -r /tmp/kernel
cat >/etc/systemd/system/eth0.service <<'END'
[Service]
Type=oneshot
ExecStart=sh -ec "modprobe -a virtio_pci virtio_net; ip address add ${GUEST_ADDRESS}/24 dev eth0; ip link set eth0 up; ip route add default via 10.0.2.2"
END
systemctl add-wants multi-user.target eth0.service; systemctl mask serial-getty@ttyS0 getty-static getty@tty1
echo DefaultTimeoutStartSec=infinity >>/etc/systemd/system.conf`;

/** Emulation is twenty times slower than the processor, or more. */
const PATIENCE_MS = 1_800_000;
const DISK = join(FOLDER, 'disk');
const CONSOLE = join(FOLDER, 'console');
const SSH_PORT = 2222;

export const bootable = (server: Layers): Promise<Layers> => extended(server, BOOTABLE);

export const patiently = <T>(attempt: () => Promise<T>): Promise<T> => eventually(attempt, PATIENCE_MS);

export class Guest {
  readonly #root: string;
  readonly #inNetwork: readonly string[];

  private constructor(root: string, network: string) {
    this.#root = root;
    this.#inNetwork = ['nsenter', `--net=${network}`];
  }

  /** @param prepare may add files to the root file system */
  static async make(layers: Layers, prepare: (root: string) => Promise<unknown>): Promise<Guest> {
    const { path } = await rootOn(layers);
    await prepare(path);
    await sh(`echo '127.0.0.1 localhost guest' >${path}/etc/hosts; echo guest >${path}/etc/hostname
      mke2fs -q -t ext4 -d ${path} ${DISK} 4G`);
    return new Guest(path, await plugIn('192.0.2.1'));
  }

  /** Commands share one connection, and so one login session. */
  readonly sh: Shell = (commands) => {
    const options = [
      `UserKnownHostsFile=${this.#root}/root/.ssh/known_hosts`,
      `IdentityFile=${this.#root}/root/.ssh/id_ed25519`,
      ...['IdentitiesOnly=yes', 'BatchMode=yes', 'ConnectTimeout=60'],
      ...['ControlMaster=auto', `ControlPath=${FOLDER}/ssh`, 'ControlPersist=yes'],
    ];
    const ssh = ['ssh', '-F', 'none', '-p', `${SSH_PORT}`, ...options.map((option) => `-o${option}`)];
    return sh(words(...this.#inNetwork, ...ssh, 'root@127.0.0.1', words(...bash(commands))));
  };

  /** It runs until this process ends. */
  async boot(): Promise<void> {
    const [program = '', ...args] = [
      ...this.#inNetwork,
      // With two processors, qemu before 8.1 can miss that the kernel has patched its own code (qemu commit
      // deba78709a).
      ...'qemu-system-x86_64 -accel tcg,tb-size=1024 -cpu qemu64 -smp 1 -m 3072 -display none'.split(' '),
      // The guest's clock counts a nanosecond for each instruction (qemu's manual, -icount). In real time,
      // heartbeats alone can use all its CPU.
      ...['-icount', 'shift=0'],
      ...['-serial', `file:${CONSOLE}`, '-kernel', `${this.#root}/boot/vmlinuz`],
      ...['-append', 'root=/dev/nvme0n1 rw console=ttyS0 quiet mitigations=off'],
      ...['-drive', `file=${DISK},format=raw,if=none,id=d,cache=unsafe`, '-device', 'nvme,drive=d,serial=1'],
      ...['-nic', `user,model=virtio-net-pci,restrict=on,hostfwd=tcp:127.0.0.1:${SSH_PORT}-:22`],
    ];
    const qemu = spawn(program, args, { stdio: ['ignore', 'inherit', 'inherit'] });
    const exited = new Promise<never>((_resolve, reject) =>
      qemu.once('exit', (code) => reject(new Error(`qemu exited with ${code}`))),
    );
    await Promise.race([exited, patiently(() => this.sh('systemctl is-active multi-user.target'))]);
  }

  async reboot(): Promise<void> {
    const bootId = 'cat /proc/sys/kernel/random/boot_id';
    const before = await this.sh(bootId);
    await this.sh('systemd-run --quiet --on-active=1 systemctl reboot');
    await patiently(() => this.sh(`[ $(${bootId}) != ${before} ]; systemctl is-active multi-user.target`));
  }

  /** For the report of a failure. */
  async lastLines(): Promise<string> {
    const journal = await this.sh("journalctl -u 'baton-*' -n 400 -o cat").catch(String);
    return `${existsSync(CONSOLE) ? readFileSync(CONSOLE, 'utf8').slice(-3_000) : ''}\n${journal}\n`;
  }
}
