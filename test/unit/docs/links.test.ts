/**
 * References to the manual resolve: links between Markdown files, names in source files, the index, and the
 * sections that tests run.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import { describe, expect, it } from 'vitest';
import { manifestOf } from '../../../src/hosting/host/releases/package-copy.ts';
import { packageRoot } from '../../../src/hosting/package-root.ts';
import { PROJECT_PAGE, stepsByHeading } from '../../e2e/project-steps.ts';
import { tutorialSteps } from '../../e2e/tutorial-steps.ts';
import * as manual from '../../setup/manual.ts';
import { pageNames, slugOf } from './page-names.ts';

const ROOT = packageRoot();
const NOT_SOURCE = new Set(['.git', '.baton', 'node_modules', 'dist', 'coverage']);
const THIS_FILE = 'test/unit/docs/links.test.ts';
/** Files as earlier releases wrote them, which name the pages of those releases. */
const STORED = 'test/fixtures/format-';
const ADRS = 'docs/internals/adr';

function filesIn(directory: string): readonly string[] {
  return readdirSync(join(ROOT, directory), { withFileTypes: true }).flatMap((entry) => {
    if (NOT_SOURCE.has(entry.name)) return [];
    const path = posix.join(directory, entry.name);
    return entry.isDirectory() ? filesIn(path) : entry.isFile() ? [path] : [];
  });
}

const files = filesIn('.');
const pages = files.filter((file) => file.endsWith('.md'));
const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8');
const withoutCodeBlocks = (markdown: string): string => markdown.replaceAll(/^ *```.*?^ *```/gms, '');

/** The relative links and images of a page, as paths from the root with their anchors. */
function linksOf(page: string, markdown: string = read(page)): readonly string[] {
  const prose = withoutCodeBlocks(markdown).replaceAll(/`[^`\n]*`/g, '');
  return [...prose.matchAll(/\]\(([^)\s]+)[^)]*\)|^\[[^\]]+\]: +(\S+)/gm)]
    .map(([, inline, defined]) => inline ?? defined ?? '')
    .filter((link) => !/^[a-z]+:/.test(link))
    .map((link) => (link.startsWith('#') ? page + link : posix.join(dirname(page), link)));
}

/** As GitHub derives them from headings: a repeated one gets a number. */
function anchorsOf(markdown: string): readonly string[] {
  const slugs = [...withoutCodeBlocks(markdown).matchAll(/^#+ +(.*)$/gm)].map(([, heading = '']) =>
    slugOf(heading),
  );
  return slugs.map((slug, i) => {
    const earlier = slugs.slice(0, i).filter((other) => other === slug).length;
    return earlier === 0 ? slug : `${slug}-${earlier}`;
  });
}

function resolves(target: string): boolean {
  const [path = '', anchor] = target.split('#');
  if (/adr\/\d{4}$/.test(path)) return pages.some((page) => page.startsWith(`${path}-`));
  if (!existsSync(join(ROOT, path))) return false;
  return anchor === undefined || !path.endsWith('.md') || anchorsOf(read(path)).includes(anchor);
}

const broken = (file: string, targets: readonly string[]): readonly string[] =>
  targets.filter((target) => !resolves(target)).map((target) => `${file}: ${target}`);

describe('the manual', () => {
  it('has no broken relative link or anchor', () => {
    expect(pages).toContain('docs/start/tutorial.md');
    expect(pages.flatMap((page) => broken(page, linksOf(page)))).toEqual([]);
  });

  it('links only to files that the installed package has', () => {
    const { files: listed = [] } = manifestOf(ROOT);
    const isPackaged = (path: string): boolean =>
      ['README.md', 'LICENSE', ...listed].some((entry) => path === entry || path.startsWith(`${entry}/`));
    const outside = pages.filter(isPackaged).flatMap((page) =>
      linksOf(page)
        .filter((link) => !isPackaged(link.replace(/#.*/, '')))
        .map((link) => `${page}: ${link}`),
    );
    expect(isPackaged('docs/README.md')).toBe(true);
    expect(outside).toEqual([]);
  });

  it('has every page and section that a source file names', () => {
    const sources = files.filter(
      (file) => file !== THIS_FILE && !file.startsWith(STORED) && !/\.(?:png|svg)$/.test(file),
    );
    const named = [...pageNames(new Map(sources.map((file) => [file, read(file)])))];
    expect(named.flatMap(([, names]) => names)).toContain('docs/reference/function-keys.md');
    const missing = named.flatMap(([file, names]) => broken(file, names));
    expect(missing).toEqual([]);
  });

  it('lists every page in its index, and every ADR in the index of ADRs', () => {
    const indexOf = (page: string): string =>
      page.startsWith(`${ADRS}/0`) ? `${ADRS}/README.md` : 'docs/README.md';
    const unlisted = pages
      .filter((page) => page.startsWith('docs/') && page !== 'docs/README.md')
      .filter((page) => !linksOf(indexOf(page)).includes(page));
    expect(unlisted).toEqual([]);
  });
});

describe('the commands that tests read from the manual', () => {
  it.for(manual.READ_SECTIONS)('$page has the blocks of $heading', ({ heading, languages }) => {
    expect(manual.blocksOf(heading)).toHaveLength(languages.split(' ').length);
  });

  it('have headings that differ, because a test names only the heading', () => {
    const headings = manual.READ_SECTIONS.map(({ heading }) => heading);
    expect(headings).toEqual([...new Set(headings)]);
  });

  it('include all those of the installations whose tests run every command', () => {
    expect(manual.READ_SECTIONS.map(({ heading }) => heading)).toEqual(
      expect.arrayContaining([...manual.hostsHeadings(), ...manual.staticFilesHeadings()]),
    );
  });

  it('include the steps of the tutorial, and the project of the README', () => {
    expect(tutorialSteps().map(({ kind }) => kind)).toContain('file');
    expect(manual.readmeProjectArguments()).toContain('--template');
  });

  it('include the sections of the whole project that its test names', () => {
    expect([...stepsByHeading(PROJECT_PAGE).keys()]).toEqual(
      expect.arrayContaining(['Develop', 'Release with a canary', 'Maintenance']),
    );
  });
});

describe('the check', () => {
  it('reports a missing page and a missing anchor, and ignores code and URLs', () => {
    const markdown = [
      '[a](tutorial.md#roll-back) [b](tutorial.md#roll-forward) [`c`](../gone.md) [d](#glossary)',
      '[e](https://example.com/x.md) `[f](x.md)`',
      '```\n[g](x.md)\n```',
    ].join('\n');
    expect(broken('page', linksOf('docs/start/concepts.md', markdown))).toEqual([
      'page: docs/start/tutorial.md#roll-forward',
      'page: docs/gone.md',
    ]);
  });

  it.for([
    ['see docs/gone.md.', 'docs/gone.md'],
    [`(${ADRS}/9999)`, `${ADRS}/9999`],
    ["new URL('../../docs/gone.md', import.meta.url)", 'docs/gone.md'],
    ["join(packageRoot(), 'docs', 'start', 'gone.md')", 'docs/start/gone.md'],
    ['file:///opt/baton/docs/gone.md', 'docs/gone.md'],
    ['https://github.com/some/baton/blob/main/docs/README.md#gone', 'docs/README.md#gone'],
    ['deploy/gone/README.md', 'deploy/gone/README.md'],
    ['see docs/README.md, "Long gone"', 'docs/README.md#long-gone'],
    ['see "Long gone" in ARCHITECTURE.md', 'ARCHITECTURE.md#long-gone'],
    ["const OWN = 'docs/README.md';\n`see ${OWN}#gone`", 'docs/README.md#gone'],
    ['`see ${FOLDER}/gone.md`', 'docs/start/gone.md'],
    ["FOLDER + '/gone.md'", 'docs/start/gone.md'],
  ] as const)('reports the missing page or section in %j', ([source, missing]) => {
    const texts = new Map([
      ['other', "export const FOLDER = 'docs/start';"],
      ['file', `${source}\n${ADRS}/0008, https://example.com/docs/x.md`],
    ]);
    expect(broken('file', pageNames(texts).get('file') ?? [])).toEqual([`file: ${missing}`]);
  });

  it('reports a missing heading, a repeated one, and a missing or further block', () => {
    const section = '## Start\n\n```sh\nup\n```\n\n```text\nready\n```\n';
    expect(manual.blocksIn(section, 'Start', 'sh')).toEqual(['up\n']);
    expect(() => manual.blocksIn(section, 'Stop', 'sh')).toThrow('"Stop" 0 times');
    expect(() => manual.blocksIn(section + section, 'Start', 'sh')).toThrow('"Start" 2 times');
    expect(() => manual.blocksIn(section, 'Start', 'sh sh')).toThrow('has the blocks [sh]');
    expect(() => manual.blocksIn(section.replace('text', 'sh'), 'Start', 'sh')).toThrow(
      'has the blocks [sh sh]',
    );
  });
});
