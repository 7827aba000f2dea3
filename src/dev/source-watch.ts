/** Watches the sources of a function. It watches folders and compares names, because editors replace files. */
import { watch, type FSWatcher } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { Sources } from '../packaging/package-function.ts';
import { isWithinLeftOut } from '../packaging/left-out.ts';
import { BatonError } from '../lib/errors.ts';

/** Saving a file once causes several events. */
const SETTLE_MS = 50;
const MAX_NAMES = 3;

export class SourceWatch {
  readonly #watchers = new Map<string, FSWatcher>();
  #files: ReadonlySet<string> = new Set();
  #trees: ReadonlySet<string> = new Set();
  #anything = false;
  readonly #changed = new Set<string>();
  #seen = 0;
  #wake: () => void = () => undefined;
  readonly #onAbort = (): void => this.#wake();

  /**
   * Replaces the watched sources. Changes that were not returned yet are kept.
   * @param anything report every change in the folders of the sources
   * @throws BatonError `io` when a folder cannot be watched
   */
  follow(sources: Sources, anything = false): void {
    this.#files = new Set(sources.files);
    this.#trees = new Set(sources.trees);
    this.#anything = anything;
    const folders = new Set([...sources.files.map((file) => dirname(file)), ...sources.trees]);
    for (const [folder, watcher] of this.#watchers) {
      if (folders.has(folder)) continue;
      watcher.close();
      this.#watchers.delete(folder);
    }
    for (const folder of folders) if (!this.#watchers.has(folder)) this.#add(folder);
  }

  #add(folder: string): void {
    try {
      const recursive = this.#trees.has(folder);
      const watcher = watch(folder, { recursive }, (_event, name) => this.#saw(folder, name));
      watcher.on('error', () => undefined);
      this.#watchers.set(folder, watcher);
    } catch (cause) {
      throw new BatonError('io', `cannot watch ${folder} for changes`, {
        hint: 'if the watch limit is reached, raise fs.inotify.max_user_watches',
        cause,
      });
    }
  }

  #saw(folder: string, name: string | null): void {
    const isTree = this.#trees.has(folder);
    const isOurs = this.#anything || name === null || isTree || this.#files.has(join(folder, name));
    // Ignore a local cluster's directory: it changes all the time and would cause an endless loop of deployments.
    if (!isOurs || (name !== null && isTree && isWithinLeftOut(join(folder, name), folder))) return;
    if (this.#changed.size < MAX_NAMES) this.#changed.add(name ?? folder);
    this.#seen++;
    this.#wake();
  }

  /**
   * Waits for a change since the last call, and then until no more changes arrive. Also resolves when the signal is aborted.
   * @returns names of changed files, at most MAX_NAMES
   */
  async settled(signal: AbortSignal): Promise<readonly string[]> {
    if (this.#changed.size === 0) await this.#change(signal);
    for (let seen = -1; seen !== this.#seen && !signal.aborted;) {
      seen = this.#seen;
      await delay(SETTLE_MS, undefined, { signal }).catch(() => undefined);
    }
    const names = [...this.#changed];
    this.#changed.clear();
    return names;
  }

  async #change(signal: AbortSignal): Promise<void> {
    if (signal.aborted) return;
    await new Promise<void>((resolve) => {
      this.#wake = resolve;
      signal.addEventListener('abort', this.#onAbort, { once: true });
    });
    signal.removeEventListener('abort', this.#onAbort);
  }

  close(): void {
    for (const watcher of this.#watchers.values()) watcher.close();
    this.#watchers.clear();
  }
}
