/**
 * Notices that a worker ended with lines unsaved. The file `running` exists from its start to its clean end,
 * has the time of the last save, and lists the sandboxes. The next start renames it to
 * `FROM-TO-CURSOR.crash`, which needs no free space.
 */
import { mkdir, readdir, readFile, rename, rm, stat, utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { DiscardedLines } from '../../core/model/messages/query.ts';
import type { OpenSandbox } from '../../core/worker/log-buffer.ts';
import { functionUid, sandboxId } from '../../lib/ids.ts';
import type { CrashMarker } from '../../ports/output-file.ts';

const CRASH_NAME = /^(\d+)-(\d+)-(\d+)\.crash$/;
/** Sandbox, uid, function and revision. A crash may leave an incomplete line. */
const LISTED = /^([a-z\d](?:[a-z\d-]{0,61}[a-z\d])?) ([1-9]\d*) (\S+) (\d+)\n/gm;
/**
 * If the machine crashed, saved lines are lost too: by default, Linux writes them to the disk within this
 * time.
 */
const PAGE_CACHE_MS = 35_000;
/** Beyond this, the oldest periods are joined. */
const MAX_CRASHES = 32;

type Period = Pick<DiscardedLines, 'fromMs' | 'toMs' | 'cursor'>;

export class CrashFiles implements CrashMarker {
  readonly #folder: string;
  readonly #marker: string;
  /** Oldest first. */
  #periods: Period[] = [];
  #savedMs = 0;
  #listed = '';

  constructor(folder: string) {
    this.#folder = folder;
    this.#marker = join(folder, 'running');
  }

  /** Nobody knows the functions or the number of the lines. */
  get discarded(): DiscardedLines[] {
    return this.#periods.map((period) => ({ uid: functionUid(0), reason: 'crash', lines: 0, ...period }));
  }

  async begin(wallMs: number, cursor: number): Promise<OpenSandbox[]> {
    await mkdir(this.#folder, { recursive: true, mode: 0o700 });
    this.#periods = (await readdir(this.#folder)).flatMap(periodsOf).sort((a, b) => a.cursor - b.cursor);
    const left = await stat(this.#marker).catch(() => undefined);
    const listed = await readFile(this.#marker, 'utf8').catch(() => '');
    if (left !== undefined) {
      // The clock may have been set back.
      const fromMs = Math.max(1, Math.round(Math.min(left.mtimeMs, wallMs)) - PAGE_CACHE_MS);
      const period = { fromMs, toMs: Math.ceil(wallMs), cursor: Math.floor(cursor) };
      this.#periods.push(period);
      await rename(this.#marker, this.#pathOf(period));
    }
    const [oldest, next] = this.#periods;
    if (this.#periods.length > MAX_CRASHES && oldest !== undefined && next !== undefined) {
      const joined = { ...next, fromMs: Math.min(oldest.fromMs, next.fromMs) };
      this.#periods.splice(0, 2, joined);
      await rename(this.#pathOf(next), this.#pathOf(joined));
      await rm(this.#pathOf(oldest), { force: true });
    }
    await this.savedUntil(wallMs);
    return [...listed.matchAll(LISTED)].map(([, sandbox = '', uid, name = '', revision]) => ({
      sandbox: sandboxId(sandbox),
      uid: functionUid(Number(uid)),
      name,
      revision: Number(revision) || undefined,
    }));
  }

  async list(sandboxes: readonly OpenSandbox[]): Promise<void> {
    const text = sandboxes
      .map(({ sandbox, uid, name, revision = 0 }) => `${sandbox} ${uid} ${name} ${revision}\n`)
      .join('');
    if (text === this.#listed) return;
    this.#listed = await writeFile(this.#marker, text, { mode: 0o600 }).then(
      () => text,
      () => '',
    );
    // The write has changed the file's time.
    await this.savedUntil(this.#savedMs);
  }

  async savedUntil(wallMs: number): Promise<void> {
    this.#savedMs = wallMs;
    const touch = (): Promise<void> => utimes(this.#marker, wallMs / 1_000, wallMs / 1_000);
    await touch()
      .catch(() => writeFile(this.#marker, '', { mode: 0o600 }).then(touch))
      .catch(() => undefined);
  }

  end(): Promise<void> {
    return rm(this.#marker, { force: true });
  }

  async forgetBefore(wallMs: number): Promise<void> {
    const old = this.#periods.filter(({ toMs }) => toMs < wallMs);
    this.#periods = this.#periods.filter((period) => !old.includes(period));
    for (const period of old) await rm(this.#pathOf(period), { force: true });
  }

  #pathOf({ fromMs, toMs, cursor }: Period): string {
    return join(this.#folder, `${fromMs}-${toMs}-${cursor}.crash`);
  }
}

function periodsOf(name: string): Period[] {
  const [fromMs, toMs = 0, cursor = 0] = CRASH_NAME.exec(name)?.slice(1).map(Number) ?? [];
  return fromMs === undefined ? [] : [{ fromMs, toMs, cursor }];
}
