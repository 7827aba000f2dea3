/**
 * The disk of one host: ext4 on a loop device. The device's image lies on a second file system, the carrier.
 * A frozen carrier blocks the device's writes, as a hung volume does. The image never has the host's dirty
 * pages, so its copy is the disk after a power loss.
 *
 * The scripts run among the mounts of the switch.
 */
import { join } from 'node:path';
import { shellWord } from '../../../src/hosting/host/paths.ts';

const FORMAT = 'mkfs.ext4 -q -J size=16 -E lazy_itable_init=1,lazy_journal_init=1';
const MOUNT = 'mount -o loop,noatime,noinit_itable';

export class HostDisk {
  readonly #memory: string;
  readonly #carrier: string;
  readonly #image: string;

  /** @param directory gets a tmpfs */
  constructor(directory: string) {
    this.#memory = shellWord(directory);
    this.#carrier = shellWord(join(directory, 'carrier'));
    this.#image = `${this.#carrier}/image`;
  }

  get createScript(): string {
    return `mkdir -p ${this.#memory}
      mount -t tmpfs tmpfs ${this.#memory}
      mkdir ${this.#carrier}
      truncate -s 10G ${this.#carrier}.image
      ${FORMAT} ${this.#carrier}.image
      ${MOUNT},discard ${this.#carrier}.image ${this.#carrier}
      truncate -s 8G ${this.#image}
      ${FORMAT} ${this.#image}`;
  }

  mountScript(target: string): string {
    return `${MOUNT} ${this.#image} ${shellWord(target)}`;
  }

  /** The carrier's directory exists only on the tmpfs, so this cannot reach a file system of the machine. */
  get stallScript(): string {
    return `fsfreeze --freeze ${this.#carrier}`;
  }

  get resumeScript(): string {
    return `fsfreeze --unfreeze ${this.#carrier}`;
  }

  /** Later writes of the mounted disk go to a deleted file. */
  get powerLossScript(): string {
    return `${this.stallScript}
      cp --sparse=always ${this.#image} ${this.#memory}/copy
      ${this.resumeScript}
      rm ${this.#image}
      mv ${this.#memory}/copy ${this.#image}
      sync -f ${this.#image}`;
  }
}
