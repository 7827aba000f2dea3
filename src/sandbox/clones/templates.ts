/**
 * A worker's templates by revision, and the reasons why other revisions are booted instead. The worker's core
 * decides when a template ends.
 */
import { createHash } from 'node:crypto';
import { canonicalSpec } from '../../core/model/canonical.ts';
import { explain } from '../../lib/errors.ts';
import type { SandboxId } from '../../lib/ids.ts';
import { limits } from '../../lib/limits.ts';
import type { SandboxExit, StartRequest } from '../../ports/sandbox-driver.ts';
import type { Clock } from '../../ports/system.ts';
import type { MemoryWatch } from '../process/memory/memory-watch.ts';
import type { Places } from '../process/place.ts';
import type { SandboxLifecycle } from '../process/sandbox-lifecycle.ts';
import type { Clone } from './clone.ts';
import { obstacleInSpec } from './obstacles.ts';
import { Template } from './template.ts';

/** A start whose template ends under it gets one new template, and is booted after that. */
const ATTEMPTS = 2;
const SUFFIX = '-template';
const ID_CHARACTERS = 63;

export interface TemplatesOptions {
  readonly places: Places;
  readonly clock: Clock;
  readonly memory: MemoryWatch;
  readonly startTimeoutMs: number;
  readonly onExit: (exit: SandboxExit) => void;
  readonly onMemory: (template: SandboxId, usedMiB: number) => void;
}

export interface Forking {
  readonly clone: Clone;
  readonly template: Template;
  /** The wait for the template to load. */
  readonly waitedMs: number;
}

interface Entry {
  readonly template: Template;
  /** Resolves with its obstacle, if it has one. */
  readonly loaded: Promise<string | undefined>;
  /** Those that wait for it, and its clones. */
  readonly sandboxes: Set<SandboxLifecycle>;
  /** The worker's core knows it, and will end it. */
  isAnnounced: boolean;
}

export class Templates {
  readonly #options: TemplatesOptions;
  readonly #byRevision = new Map<string, Entry>();
  /** Until their jails are removed. */
  readonly #byId = new Map<SandboxId, Entry>();
  /** The oldest first. */
  readonly #obstacles = new Map<string, { readonly reason: string; readonly untilMs: number }>();
  #count = 0;
  #isClosed = false;

  constructor(options: TemplatesOptions) {
    this.#options = options;
  }

  /** @returns a clone that waits for its first command, or the reason why the sandbox must be booted */
  async fork(request: StartRequest, lifecycle: SandboxLifecycle): Promise<Forking | string> {
    const { places, clock } = this.#options;
    let obstacle = obstacleInSpec(request.spec) ?? places.obstacleToClones;
    if (obstacle !== undefined) return obstacle;
    const key = keyOf(request);
    const beganMs = clock.now();
    for (let attempt = 0; attempt < ATTEMPTS && !this.#isClosed && !lifecycle.isEnding; attempt++) {
      const known = this.#obstacles.get(key);
      if (known !== undefined && known.untilMs > clock.now()) return known.reason;
      const entry = this.#entryFor(key, request);
      this.#join(entry, lifecycle);
      obstacle = await entry.loaded;
      if (obstacle !== undefined) return obstacle;
      const { template } = entry;
      const waitedMs = clock.now() - beganMs;
      try {
        for (const { stream, text } of template.takeOutput()) lifecycle.log(stream, text);
        return { clone: await template.fork(), template, waitedMs };
      } catch (error) {
        obstacle = `a fork has failed: ${explain(error)}`;
      }
    }
    return obstacle ?? 'it is stopping';
  }

  /** The first process of the template for which this start waits. */
  loaderOf(request: StartRequest): number | undefined {
    return request.spec.clone === true
      ? this.#byRevision.get(keyOf(request))?.template.runtimePid
      : undefined;
  }

  /** A clone of it is ready, and tells the worker's core of it. @returns false: it has ended */
  announce({ id, isOver }: Template): boolean {
    const entry = this.#byId.get(id);
    if (entry !== undefined) entry.isAnnounced = true;
    return !isOver;
  }

  /** The ordinary boot has failed too, so the template's failure was not about cloning. */
  forgetObstacle(request: StartRequest): void {
    this.#obstacles.delete(keyOf(request));
  }

  end(id: SandboxId): void {
    this.#byId.get(id)?.template.end('killed');
  }

  /** Resolves when their clones have ended too. */
  async close(): Promise<void> {
    this.#isClosed = true;
    const all = Array.from(this.#byId.values(), ({ template }) => template);
    for (const template of all) template.end('the worker stopped');
    await Promise.all(all.map(({ closed }) => closed));
  }

  #join(entry: Entry, lifecycle: SandboxLifecycle): void {
    entry.sandboxes.add(lifecycle);
    void lifecycle.over.then(() => this.#leave(entry, lifecycle));
  }

  #leave(entry: Entry, lifecycle: SandboxLifecycle): void {
    entry.sandboxes.delete(lifecycle);
    if (entry.sandboxes.size > 0 || entry.isAnnounced) return;
    entry.template.end('no sandbox waits for it');
  }

  #entryFor(key: string, request: StartRequest): Entry {
    const present = this.#byRevision.get(key);
    if (present?.template.isOver === false) return present;
    const suffix = `${SUFFIX}${++this.#count}`;
    const id = (request.sandbox.slice(suffix.length - ID_CHARACTERS).replace(/^-+/, '') +
      suffix) as SandboxId;
    const sandboxes = new Set<SandboxLifecycle>();
    const onHint = (text: string): void => [...sandboxes].at(-1)?.log('stderr', text);
    const template = new Template(id, request, { ...this.#options, onHint });
    const entry = { template, loaded: this.#load(key, template, sandboxes), sandboxes, isAnnounced: false };
    this.#byRevision.set(key, entry);
    this.#byId.set(id, entry);
    void template.ended.then((reason) => this.#onEnded(key, entry, reason));
    void template.closed.then(() => this.#byId.delete(id));
    return entry;
  }

  async #load(key: string, template: Template, waiting: ReadonlySet<unknown>): Promise<string | undefined> {
    const { memory, onMemory } = this.#options;
    const obstacle = await template.load();
    if (obstacle !== undefined) {
      if (waiting.size > 0) this.#remember(key, obstacle);
      return obstacle;
    }
    template.protect(memory.usableMiB);
    // Like a paused sandbox, it is measured once.
    const unwatch = memory.add({
      pid: template.pid,
      limitMiB: Number.POSITIVE_INFINITY,
      count: () => template.usedMiB(),
      onOver: () => undefined,
      onMeasured: (usedMiB) => onMemory(template.id, usedMiB),
      isPaused: () => true,
    });
    void template.ended.then(unwatch);
    return undefined;
  }

  #remember(key: string, reason: string): void {
    this.#obstacles.delete(key);
    this.#obstacles.set(key, { reason, untilMs: this.#options.clock.now() + limits.cloneRetryMs });
    const [oldest = key] = this.#obstacles.keys();
    if (this.#obstacles.size > limits.sandboxesPerWorker) this.#obstacles.delete(oldest);
  }

  #onEnded(key: string, entry: Entry, reason: string): void {
    if (this.#byRevision.get(key) === entry) this.#byRevision.delete(key);
    if (entry.isAnnounced)
      this.#options.onExit({ sandbox: entry.template.id, reason, exit: { cause: 'stopped' }, log: '' });
  }
}

/**
 * All that a template was started with. It is a hash, because that includes secrets. A trial does not know
 * its function's uid yet.
 */
function keyOf({
  name,
  number,
  generation,
  isLimited,
  artifactDir,
  spec,
  secrets = [],
}: StartRequest): string {
  const values = secrets.map(({ value }) => Buffer.from(value).toString('base64'));
  const parts = [name, number, generation, isLimited, artifactDir, canonicalSpec(spec), ...values];
  return createHash('sha256').update(parts.join('\n')).digest('base64');
}
