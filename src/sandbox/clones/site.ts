/** The jail of a template, as its clones use it (../jail/clone-site.ts). They share its namespaces. */
import type { WrittenFiles } from '../process/inspection/written-files.ts';
import type { OomKiller } from '../process/memory/oom-killer.ts';
import type { SandboxAddress } from '../../core/model/sandbox.ts';
import type { BeginClone } from '../../runtime/protocol-clones.ts';

export interface CloneSite {
  /**
   * The processes in the jail's own cgroup: the template, the shells around it, and clones that were just
   * forked.
   */
  members(): readonly number[];
  /** Called once. @param template its pid, as the worker sees it */
  openRoots(template: number): Promise<CloneRoots>;
  /**
   * Raises the template's memory limit for the page tables and the old pages of this many clones, which stay
   * charged to it.
   */
  makeRoomFor(clones: number): void;
  /** @param number counts the clones of this jail */
  makeGroup(number: number): CloneGroup;
  /** An address that no other sandbox has had lately, so that a late request reaches no other function. */
  takeAddress(number: number): Promise<CloneAddress>;
}

/**
 * Each clone has a root directory with its own scratch space, over the files that its template has written.
 */
export interface CloneRoots {
  /** @returns its path in the jail */
  make(number: number): Promise<string>;
  written(number: number): WrittenFiles;
  /** Frees its files. It never rejects. */
  remove(number: number): Promise<void>;
  /** After the last call of the others has finished. */
  close(): Promise<void>;
}

/** The cgroup of one clone, with the limits of its function. */
export interface CloneGroup {
  add(pid: number): Promise<void>;
  /** As in a place. */
  usedMiB(): number;
  mappedMiB(): number;
  rereadMiB(): number;
  usedCpuMs(): number;
  readonly oomKiller: OomKiller;
  freeze(): void;
  thaw(): void;
  kill(): void;
  /** Kills what is left. It never rejects. */
  remove(): Promise<void>;
}

export interface CloneAddress {
  readonly inside: BeginClone['listen'];
  readonly outside: SandboxAddress;
  /** As in a place. */
  readonly workerPort?: number;
  /** Of a TCP address, for connections from this worker. */
  readonly host?: string;
  /** False: the way from outside to a clone that listens is not open yet. */
  isReachable(): Promise<boolean>;
  release(): void;
}
