/**
 * Freezes the processes of one jail (https://docs.kernel.org/admin-guide/cgroup-v2.html#core-interface-files,
 * `cgroup.freeze`). With cgroups of version 1 they get SIGSTOP instead: in that version's freezer they would
 * survive SIGKILL.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { BatonError } from '../../lib/errors.ts';
import { cgroupMembers } from '../process/memory/cgroup.ts';
import { send } from '../process/inspection/proc.ts';

/** Each round finds the processes that were forked during the previous one. */
const STOP_ROUNDS = 10;

export class Freezer {
  readonly #folder: string;
  readonly #isUnified: boolean;
  #isFrozen = false;

  /** @param folder a cgroup that has all processes of the jail @param isUnified it is of version 2 */
  constructor(folder: string, isUnified: boolean) {
    this.#folder = folder;
    this.#isUnified = isUnified;
  }

  /**
   * @param monitor the OCI runtime, which only waits. It gets no SIGSTOP, so that it still reports the jail's
   *   exit
   * @throws if the processes cannot be frozen; some of them may be until {@link thaw}
   */
  freeze(monitor: number | undefined): void {
    this.#isFrozen = true;
    if (this.#isUnified) return this.#write('1');
    const seen = new Set([monitor]);
    for (let round = 0; round < STOP_ROUNDS; round++) {
      const running = cgroupMembers(this.#folder).filter((pid) => !seen.has(pid));
      if (running.length === 0) return;
      for (const pid of running) {
        seen.add(pid);
        send(pid, 'SIGSTOP');
      }
    }
    throw new BatonError('io', 'it keeps starting new processes');
  }

  thaw(): void {
    if (!this.#isFrozen) return;
    this.#isFrozen = false;
    try {
      if (this.#isUnified) this.#write('0');
      // Children first, as far as their ids show: a parent should not find them stopped.
      else for (const pid of cgroupMembers(this.#folder).reverse()) send(pid, 'SIGCONT');
    } catch {
      // Its processes have ended, and the runtime has removed the cgroup.
    }
  }

  #write(value: string): void {
    writeFileSync(join(this.#folder, 'cgroup.freeze'), value, { flag: 'r+' });
  }
}
