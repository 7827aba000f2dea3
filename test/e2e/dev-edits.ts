/** Edits a project at random under `baton dev`, and compares each response with that of a model. */
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { prng, type Prng } from '../../src/lib/prng.ts';
import { Folder } from '../unit/cli/folder.ts';
import { DevProcess } from './dev-process.ts';
import { http, until } from './harness.ts';

const PROJECT = `functions:
  - { name: handler, path: handler/src/main.mjs }
  - { name: server, path: server, command: [node, src/main.mjs], volumes: ['rows:rows.txt:file'] }
  - name: built
    path: built
    build: rm -rf dist && cp -R src dist && echo seed > rows.txt
    command: [node, dist/main.mjs]
    volumes: ['rows:rows.txt:file']
`;
const SERVER = `import { appendFileSync, readFileSync } from 'node:fs';
import { createServer } from 'node:http';
createServer(({ method, url }, response) => {
  if (method === 'POST') appendFileSync('rows.txt', 'row\\n');
  response.end(url === '/rows' ? readFileSync('rows.txt') : text);
}).listen(process.env.PORT);`;
const NAMES = ['handler', 'server', 'built'] as const;
const MISTAKES = ['export default +;', 'throw new Error("at load"); export default 0;'];

/** The sources of one function. */
class Sources {
  readonly name: string;
  /** Of the last sources that worked. */
  good = '';
  readonly #folder: Folder;
  readonly #random: Prng;
  /** By path: a module's number, or its mistake. */
  readonly #files = new Map<string, number | string>();
  #imports: readonly string[] = [];
  #count = 0;

  constructor(name: string, folder: Folder, random: Prng) {
    this.name = name;
    this.#folder = folder;
    this.#random = random;
    this.#import([]);
  }

  /** The response after a fresh start. Undefined: that fails. */
  get fresh(): string | undefined {
    const values = this.#imports.map((path) => this.#files.get(path));
    return values.every((value) => typeof value === 'number') ? values.join() : undefined;
  }

  /** Changes one file or folder. @returns a description */
  edit(): string {
    const broken = this.#imports.find((path) => typeof this.#files.get(path) !== 'number');
    const used = this.#imports.filter((path) => this.#files.has(path));
    if (broken !== undefined && this.#random.below(3) > 0) return this.#repair(broken);
    const path = used[this.#random.below(used.length + 1)];
    if (path === undefined) return this.#import([...this.#imports, this.#newPath()]);
    const edits = [
      () => this.#set(path, ++this.#count),
      () => this.#set(path, MISTAKES[this.#random.below(MISTAKES.length)] ?? ''),
      () => this.#move(path),
      () => this.#delete(path),
    ];
    return edits[this.#random.below(edits.length)]?.() ?? '';
  }

  #repair(broken: string): string {
    const moved = [...this.#files.keys()].find((path) => !this.#imports.includes(path));
    const choice = this.#random.below(4);
    if (choice > 1) return this.#set(broken, ++this.#count);
    const others = this.#imports.filter((path) => path !== broken);
    return this.#import(moved === undefined || choice === 0 ? others : [...others, moved]);
  }

  #newPath(): string {
    return `d${++this.#count}/${this.#random.below(2) === 0 ? 'inner/' : ''}index.mjs`;
  }

  #at(path: string): string {
    return this.#folder.at(`${this.name}/src/${path}`);
  }

  #import(paths: readonly string[]): string {
    this.#imports = paths;
    const lines = paths.map((path, i) => `import m${i} from './${path}';`);
    const text = `const text = [${paths.map((_, i) => `m${i}`).join()}].join();`;
    this.#save(
      'main.mjs',
      [...lines, text, this.name === 'handler' ? 'export default () => text;' : SERVER].join('\n'),
    );
    return `import ${paths.join(' ')}`;
  }

  #set(path: string, value: number | string): string {
    this.#files.set(path, value);
    this.#save(path, typeof value === 'number' ? `export default ${value};` : value);
    return `write ${path}: ${value}`;
  }

  #move(path: string): string {
    const target = path.replace(/^d\d+/, `d${++this.#count}`);
    renameSync(this.#at(path.split('/')[0] ?? ''), this.#at(`d${this.#count}`));
    this.#files.set(target, this.#files.get(path) ?? '').delete(path);
    return `move ${path} to ${target}`;
  }

  #delete(path: string): string {
    rmSync(this.#at(this.#random.below(2) === 0 ? path : (path.split('/')[0] ?? '')), { recursive: true });
    this.#files.delete(path);
    return `delete ${path}`;
  }

  /** In place, by a rename, or after a backup as Vim does it. */
  #save(path: string, text: string): void {
    const file = this.#at(path);
    const way = this.#random.below(3);
    mkdirSync(dirname(file), { recursive: true });
    if (way === 2 && existsSync(file)) renameSync(file, `${file}~`);
    writeFileSync(way === 1 ? `${file}___jb_tmp___` : file, text);
    if (way === 1) renameSync(`${file}___jb_tmp___`, file);
    rmSync(`${file}~`, { force: true });
  }
}

export async function playEdits(seed: number, count: number): Promise<void> {
  const random = prng(seed);
  const [folder, cache] = [new Folder(), new Folder()];
  folder.write({ 'baton.yaml': PROJECT, 'server/rows.txt': 'own\n', 'built/rows.txt': 'own\n' });
  const all = NAMES.map((name) => new Sources(name, folder, random.fork(name)));
  const dev = new DevProcess([], { cwd: folder.path, env: { BATON_BUILD_CACHE: cache.path } });
  onTestFinished(() => dev.stop().finally(() => [folder, cache].forEach((one) => one.remove())));
  const urls = await dev.urls(NAMES.length);
  for (const url of urls.slice(1)) await http(url, { method: 'POST' });
  const history = [`seed ${seed}`];
  for (let step = 0; step < count; step++) {
    const [sources, url = ''] = [all[step % all.length] as Sources, urls[step % all.length]];
    dev.errors = '';
    history.push(`${sources.name}: ${sources.edit()}`);
    const { fresh } = sources;
    const serves = async (): Promise<boolean> => (await http(url)).body === sources.good;
    sources.good = fresh ?? sources.good;
    const isPrinted = (): boolean => new RegExp(`^baton: .*${sources.name}`, 'm').test(dev.errors);
    await until(history.join('\n'), fresh === undefined ? isPrinted : serves);
    expect(await serves(), history.join('\n')).toBe(true);
  }
  for (const [i, name] of NAMES.entries()) {
    if (name === 'handler') continue;
    const rows = [(await http(`${urls[i]}/rows`)).body, readFileSync(folder.at(`${name}/rows.txt`), 'utf8')];
    expect(rows, name).toEqual(['own\nrow\n', 'own\nrow\n']);
  }
}
