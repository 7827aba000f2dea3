/** A label of an invariant means one thing: it is defined once, in the header of a file or in docs/internals/testing.md, and whoever cites one finds it. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const FOLDERS = ['src', 'chaos', 'test', 'bench', 'cluster', 'docs'];
/** Generated code. */
const SKIPPED = /^src\/wire\/gen\//;

/** A line of a file's header, or a row of the table in docs/internals/testing.md. */
const DEFINITION = /^(?: \* {3}|\| )([A-Z]{1,3}\d{1,2}) {2,}\S/gm;
const COMMENT = /\/\*[^]*?\*\/|(?<!:)\/\/.*/g;
const LABEL = /(?<![\w$/.%-])[A-Z]{1,3}\d{1,2}(?![\w$/-])/g;
/** In messages and titles: at the beginning, before a colon, or in brackets. */
const LABEL_IN_TEXT = /(?<=['"`]| \(|\d, )[A-Z]{1,3}\d{1,2}(?=: |, [A-Z]{1,3}\d|\))/g;
/** They look like labels: an engine, a hash, the first bytes of a file, Cloudflare's database, and Amazon's storage. */
const OTHERS = new Set(['V8', 'MD5', 'BTT1', 'BTT2', 'D1', 'S3']);

function citations(path: string, text: string): Set<string> {
  const prose = path.endsWith('.md') ? [text.replaceAll(/`[^`]*`/g, '')] : (text.match(COMMENT) ?? []);
  return new Set([...prose.flatMap((part) => part.match(LABEL) ?? []), ...(text.match(LABEL_IN_TEXT) ?? [])]);
}

/** @returns what is wrong, a line each */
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
    for (const label of citations(path, text)) {
      if (!defined.has(label) && !OTHERS.has(label))
        wrong.push(`${path} cites ${label}, which is not defined`);
    }
  }
  return wrong;
}

function readTree(): Map<string, string> {
  const files = new Map<string, string>();
  for (const folder of FOLDERS) {
    for (const name of readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })) {
      const path = `${folder}/${name}`;
      if (/\.(?:ts|md)$/.test(path) && !SKIPPED.test(path))
        files.set(path, readFileSync(join(root, path), 'utf8'));
    }
  }
  return files;
}

describe('labels of invariants', () => {
  test('are defined once in the whole tree, and each that is cited is defined', () => {
    expect(check(readTree())).toEqual([]);
  });

  test('fail the check when they are defined twice, or cited and not defined', () => {
    // Put together here, so that the check of the tree does not take them for citations.
    const [one, two] = ['ZZ', 'ZY'].map((prefix) => `${prefix}1`);
    const header = `/**\n * A file.\n *\n *   ${one}  it holds.\n */\n`;
    const files = { 'a.ts': header, 'b.ts': header, 'c.ts': `/** ${two} */`, 'd.ts': `it('holds (${two})')` };
    expect(check(new Map(Object.entries(files)))).toEqual([
      `${one} is defined in a.ts and in b.ts`,
      `c.ts cites ${two}, which is not defined`,
      `d.ts cites ${two}, which is not defined`,
    ]);
  });
});
