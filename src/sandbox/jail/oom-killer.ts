/** The kernel's out-of-memory killer, as it concerns the cgroup of one jail or clone. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { KILLED_FIRST } from '../../core/worker/kill-score.ts';
import { textOf } from '../../os/kernel-files.ts';
import { cgroupMembers } from '../process/memory/cgroup.ts';
import type { OomKiller } from '../process/memory/oom-killer.ts';

/** Kubernetes gives the worker a score of its own, and its jails must stay above that. */
const OWN_SCORE = Math.max(0, Number(textOf('/proc/self/oom_score_adj')));

export class CgroupOomKiller implements OomKiller {
  /** In the hierarchy of the memory controller. */
  readonly #folder: string;
  #score: number | undefined;

  /** @param score of its first process; undefined: it is not known */
  constructor(folder: string, score?: number) {
    this.#folder = folder;
    this.#score = score;
  }

  /**
   * Version 2 counts the times that the cgroup's own limit had no room left as `oom`, and version 1 the times
   * that it was reached as `failcnt`
   * (https://docs.kernel.org/admin-guide/cgroup-v2.html#memory-interface-files, and
   * cgroup-v1/memory.html#failcnt).
   */
  hasKilledForHost(): boolean {
    const read = (name: string): string => textOf(join(this.#folder, name));
    const events = read('memory.events') || `oom ${read('memory.failcnt')}${read('memory.oom_control')}`;
    return /^oom_kill [1-9]/m.test(events) && /^oom 0$/m.test(events);
  }

  /** Later children inherit it. */
  setScore(score: number): void {
    if (score === this.#score) return;
    this.#score = score;
    const adjusted = Math.round(OWN_SCORE + (score * (KILLED_FIRST - OWN_SCORE)) / KILLED_FIRST);
    for (const pid of cgroupMembers(this.#folder)) {
      try {
        if (pid !== process.pid)
          writeFileSync(`/proc/${pid}/oom_score_adj`, String(adjusted), { flag: 'r+' });
      } catch {
        // The process has exited.
      }
    }
  }
}
