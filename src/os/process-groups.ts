/**
 * Records the process groups that a process has started, so that others can end them after its death. Linux
 * needs no record: /proc shows the variables that the processes have inherited.
 */
import { lstatSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { ensureOwnDirectory } from './own-directory.ts';
import { startTime } from './process-identity.ts';

const FILE = '.groups';
/** `ps` prints whole seconds, and a group is recorded shortly after its start. */
const SLACK_MS = 5_000;

export class ProcessGroups {
  readonly #file: string;
  /** By the pid of the group's leader. */
  readonly #startedMs = new Map<number, number>();

  /** @param directory only this user may write to it @returns undefined on Linux */
  static ifNeeded(directory: string): ProcessGroups | undefined {
    return process.platform === 'linux' ? undefined : new ProcessGroups(directory);
  }

  private constructor(directory: string) {
    this.#file = join(directory, FILE);
  }

  /** As arguments of kill(1). */
  get targets(): string {
    return Array.from(this.#startedMs.keys(), (group) => -group).join(' ');
  }

  add(group: number): void {
    this.#startedMs.set(group, Date.now());
    this.#store();
  }

  delete(group: number): void {
    if (this.#startedMs.delete(group)) this.#store();
  }

  #store(): void {
    try {
      ensureOwnDirectory(dirname(this.#file));
      writeFileSync(this.#file, JSON.stringify([...this.#startedMs]));
    } catch {
      // The disk is full. The next change writes all groups again.
    }
  }
}

/**
 * The recorded groups whose leaders still run. A process that has only got the same pid has another start
 * time.
 */
export function survivingGroups(directory: string): readonly number[] {
  try {
    if (lstatSync(directory).uid !== process.getuid?.()) return [];
    const recorded = JSON.parse(readFileSync(join(directory, FILE), 'utf8')) as [number, number][];
    return recorded
      .filter(([group, startedMs]) => Math.abs(Date.parse(`${startTime(group)} UTC`) - startedMs) < SLACK_MS)
      .map(([group]) => group);
  } catch {
    return [];
  }
}
