/**
 * Freezes the processes of one jail (https://docs.kernel.org/admin-guide/cgroup-v2.html#core-interface-files, `cgroup.freeze`, and
 * cgroup-v1/freezer-subsystem.html). In version 1 a frozen process does not end at SIGKILL until it is thawed.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { BatonError } from '../../lib/errors.ts';
import { cgroupMembers } from '../process/cgroup.ts';

/** Each round finds the processes that were forked during the previous one. */
const JOIN_ROUNDS = 10;

export class Freezer {
  readonly #folder: string;
  readonly #members: string;
  #state: 'thawed' | 'joining' | 'frozen' = 'thawed';

  /** @param folder the jail's cgroup for freezing @param members a cgroup that has all its processes; in version 2 the same one */
  constructor(folder: string, members: string) {
    this.#folder = folder;
    this.#members = members;
  }

  get #isUnified(): boolean {
    return this.#folder === this.#members;
  }

  /**
   * @param monitor the OCI runtime, which only waits. In version 1 it is not frozen, so that the pid that operators see can be killed
   * @throws if the host has no freezer
   */
  async freeze(monitor: number | undefined): Promise<void> {
    this.#state = 'joining';
    if (!this.#isUnified) await this.#join(monitor);
    if (this.#state !== 'joining') return;
    this.#write(true);
    this.#state = 'frozen';
  }

  thaw(): void {
    const wasFrozen = this.#state === 'frozen';
    this.#state = 'thawed';
    try {
      if (wasFrozen) this.#write(false);
    } catch {
      // Its processes have ended, and the runtime has removed the cgroup.
    }
  }

  /** Version 1: processes enter the freezer's hierarchy at their first pause, so that starts do not pay for the move. */
  async #join(monitor: number | undefined): Promise<void> {
    mkdirSync(this.#folder, { recursive: true });
    const file = join(this.#folder, 'cgroup.procs');
    for (let round = 0; round < JOIN_ROUNDS; round++) {
      const joined = new Set([monitor, ...cgroupMembers(this.#folder)]);
      const missing = cgroupMembers(this.#members).filter((pid) => !joined.has(pid));
      if (missing.length === 0) return;
      // A write fails for a process that has ended.
      for (const pid of missing) await writeFile(file, String(pid), { flag: 'r+' }).catch(() => undefined);
    }
    throw new BatonError('io', 'cannot move its processes to the freezer cgroup');
  }

  #write(isFrozen: boolean): void {
    const [file, on, off] = this.#isUnified
      ? ['cgroup.freeze', '1', '0']
      : ['freezer.state', 'FROZEN', 'THAWED'];
    writeFileSync(join(this.#folder, file), isFrozen ? on : off, { flag: 'r+' });
  }
}
