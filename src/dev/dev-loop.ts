/** Deploys the functions of `baton dev`, and again after each change. What does not start changes nothing. */
import type { Described } from '../cli/functions-file.ts';
import type { Sources } from '../packaging/package-function.ts';
import { hostUrl } from '../cli/host-url.ts';
import { prepare } from '../cli/prepare.ts';
import { renderError, type Terminal } from '../cli/terminal.ts';
import type { DevCluster } from './dev-cluster.ts';
import { followLogs } from './dev-output.ts';
import type { DevPlan } from './dev-plan.ts';
import { ErrorNews } from './error-news.ts';
import { SourceWatch } from './source-watch.ts';

/** A function, or the plan itself. */
interface Watched {
  sources: Sources;
  /** Its last generation; 0: none yet. */
  generation: number;
  readonly news: ErrorNews;
}

export class DevLoop {
  readonly #plan: DevPlan;
  readonly #cluster: DevCluster;
  readonly #terminal: Terminal;
  readonly #signal: AbortSignal;
  readonly #watch = new SourceWatch();
  /** By name of the function; that of the plan is empty. */
  readonly #watched = new Map<string, Watched>();
  /** Lines that are true now, and were printed. */
  #told: readonly string[] = [];

  constructor(plan: DevPlan, cluster: DevCluster, terminal: Terminal, signal: AbortSignal) {
    this.#plan = plan;
    this.#cluster = cluster;
    this.#terminal = terminal;
    this.#signal = signal;
  }

  /** Resolves when the signal is aborted. */
  async run(): Promise<void> {
    const signal = this.#signal;
    for (let changed: readonly string[] = []; !signal.aborted; changed = await this.#watch.settled(signal))
      await this.#round(changed);
    this.#watch.close();
  }

  async #round(changed: readonly string[]): Promise<void> {
    const notes: string[] = [];
    let functions: readonly Described[] = [];
    let isBroken = !(await this.#attempt('', changed, async (watched) => {
      try {
        functions = await this.#plan.read();
      } finally {
        watched.sources = { files: this.#plan.files, trees: [] };
        this.#follow(false);
      }
      notes.push(...this.#plan.notes);
      this.#tell(notes);
    }));
    for (const described of functions) {
      const name = String(described.document.name);
      const isDone = await this.#attempt(name, changed, async (watched) => {
        const { document, packaged } = await prepare(described);
        if (packaged?.sources !== undefined && packaged.content !== undefined) {
          watched.sources = packaged.sources;
          this.#follow(isBroken);
          notes.push(...packaged.notices.map((notice) => `${name}: ${notice}`));
          this.#tell(notes);
          await this.#cluster.client.upload(packaged.content, packaged.keys.artifact);
        }
        const options = { ifGeneration: undefined, trial: true };
        const { generation } = await this.#cluster.client.putFunction(document, options);
        this.#serve(name, watched, generation, changed);
      });
      isBroken ||= !isDone;
    }
    this.#told = notes;
    // A file that a function needs may be missing, so any change in the folders triggers another attempt.
    if (isBroken) this.#follow(true);
  }

  /** Prints an error if it is news. @returns whether it worked */
  async #attempt(
    name: string,
    changed: readonly string[],
    work: (watched: Watched) => Promise<void>,
  ): Promise<boolean> {
    const watched = this.#watchedOf(name);
    try {
      await work(watched);
      watched.news.onSuccess();
      return true;
    } catch (error) {
      const text = renderError(error);
      const isNews = watched.news.isNews(text, changed, watched.sources.files);
      if (isNews && !this.#signal.aborted) this.#terminal.err(text);
      return false;
    }
  }

  #watchedOf(name: string): Watched {
    const known = this.#watched.get(name);
    if (known !== undefined) return known;
    const watched = { sources: { files: [], trees: [] }, generation: 0, news: new ErrorNews() };
    this.#watched.set(name, watched);
    if (name !== '') followLogs(this.#cluster.client, name, this.#terminal, this.#signal);
    return watched;
  }

  #follow(anything: boolean): void {
    const all = [...this.#watched.values()].map(({ sources }) => sources);
    const files = all.flatMap((sources) => sources.files);
    this.#watch.follow({ files, trees: all.flatMap(({ trees }) => trees) }, anything);
  }

  #tell(notes: readonly string[]): void {
    for (const note of notes) if (!this.#told.includes(note)) this.#terminal.err(`${note}\n`);
    this.#told = [...this.#told, ...notes];
  }

  #serve(name: string, watched: Watched, generation: number, changed: readonly string[]): void {
    const { generation: before } = watched;
    if (generation === before) return;
    watched.generation = generation;
    const url = `${this.#cluster.url}/function/${name}`;
    const of = changed.length === 0 ? '' : ` (${changed.join(', ')})`;
    this.#terminal.err(before === 0 ? `serving ${url}\n` : `generation ${generation} at ${url}${of}\n`);
    if (before === 0) this.#terminal.out(`${url}\n${hostUrl(url) ?? url}\n`);
  }
}
