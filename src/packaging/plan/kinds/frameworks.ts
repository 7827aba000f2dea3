/**
 * Has the row of the table of project kinds (table.ts) for frameworks with a build of their own. Vercel's
 * list of frameworks recognizes them. A framework that builds a server has a layout here, which describes the
 * output of its build. Any other counts only as a generator of a static site.
 *
 * Next.js runs from .next/standalone; Nuxt, Nitro and SolidStart from .output; SvelteKit from build/; and
 * Astro with the server of @astrojs/node.
 *
 * A row's `detect` recognizes a directory, and its `plan` returns the steps that build it, and how the result
 * starts. A `Start` describes the built result: a command, or a directory of static files.
 */
import { cpSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Framework, FrameworkDetectionItem } from '@vercel/frameworks';
import { assert } from '../../../lib/assert.ts';
import { hasNodePackages } from '../../recognize/node/installed-packages.ts';
import { nodeSteps, type NodeBuild } from '../steps/node/node-steps.ts';
import { NO_STEPS } from '../steps/step.ts';
import { runtimesIn } from '../../recognize/runtime-calls.ts';
import { findModule } from '../../../sources/manifest.ts';
import { entriesOf, statOf } from '../../../sources/paths.ts';
import { invalidPath, isPython, isScript } from '../../../sources/source.ts';
import { shellWord } from '../../../lib/text.ts';
import { program, type Finding, type Row, type Start } from './kind.ts';
import type { Project } from '../../recognize/project.ts';
import { hasHandler, hasOtherLanguage, hasServer } from '../../recognize/application/servers.ts';
import { builtSite, FILE_SERVER } from './site.ts';
import { declaredCalls, declaredLine, declaredServers, runsNode } from '../../recognize/declared.ts';
import type { Call } from '../../common/commands/shell-line.ts';
import { readSourceText } from '../../../config/text.ts';

interface Layout extends Pick<NodeBuild, 'env'> {
  /** The advice for a build that leaves no server. */
  readonly hint?: string;
  /** The texts by which a plan describes the packaged files and their start. */
  readonly output: string;
  readonly start: string;
  /** A file of a finished build. With it and the packages, a start script runs as it is. */
  readonly finished: string;
  /** The compiler's caches, which stay between builds. */
  readonly caches?: readonly string[];
  /**
   * Matches the framework's adapter packages that build for other platforms. `hint` explains how to replace
   * them.
   */
  readonly foreign?: RegExp;
  /**
   * Returns the start of the built server, or undefined if the build left none.
   * @param isCopy true if the directory is baton's copy of the project, which may be written to
   */
  readonly server: (built: Project, isCopy: boolean) => Start | undefined;
}

const NITRO: Layout = {
  output: '.output/',
  start: 'node server/index.mjs',
  finished: '.output/server/index.mjs',
  env: { NITRO_PRESET: 'node-server' },
  hint: "if its configuration names a preset, replace it by nitro: { preset: 'node-server' }",
  server: (built) =>
    built.has('.output/server/index.mjs')
      ? { ...program(['node', 'server/index.mjs']), directory: join(built.directory, '.output') }
      : undefined,
};

/** The layouts by Vercel's name for the framework. */
const LAYOUTS: Readonly<Record<string, Layout>> = {
  nextjs: {
    output: '.next/standalone/',
    start: 'node server.js',
    finished: '.next/BUILD_ID',
    // The rest of .next/cache is not cached, because it also has the responses that the build has fetched.
    caches: ['webpack', 'turbopack', 'swc'].map((name) => `.next/cache/${name}`),
    // This variable makes `standalone` the default of `output` in next.config.js.
    env: { NEXT_PRIVATE_STANDALONE: 'true' },
    server: nextServer,
  },
  nuxtjs: NITRO,
  nitro: NITRO,
  'solidstart-1': NITRO,
  'sveltekit-1': {
    output: 'build/, with the dependencies',
    start: 'node build',
    finished: 'build/index.js',
    // With this variable, adapter-auto uses adapter-node.
    env: { GCP_BUILDPACKS: 'true' },
    foreign: /^@sveltejs\/adapter-(?!auto|node|static)/,
    hint: "run npm install --save-dev @sveltejs/adapter-node, and write import adapter from '@sveltejs/adapter-node' in svelte.config.js or vite.config",
    server(built) {
      if (!built.has('build/handler.js')) return undefined;
      // Without this variable, the server would take every request for HTTPS, and reject forms that were sent
      // over HTTP.
      const line = 'PROTOCOL_HEADER=${PROTOCOL_HEADER-x-forwarded-proto} exec node build/index.js';
      return { ...program(['sh', '-c', line]), isBundled: true };
    },
  },
  astro: {
    output: 'dist/',
    start: 'its server, or static files',
    finished: 'dist/server/entry.mjs',
    foreign: /^@astrojs\/(?:vercel|netlify|cloudflare)$/,
    hint: "pages that are rendered on demand need Node's adapter: run npm install @astrojs/node, and write import node from '@astrojs/node' and adapter: node({ mode: 'standalone' }) in astro.config.mjs",
    server: (built) =>
      built.has('dist/server/entry.mjs') ? program(['node', 'dist/server/entry.mjs']) : undefined,
  },
};

/** Matches the names of a framework's sources. A directory without any has only the output of a build. */
const SOURCES = /^(?:src|app|pages|routes|server|app\.vue|.*\.config\.[cm]?[jt]s)$/;
/** Matches the adapter packages whose output baton can run. */
const OWN_ADAPTER = /^@(?:astrojs\/|sveltejs\/adapter-)(?:node|static)$/;

export const framework: Row<Finding & { readonly slug: string }> = {
  kinds: ['node', 'site'],
  async detect(project) {
    const found = project.packages.size === 0 ? undefined : await listedFramework(project);
    if (found === undefined) return undefined;
    const slug = found.slug ?? '';
    const layout = LAYOUTS[slug];
    // `isWhole` is true if the framework's build is the whole application, and not only a part beside the
    // project's own server.
    const isWhole =
      layout === undefined ? await isSiteGenerator(project, found) : !(await hasOwnServer(project, layout));
    const kind = layout === undefined || project.request.kind === 'site' ? 'site' : 'node';
    return isWhole ? { kind, reason: 'package.json lists it', slug } : undefined;
  },
  async plan(project, { slug }) {
    const { shown, packages } = project;
    const { name, settings } = await frameworkOf(slug);
    const layout = LAYOUTS[slug];
    const adapter = [...packages].find((one) => layout?.foreign?.test(one));
    if (adapter !== undefined && ![...packages].some((one) => OWN_ADAPTER.test(one)))
      throw invalidPath(`${shown}: ${adapter} builds for another platform`, layout?.hint ?? '');
    const usual = settings.buildCommand.value ?? undefined;
    const build = { usual, isStatic: layout === undefined, ...(layout?.env && { env: layout.env }) };
    const isBuilt = project.mayBuild && !(layout !== undefined && isOnlyOutput(project, layout));
    return {
      name: name.replace(/ \(v\d.*/, ''),
      steps: isBuilt ? { ...(await nodeSteps(project, build)), caches: layout?.caches ?? [] } : NO_STEPS,
      output: { type: 'framework', slug },
      files: layout?.output ?? 'the built site',
      start: layout?.start ?? FILE_SERVER,
    };
  },
};

/**
 * Returns the start of a framework's output, which is a server or a static site.
 * @param slug Vercel's name for the framework
 * @param isCopy true if the directory is baton's copy of the project, in which the build has run
 */
export async function frameworkStart(built: Project, slug: string, isCopy: boolean): Promise<Start> {
  const layout = LAYOUTS[slug];
  // The output directory is looked up only after a build, because some of the list's functions log an error
  // if it is missing.
  const isBuilt = layout === undefined && (isCopy || built.has('dist') || built.has('build'));
  const places = isBuilt ? [await (await frameworkOf(slug)).getOutputDirName(built.directory)] : [];
  const server = built.request.kind === 'site' ? undefined : layout?.server(built, isCopy);
  const start = server ?? builtSite(built, places);
  if (start !== undefined) return start;
  if (!isCopy) throw invalidPath(`${built.shown}: it is not built`, 'build it first, or let baton build it');
  const missing = built.request.kind === 'site' ? undefined : layout;
  throw invalidPath(
    `${built.shown}: the build left no ${missing?.finished ?? `index.html${places.map((at) => ` in ${at}/`).join('')}`}`,
    missing?.hint ?? 'make the build write there, or give the start command after "--"',
  );
}

async function frameworkOf(slug: string): Promise<Framework> {
  const { frameworkList } = await import('@vercel/frameworks');
  const found = frameworkList.find((one) => one.slug === slug);
  assert(found !== undefined, 'a plan names a framework of the list');
  return found;
}

function isOnlyOutput(project: Project, { finished }: Layout): boolean {
  const hasSources = entriesOf(project.directory).some(({ name }) => SOURCES.test(name));
  return !project.isBuildAsked && project.has(finished) && !hasSources;
}

/** Whether the framework builds static files, and these are the whole project. */
async function isSiteGenerator(
  project: Project,
  { slug, useRuntime, runtimeFramework, detectors }: Framework,
): Promise<boolean> {
  const isOfNode = [...(detectors?.every ?? []), ...(detectors?.some ?? [])].some((one) => one.matchPackage);
  if (!isOfNode || useRuntime !== undefined || runtimeFramework === true || slug === 'storybook')
    return false;
  // Libraries and tests use Vite too, so it counts only with a page.
  if (slug === 'vite' && !project.has('index.html') && !project.has('src/index.html')) return false;
  return !hasOtherLanguage(project) && !(await hasServer(project, builtSite(project) !== undefined));
}

/** Returns the first matching framework in Vercel's list that no other match supersedes. */
async function listedFramework(project: Project): Promise<Framework | undefined> {
  const { frameworkList } = await import('@vercel/frameworks');
  const { packages, directory } = project;
  const matches = ({ matchPackage, path = '', matchContent }: FrameworkDetectionItem): boolean => {
    if (matchPackage !== undefined) return packages.has(matchPackage);
    const file = join(directory, path);
    if (statOf(file)?.isFile() !== true) return false;
    if (matchContent === undefined) return true;
    // The list also searches sources for server frameworks. Those need no row here, so sources are skipped.
    return !isScript(path) && !isPython(path) && new RegExp(matchContent, 'm').test(readSourceText(file));
  };
  const all = frameworkList.filter(
    ({ detectors }) =>
      detectors !== undefined &&
      (detectors.every ?? []).every(matches) &&
      (detectors.some?.some(matches) ?? true),
  );
  return all.find(({ slug }) => !all.some(({ supersedes }) => supersedes?.includes(slug ?? '')));
}

/**
 * Whether a later row of the table starts the project: by a handler, by a server among its sources, or from a
 * finished build.
 */
async function hasOwnServer(project: Project, layout: Layout): Promise<boolean> {
  if (project.request.kind === 'site') return false;
  const line = declaredLine(project);
  // The layouts start their servers with Node.
  if (line !== undefined && runtimesIn(project, line).length > 0) return true;
  const isPrepared = !project.isBuildAsked && project.has(layout.finished) && hasNodePackages(project);
  const isRunnable = isPrepared || isOnlyOutput(project, layout);
  if (isRunnable && (line !== undefined || project.has('server.js'))) return true;
  const runsModule = (call: Call): boolean =>
    runsNode(call) && pathsOf(call).some((path) => findModule(join(project.directory, path)) !== undefined);
  const calls = [...declaredServers(project), ...declaredCalls(project).filter(runsModule)];
  const startsFramework = (call: Call): boolean =>
    pathsOf(call).some((path) => isOfFramework(project, layout, path));
  return !calls.every(startsFramework) || hasHandler(project);
}

function pathsOf({ words, directory }: Call): readonly string[] {
  return words.filter((word) => !word.startsWith('-')).map((word) => join(directory, word, '.'));
}

/** Whether the path is the framework's tool, or the server that its build writes. */
function isOfFramework(project: Project, { finished }: Layout, path: string): boolean {
  return (
    [path, `${path}.js`, `${path}/index.js`].includes(finished) ||
    ['.next/', '.output/', 'node_modules/.bin/next', 'node_modules/next/', 'node_modules/nuxt/'].some(
      (start) => path.startsWith(start),
    ) ||
    (path === 'server.js' && !project.has(path))
  );
}

/**
 * Returns the start of Next.js's standalone output. That lacks the static files, so they are copied into it
 * if the directory is baton's copy (https://nextjs.org/docs/app/api-reference/config/next-config-js/output).
 */
function nextServer({ directory }: Project, isCopy: boolean): Start | undefined {
  const standalone = join(directory, '.next/standalone');
  if (!existsSync(standalone)) return undefined;
  const facts = readSourceText(join(directory, '.next/required-server-files.json'));
  const { relativeAppDir: inner = '' } = JSON.parse(facts) as { readonly relativeAppDir?: string };
  for (const path of isCopy ? ['.next/static', 'public'] : [])
    if (existsSync(join(directory, path)))
      cpSync(join(directory, path), join(standalone, inner, path), { recursive: true, dereference: true });
  return {
    ...program(['sh', '-c', `exec node ${shellWord(join(inner, 'server.js'))}`]),
    directory: standalone,
  };
}
