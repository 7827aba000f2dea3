/**
 * Marks a program (a function that a command starts) if it sets the options of Node or Java itself, in its
 * own code, a start script or an env file. Workers usually size a program's heap to fit its memory limit, but
 * leave the heap of a marked program alone. The mark is an empty file in the artifact (`OWN_HEAP_FILE`).
 * finish.ts calls this.
 */
import { basename, dirname, extname, relative } from 'node:path';
import { ADAPTER_DIRECTORY, INTERPRETER_DIRECTORY } from '../../lib/formats.ts';
import { heapSettingIn, heapSettingInCommand, OWN_HEAP_FILE } from '../../lib/own-heap.ts';
import { IN_PACKAGE, type Entry } from '../select/entries.ts';
import type { Plan } from '../select/plan.ts';
import { factOf } from '../common/file-facts.ts';
import { headOf } from '../../sources/source.ts';
import { statOf } from '../../sources/paths.ts';
import { CODE, findInOwnCode, isAuxiliary } from './own-code.ts';
import { ANY_SHELL_SCRIPT } from '../common/commands/languages.ts';
import { scriptsIn } from '../recognize/scripts/names.ts';
import { scriptsRunBy } from '../recognize/scripts/words.ts';
import { ANY_ENV_FILE, LOOSE_TEMPLATE } from '../common/env-names.ts';

export interface HeapSearch {
  /** The shell lines of the function's release command and background processes. */
  readonly taskLines: readonly string[];
  /** The files that the function's settings and variables were read from. */
  readonly settingFiles: readonly string[];
  /** The directory in which a build has run. */
  readonly builtIn?: string | undefined;
}

/** A file, a command or a script of package.json, and the setting that it mentions. */
type Mention = readonly [shown: string, setting: string | undefined];

/**
 * The bytes that are read of a file. They are many, because a bundle has the project's own code at its end.
 */
const READ_BYTES = 67_108_864;
const DOCUMENT = /\.(?:mdx?|rst|adoc|txt|html?)$/;

/**
 * Adds the mark and a notice if the program mentions such a setting.
 * @param path the project's directory before any build, or its only file
 */
export function withOwnHeapMark(plan: Plan, path: string, search: HeapSearch): Plan {
  if (plan.runtime !== 'program') return plan;
  for (const [shown, setting] of mentionsIn(plan, path, search)) {
    if (setting === undefined) continue;
    const others = plan.entries.filter((entry) => entry.path !== OWN_HEAP_FILE);
    return {
      ...plan,
      entries: [...others, { kind: 'text', path: OWN_HEAP_FILE, text: Buffer.alloc(0) }],
      notices: [
        ...plan.notices,
        `baton does not fit its heap into memoryLimit, because ${shown} mentions ${setting}`,
      ],
    };
  }
  return plan;
}

/**
 * Yields the places that may mention a heap setting. It is lazy, so the search of the whole code, which comes
 * last, runs only if nothing was found before.
 */
function* mentionsIn(plan: Plan, path: string, search: HeapSearch): Generator<Mention> {
  yield ['its start command', heapSettingInCommand(plan.command)];
  const files = packagedFiles(plan.entries);
  const start = followStart([plan.command.join(' '), ...search.taskLines], files);
  yield* start.mentions;
  for (const [name, file] of files) if (isEnvFile(name)) yield [name, settingIn(file)];
  for (const file of search.settingFiles)
    if (isEnvFile(basename(file))) yield [basename(file), settingIn(file)];
  const { builtIn } = search;
  const code = { path, builtIn, sources: plan.sources, startTexts: start.texts };
  const file = findInOwnCode(code, (one) => settingIn(one) !== undefined);
  if (file === undefined) return;
  const base = file.startsWith(path) || builtIn === undefined ? path : builtIn;
  yield [relative(statOf(path)?.isFile() === true ? dirname(path) : base, file), settingIn(file)];
}

/**
 * Returns the artifact's files without dependencies, as a map from the path in the artifact to that on the
 * disk.
 */
function packagedFiles(entries: readonly Entry[]): ReadonlyMap<string, string> {
  const isForeign = (path: string): boolean =>
    IN_PACKAGE.test(path) || path.includes(ADAPTER_DIRECTORY) || path.includes(INTERPRETER_DIRECTORY);
  return new Map(
    entries.flatMap((entry) =>
      entry.kind === 'file' && !isForeign(entry.path) ? [[entry.path, entry.source]] : [],
    ),
  );
}

function isEnvFile(path: string): boolean {
  const name = basename(path);
  return (
    ANY_ENV_FILE.test(name) &&
    ![LOOSE_TEMPLATE, DOCUMENT, CODE].some((other) => other.test(name)) &&
    !isAuxiliary(path)
  );
}

/**
 * Searches the scripts and files that these commands name, and those that their shell scripts name in turn.
 */
function followStart(
  commands: readonly string[],
  files: ReadonlyMap<string, string>,
): { readonly mentions: readonly Mention[]; readonly texts: readonly string[] } {
  const isManifest = (name: string): boolean => basename(name) === 'package.json';
  const unvisited = new Map([...files].filter(([name]) => !isManifest(name) && !DOCUMENT.test(name)));
  const scripts = [...files]
    .filter(([name]) => isManifest(name) && !isAuxiliary(name))
    .flatMap(([, file]) => scriptsIn(dirname(file)));
  const mentions: Mention[] = [];
  const texts = new Set(commands);
  for (const text of texts) {
    for (const [name, line] of scriptsRunBy(text, scripts)) {
      mentions.push([`the script ${name}`, heapSettingIn(line)]);
      texts.add(line);
    }
    // The default in ${FILE:-name} is a word too.
    const words = new Set(text.split(/:-|[^\p{L}\p{N}_.:@+-]+/u));
    for (const [name, file] of unvisited) {
      if (!isNamed(name, words)) continue;
      unvisited.delete(name);
      mentions.push([name, settingIn(file)]);
      if (extname(name) === '.sh' || ANY_SHELL_SCRIPT.test(headOf(file)))
        texts.add(textOf(file).replaceAll(/^\s*#.*/gm, ''));
    }
  }
  return { mentions, texts: [...texts] };
}

/**
 * Whether the words name a file. A script may compute a file's directory, so the base name is enough. An
 * auxiliary file needs its directory too, because `node server.js` does not mean examples/server.js.
 */
function isNamed(path: string, words: ReadonlySet<string>): boolean {
  const parts = isAuxiliary(path) ? path.split('/').slice(-2) : [basename(path)];
  return parts.every((part) => words.has(part));
}

function settingIn(file: string): string | undefined {
  return factOf('heap setting', file, () => heapSettingIn(textOf(file)) ?? '') || undefined;
}

/**
 * Returns a file's text. It is empty for a binary file, such as a copy of Node itself or an archive with
 * Java's libraries, whose mentions do not count.
 */
function textOf(file: string): string {
  const size = statOf(file)?.size ?? 0;
  return size === 0 || headOf(file).includes('\0') ? '' : headOf(file, Math.min(size, READ_BYTES));
}
