/**
 * A label, such as LF1, is the code of a rule. It is defined once, in the header of a file. Only that file
 * and tests may cite it: other readers would have to look it up, so they get the reason in words. No comment
 * is only a label.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const FOLDERS = ['src', 'chaos', 'test', 'bench', 'cluster', 'dashboard/src', 'docs'];
const DOCUMENTS = ['ARCHITECTURE.md', 'CONTRIBUTING.md', 'README.md'];
/** Generated code. */
const SKIPPED = /^src\/wire\/gen\//;
/** These check the rules of other files, and name them in their failures. */
const TESTS = /^(?:test|chaos)\//;

/** A line of a file's header. */
const DEFINITION = /^ \* {3}([A-Z]{1,3}\d{1,2}) {2,}\S/gm;
/** Line comments that follow each other are one comment. */
const COMMENT = /\/\*[^]*?\*\/|(?<!:)\/\/.*(?:\n *\/\/.*)*/g;
const LABEL = /(?<![\w$/.%-])[A-Z]{1,3}\d{1,2}(?![\w$/-])/g;
/** In messages and titles: at the beginning, before a colon, or in brackets. */
const LABEL_IN_TEXT = /(?<=['"`]| \(|\d, )[A-Z]{1,3}\d{1,2}(?=: |, [A-Z]{1,3}\d|\))/g;
/**
 * They look like labels: an engine, a hash, the first bytes of a file, Cloudflare's database, and Amazon's
 * storage.
 */
const OTHERS = new Set(['V8', 'MD5', 'BTT1', 'BTT2', 'D1', 'S3']);
/** Cloudflare's storage has the name of a recovery property. */
const CLOUDFLARE_STORAGE = /\bR2\b(?<=\b(?:Cloudflare|D1|KV)\b.*)/g;
/** Words that only join labels, or name their file. */
const FILLER = /[\w/.-]+\.ts\b|\b(?:also|and|in|of|or|see|to)\b/gi;

function proseOf(path: string, text: string): string[] {
  const parts = path.endsWith('.md') ? [text.replaceAll(/`[^`]*`/g, '')] : (text.match(COMMENT) ?? []);
  return parts.map((part) => part.replaceAll(CLOUDFLARE_STORAGE, ''));
}

function labelsIn(text: string, pattern: RegExp = LABEL): string[] {
  return (text.match(pattern) ?? []).filter((label) => !OTHERS.has(label));
}

function isOnlyLabels(comment: string): boolean {
  return labelsIn(comment).length > 0 && !/[a-z]/i.test(comment.replaceAll(LABEL, '').replaceAll(FILLER, ''));
}

/** @returns the mistakes, a line each */
function check(files: ReadonlyMap<string, string>): string[] {
  const wrong: string[] = [];
  const defined = new Map<string, string>();
  for (const [path, text] of files) {
    for (const [, label = ''] of text.matchAll(DEFINITION)) {
      const first = defined.get(label);
      if (first !== undefined) wrong.push(`${label} is defined in ${first} and in ${path}`);
      defined.set(label, path);
    }
  }
  for (const [path, text] of files) {
    const prose = proseOf(path, text);
    const inMessages = path.endsWith('.md') ? [] : labelsIn(text, LABEL_IN_TEXT);
    for (const label of new Set([...prose.flatMap((part) => labelsIn(part)), ...inMessages])) {
      const home = defined.get(label);
      if (home === undefined) wrong.push(`${path} cites ${label}, which is not defined`);
      else if (home !== path && !TESTS.test(path))
        wrong.push(`${path} cites ${label} of ${home}: write the reason in words`);
    }
    for (const comment of prose.filter(isOnlyLabels))
      wrong.push(`${path} has a comment that is only a label: ${comment}`);
  }
  return wrong;
}

function readTree(): Map<string, string> {
  const paths = FOLDERS.flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' }).map((name) => `${folder}/${name}`),
  ).filter((path) => /\.(?:tsx?|md)$/.test(path) && !SKIPPED.test(path));
  return new Map([...DOCUMENTS, ...paths].map((path) => [path, readFileSync(join(root, path), 'utf8')]));
}

describe('labels of rules', () => {
  // Put together here, so that the check of the tree does not take them for citations.
  const [one, two] = ['ZZ', 'ZY'].map((prefix) => `${prefix}1`);
  const header = `/**\n * A file.\n *\n *   ${one}  it holds.\n */\n`;
  const checkFiles = (files: Record<string, string>): string[] => check(new Map(Object.entries(files)));

  test('are defined once, cited only in their own file and in tests, and never a whole comment', () => {
    expect(check(readTree())).toEqual([]);
  });

  test('fail the check when they are defined twice, or cited and not defined', () => {
    const files = {
      'test/a.ts': header,
      'test/b.ts': header,
      'c.ts': `/** It holds (${two}). */`,
      'd.ts': `it('holds (${two})')`,
    };
    expect(checkFiles(files)).toEqual([
      `${one} is defined in test/a.ts and in test/b.ts`,
      `c.ts cites ${two}, which is not defined`,
      `d.ts cites ${two}, which is not defined`,
    ]);
  });

  test.each([
    ['src/b.ts', `// It holds (${one} of a.ts).`],
    ['src/b.ts', `assert(holds, '${one}: it holds');`],
    ['bench/b.ts', `/** It holds (${one}). */`],
    ['README.md', `It holds, by ${one}.`],
  ])('fail the check when %s cites that of another file: %s', (path, text) => {
    expect(checkFiles({ 'src/a.ts': header, [path]: text })).toEqual([
      `${path} cites ${one} of src/a.ts: write the reason in words`,
    ]);
  });

  test.each([`/** ${one} */`, `// ${one}.`, `/** ${one} and ${one}. */`, `// See ${one} in a.ts.`])(
    'fail the check when a comment has nothing else: %s',
    (comment) => {
      expect(checkFiles({ 'src/a.ts': header + comment, 'test/b.ts': comment })).toEqual([
        `src/a.ts has a comment that is only a label: ${comment}`,
        `test/b.ts has a comment that is only a label: ${comment}`,
      ]);
    },
  );

  test('pass the check beside words, in their own file and in tests', () => {
    const comment = `// It holds\n// (${one}).`;
    const files = { 'src/a.ts': header + comment, 'test/b.ts': comment, 'chaos/c.ts': comment };
    expect(checkFiles(files)).toEqual([]);
  });
});
