/** Watches the sources of a function. It watches folders and compares names, because editors replace files. Node's recursive watch would visit every installed package. */
import { statSync, watch, type FSWatcher } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { systemClock } from '../adapters/system/clock.ts';
import { sleep } from '../lib/waiting.ts';
import type { Sources } from '../packaging/artifact/plan.ts';
import { contains, isLeftOut } from '../packaging/files/left-out.ts';
import { BatonError } from '../lib/errors.ts';
import { isOutput, watchedIn } from './watched-files.ts';

/** Saving a file once causes several events. */
const SETTLE_MS = 50;
/** A program may write to its directory without a pause. */
const MAX_SETTLES = 20;
const MAX_NAMES = 3;

export class SourceWatch {
  readonly #watchers = new Map<string, { readonly watcher: FSWatcher; readonly identity: string }>();
  #files: ReadonlySet<string> = new Set();
  /** Folders in which every entry counts. */
  #trees: ReadonlySet<string> = new Set();
  #roots: readonly string[] = [];
  #isData: (path: string) => boolean = () => false;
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
    const trees = sources.trees.map(watchedIn);
    // Those of trees too: a link may lead to a file elsewhere.
    this.#files = new Set([...sources.files, ...trees.flatMap(({ files }) => files)]);
    this.#trees = new Set(trees.flatMap(({ directories }) => directories));
    this.#roots = sources.trees;
    this.#isData = (path) => !anything && trees.some(({ isData }) => isData(path));
    this.#anything = anything;
    const folders = new Set([...[...this.#files].map((file) => dirname(file)), ...this.#trees]);
    for (const [folder, { watcher, identity }] of this.#watchers) {
      if (folders.has(folder) && identity === identityOf(folder)) continue;
      watcher.close();
      this.#watchers.delete(folder);
    }
    for (const folder of folders) if (!this.#watchers.has(folder)) this.#add(folder);
  }

  #add(folder: string): void {
    try {
      const identity = identityOf(folder);
      const watcher = watch(folder, (_event, name) => this.#saw(folder, name));
      watcher.on('error', () => undefined);
      this.#watchers.set(folder, { watcher, identity });
    } catch (cause) {
      if (['ENOENT', 'EACCES'].includes((cause as NodeJS.ErrnoException).code ?? '')) return;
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
    const path = join(folder, name ?? '');
    if (
      !isOurs ||
      (isTree && !this.#files.has(path) && (isOutput(path) || isLeftOut(path) || this.#isData(path)))
    )
      return;
    const tree = this.#roots.find((root) => contains(root, path));
    if (this.#changed.size < MAX_NAMES)
      this.#changed.add(name === null ? folder : relative(tree ?? folder, path));
    this.#seen++;
    this.#wake();
  }

  /**
   * Waits for a change since the last call, and then until no more changes arrive. Also resolves when the signal is aborted.
   * @returns names of changed files, at most MAX_NAMES
   */
  async settled(signal: AbortSignal): Promise<readonly string[]> {
    if (this.#changed.size === 0) await this.#change(signal);
    for (let [seen, n] = [-1, 0]; seen !== this.#seen && n < MAX_SETTLES && !signal.aborted; n++) {
      seen = this.#seen;
      await sleep(systemClock, SETTLE_MS, signal);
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
    for (const { watcher } of this.#watchers.values()) watcher.close();
    this.#watchers.clear();
  }
}

/** A build may delete a folder and create it again, and the watcher stays with the deleted one. */
function identityOf(folder: string): string {
  const stat = statSync(folder, { throwIfNoEntry: false });
  return `${stat?.ino} ${stat?.birthtimeMs}`;
}
