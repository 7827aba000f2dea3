/** Frameworks with a build of their own. Vercel's list recognizes them; the rows here say what their builds leave. */
import { cpSync, existsSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import type { Framework, FrameworkDetectionItem } from '@vercel/frameworks';
import { hasNodePackages, nodeSteps, type NodeBuild } from '../builds/node-steps.ts';
import { NO_STEPS } from '../builds/step.ts';
import { findModule } from '../node/manifest.ts';
import { ModuleSyntax } from '../node/module-syntax.ts';
import { pythonRun } from '../python/python.ts';
import { isPython, isScript } from '../files/references.ts';
import { invalidPath, shellWord, statOf } from '../files/source.ts';
import { isRunnable, procfileLine } from '../programs/start-command.ts';
import { program, type Kind, type Start } from './kind.ts';
import { firstFileOf, hasListeningModule } from './node.ts';
import type { Project } from './project.ts';
import { builtSite, siteInPlace } from './site.ts';

interface Row extends Pick<NodeBuild, 'env'> {
  readonly hint?: string;
  /** For the plan. */
  readonly output: string;
  readonly start: string;
  /** A file of a finished build. With it and the packages, a start script runs as it is. */
  readonly finished: string;
  readonly caches?: readonly string[];
  /** Adapters for other platforms. `hint` has the lines that replace them. */
  readonly foreign?: RegExp;
  /** @param isCopy the directory may be written to. @returns undefined if the build left no server */
  readonly server: (built: Project, isCopy: boolean) => Start | undefined;
}

const NITRO: Row = {
  ...{ output: '.output/', start: 'node server/index.mjs', finished: '.output/server/index.mjs' },
  env: { NITRO_PRESET: 'node-server' },
  hint: "if its configuration names a preset, replace it by nitro: { preset: 'node-server' }",
  server: (built) =>
    built.has('.output/server/index.mjs')
      ? { ...program(['node', 'server/index.mjs']), directory: join(built.directory, '.output') }
      : undefined,
};

/** By Vercel's name for the framework. */
const ROWS: Readonly<Record<string, Row>> = {
  nextjs: {
    ...{
      output: '.next/standalone/',
      start: 'node server.js',
      finished: '.next/BUILD_ID',
      caches: ['.next'],
    },
    // The default of `output` in next.config.js.
    env: { NEXT_PRIVATE_STANDALONE: 'true' },
    server: nextServer,
  },
  nuxtjs: NITRO,
  nitro: NITRO,
  'solidstart-1': NITRO,
  'sveltekit-1': {
    ...{ output: 'build/, with the dependencies', start: 'node build', finished: 'build/index.js' },
    // adapter-auto then uses adapter-node.
    env: { GCP_BUILDPACKS: 'true' },
    foreign: /^@sveltejs\/adapter-(?!auto|node|static)/,
    hint: "run npm install --save-dev @sveltejs/adapter-node, and write import adapter from '@sveltejs/adapter-node' in svelte.config.js or vite.config",
    server(built) {
      if (!built.has('build/handler.js')) return undefined;
      // It would take every request for HTTPS, and reject forms that were sent over HTTP.
      const line = 'PROTOCOL_HEADER=${PROTOCOL_HEADER-x-forwarded-proto} exec node build/index.js';
      return { ...program(['sh', '-c', line]), isBundled: true };
    },
  },
  astro: {
    ...{ output: 'dist/', start: 'its server, or static files', finished: 'dist/server/entry.mjs' },
    foreign: /^@astrojs\/(?:vercel|netlify|cloudflare)$/,
    hint: "pages that are rendered on demand need Node's adapter: run npm install @astrojs/node, and write import node from '@astrojs/node' and adapter: node({ mode: 'standalone' }) in astro.config.mjs",
    server: (built) =>
      built.has('dist/server/entry.mjs') ? program(['node', 'dist/server/entry.mjs']) : undefined,
  },
};

const BUNDLERS = ['webpack', 'rollup', '@rspack/core', '@rsbuild/core'];
const OWN_ADAPTER = /^@(?:astrojs\/|sveltejs\/adapter-)(?:node|static)$/;

export const framework: Kind = async (project) => {
  const found = project.packages.size === 0 ? undefined : await detect(project);
  if (found === undefined) return undefined;
  const row = ROWS[found.slug ?? ''];
  if (
    row === undefined ? !(await isSiteGenerator(project, found)) : await hasOwnServer(project, row.finished)
  )
    return undefined;
  const { shown, packages } = project;
  const adapter = [...packages].find((one) => row?.foreign?.test(one));
  if (adapter !== undefined && ![...packages].some((one) => OWN_ADAPTER.test(one)))
    throw invalidPath(`${shown}: ${adapter} builds for another platform`, row?.hint ?? '');
  const usual = found.settings.buildCommand.value ?? undefined;
  const build = { usual, isStatic: row === undefined, ...(row?.env && { env: row.env }) };
  return {
    ...{ name: found.name.replace(/ \(v\d.*/, ''), reason: 'package.json lists it' },
    ...{ output: row?.output ?? 'the built site', start: row?.start ?? 'baton’s server for static files' },
    steps: project.mayBuild ? { ...(await nodeSteps(project, build)), caches: row?.caches ?? [] } : NO_STEPS,
    async result(built, copy) {
      // Some of the list's functions log an error for a missing directory.
      const isBuilt = row === undefined && (copy !== undefined || built.has('dist') || built.has('build'));
      const places = isBuilt ? [await found.getOutputDirName(built.directory)] : [];
      const start = row?.server(built, copy !== undefined) ?? builtSite(built, places);
      if (start !== undefined) return start;
      throw copy === undefined
        ? invalidPath(`${shown}: it is not built`, 'build it first, or let baton build it')
        : invalidPath(
            `${shown}: the build left no ${row?.finished ?? `index.html in ${places[0]}/`}`,
            row?.hint ?? 'make the build write there, or give the start command after "--"',
          );
    },
  };
};

/** Whether the framework builds static files, and these are the whole project. */
async function isSiteGenerator(
  project: Project,
  { slug, useRuntime, runtimeFramework, detectors }: Framework,
): Promise<boolean> {
  const isOfNode = [...(detectors?.every ?? []), ...(detectors?.some ?? [])].some((one) => one.matchPackage);
  if (!isOfNode || useRuntime !== undefined || runtimeFramework === true || slug === 'storybook')
    return false;
  // Libraries and tests use Vite too.
  if (slug === 'vite' && !project.has('index.html') && !project.has('src/index.html')) return false;
  return !(await hasServer(project));
}

/** A page whose scripts are bundled by a tool that the list does not have. */
export const bundledSite: Kind = async (project) => {
  const { packages, shown } = project;
  const bundler = BUNDLERS.find((name) => packages.has(name));
  const hasPage =
    packages.has('html-webpack-plugin') ||
    ['.', 'src', 'public', 'dist'].some((at) => project.has(`${at}/index.html`));
  if (bundler === undefined || !hasPage || !project.mayBuild || project.script('build') === undefined)
    return undefined;
  const line = procfileLine(project.directory) ?? project.script('start') ?? bundler;
  if (!/webpack|rollup|rspack|rsbuild|\bserve\b|\bdev\b/.test(line) || (await hasServer(project)))
    return undefined;
  return {
    ...{
      name: 'site',
      reason: `package.json lists ${bundler}, and there is no server`,
      output: 'the built site',
    },
    ...{ start: 'baton’s server for static files', steps: await nodeSteps(project, { isStatic: true }) },
    result(built) {
      const site = builtSite(built) ?? siteInPlace(built);
      if (site !== undefined) return site;
      throw invalidPath(
        `${shown}: the build left no index.html`,
        'make it write one, or give the start command after "--"',
      );
    },
  };
};

async function hasServer(project: Project): Promise<boolean> {
  const line = procfileLine(project.directory) ?? project.script('start') ?? '';
  const servesBuild =
    /\bPORT\b|^(?:npx )?(?:serve|http-server|sirv)\b/.test(line) &&
    !project.isBuildAsked &&
    hasNodePackages(project) &&
    isRunnable(project.directory, line) &&
    firstFileOf(project) === undefined &&
    builtSite(project) !== undefined;
  return (
    servesBuild ||
    /\b(?:node|tsx|ts-node|nodemon) /.test(line) ||
    ['go.mod', 'composer.json', 'Gemfile'].some((name) => project.has(name)) ||
    pythonRun(project.directory, undefined, () => true) !== undefined ||
    hasListeningModule(project) ||
    (await hasHandler(project))
  );
}

/** The first in the list that no other match supersedes. */
async function detect(project: Project): Promise<Framework | undefined> {
  const { frameworkList } = await import('@vercel/frameworks');
  const { packages, directory } = project;
  const matches = ({ matchPackage, path = '', matchContent }: FrameworkDetectionItem): boolean => {
    if (matchPackage !== undefined) return packages.has(matchPackage);
    const file = join(directory, path);
    if (statOf(file)?.isFile() !== true) return false;
    if (matchContent === undefined) return true;
    // The list also searches sources, for server frameworks that need no row here.
    return (
      !isScript(path) && !isPython(path) && new RegExp(matchContent, 'm').test(readFileSync(file, 'utf8'))
    );
  };
  const all = frameworkList.filter(
    ({ detectors }) =>
      detectors !== undefined &&
      (detectors.every ?? []).every(matches) &&
      (detectors.some?.some(matches) ?? true),
  );
  return all.find(({ slug }) => !all.some(({ supersedes }) => supersedes?.includes(slug ?? '')));
}

/** Whether a later kind starts it: by a handler, by a server among its sources, or from a finished build. */
async function hasOwnServer(project: Project, finished: string): Promise<boolean> {
  const line = procfileLine(project.directory) ?? project.script('start');
  const isPrepared = !project.isBuildAsked && project.has(finished) && hasNodePackages(project);
  if (isPrepared && (line !== undefined || project.has('server.js'))) return true;
  const script = /\b(?:node|tsx|ts-node|nodemon) +(?:--?\S+ +)*(?!\.?\/?(?:build|dist|\.\w))([\w./-]+)/.exec(
    line ?? '',
  )?.[1];
  if (script !== undefined && findModule(join(project.directory, script)) !== undefined) return true;
  return hasHandler(project);
}

async function hasHandler(project: Project): Promise<boolean> {
  const first = firstFileOf(project);
  // The script of a page may have a default export too.
  return (
    first !== undefined &&
    !/^(?:src\/)?main\./.test(relative(project.directory, first)) &&
    (await ModuleSyntax.of(first))?.mayExportHandler === true
  );
}

/** The standalone output lacks the static files: https://nextjs.org/docs/app/api-reference/config/next-config-js/output */
function nextServer({ directory }: Project, isCopy: boolean): Start | undefined {
  const standalone = join(directory, '.next/standalone');
  if (!existsSync(standalone)) return undefined;
  const facts = readFileSync(join(directory, '.next/required-server-files.json'), 'utf8');
  const { relativeAppDir: inner = '' } = JSON.parse(facts) as { readonly relativeAppDir?: string };
  for (const path of isCopy ? ['.next/static', 'public'] : [])
    if (existsSync(join(directory, path)))
      cpSync(join(directory, path), join(standalone, inner, path), { recursive: true, dereference: true });
  return {
    ...program(['sh', '-c', `exec node ${shellWord(join(inner, 'server.js'))}`]),
    directory: standalone,
  };
}
