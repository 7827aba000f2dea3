/**
 * Has the row of the table of project kinds (table.ts) for Cloudflare Workers, which are unrelated to baton's
 * workers. A row's `detect` recognizes a directory, and its `plan` returns the steps that build it, and how
 * the result starts.
 *
 * The project's wrangler file, its configuration for Cloudflare, gives the entry module, the variables, the
 * schedules and the assets, which are static files. A file with assets and no entry describes a static site.
 */
import { existsSync } from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { stepsIfUnprepared } from '../steps/needed-steps.ts';
import { nodeSteps } from '../steps/node/node-steps.ts';
import { commandStep, NO_STEPS, type Steps } from '../steps/step.ts';
import {
  builtWrangler,
  readWrangler,
  triggerOf,
  wranglerEntries,
  wranglerFile,
  type Wrangler,
} from '../../recognize/platforms/wrangler.ts';
import { findModule } from '../../../sources/manifest.ts';
import { contains, statOf } from '../../../sources/paths.ts';
import { invalidPath } from '../../../sources/source.ts';
import type { Finding, Row, Start } from './kind.ts';
import type { Project } from '../../recognize/project.ts';
import { hasServer } from '../../recognize/application/servers.ts';
import { declaredCalls, runsNode } from '../../recognize/declared.ts';

/**
 * The frameworks that frameworks.ts builds for Node, even beside a wrangler file, unless `--kind` selects
 * this row.
 */
const FRAMEWORKS = ['next', 'nuxt', 'astro', '@sveltejs/kit'];
/** The keys of a wrangler file that change the code, and that baton's bundler does not read. */
const NOT_APPLIED = ['define', 'alias'];

export const cloudflareWorker: Row<Finding & { readonly file: string }> = {
  kinds: ['worker', 'site'],
  async detect(project) {
    const path = wranglerFile(project.directory);
    const { kind: asked, wranglerEnv } = project.request;
    if (path === undefined || (asked === undefined && hasOtherStart(project))) return undefined;
    const { hasMain, hasAssets } = wranglerEntries(project.shown, path, wranglerEnv);
    // A project with a server of its own may keep its pages on Cloudflare too. So a file with only assets
    // makes it a site only if it has no server.
    if (!hasMain && (!hasAssets || (asked === undefined && (await hasServer(project))))) return undefined;
    const file = basename(path);
    const kind = hasMain || asked === 'worker' ? 'worker' : 'site';
    const chosen = wranglerEnv === undefined ? '' : `, and the chosen environment is ${wranglerEnv}`;
    return { kind, reason: `it has a ${file}${chosen}`, isDeclared: hasMain, file };
  },
  async plan(project, { file }) {
    const { shown, directory } = project;
    const wrangler = readWrangler(shown, join(directory, file), project.request.wranglerEnv);
    const { main, assets, pages_build_output_dir: pages } = wrangler.config;
    if (pages !== undefined && project.has('functions'))
      throw invalidPath(
        `${join(shown, 'functions')}: baton does not run Pages Functions`,
        'run npx wrangler pages functions build --outdir worker; in wrangler’s file, set main to worker/index.js, and assets.directory instead of pages_build_output_dir',
      );
    return {
      name: 'Cloudflare Worker',
      steps: await stepsOf(project, wrangler),
      output: { type: 'worker', file },
      files: [main && `${main}, bundled with its imports`, (assets ?? pages) && 'the assets']
        .filter(Boolean)
        .join(', and '),
      start: main === undefined ? 'a static site' : 'its fetch and scheduled handlers',
      uses: [`file ${file}`],
    };
  },
};

/** Whether the project starts in another way, since it may have a wrangler file beside a server for Node. */
function hasOtherStart(project: Project): boolean {
  const isForNode = declaredCalls(project).some(runsNode);
  return isForNode || project.has('Procfile') || hasFramework(project);
}

export function hasFramework(project: Project): boolean {
  return FRAMEWORKS.some((name) => project.packages.has(name));
}

/**
 * Returns the steps of the build: the wrangler file's build command, or else the project's build script if
 * the entry or the assets may be its output.
 */
async function stepsOf(project: Project, { file, config }: Wrangler): Promise<Steps> {
  const { main, assets, build, pages_build_output_dir: pages } = config;
  if (!project.mayBuild) return NO_STEPS;
  if (build?.command) {
    const install = project.has('package.json') ? await nodeSteps(project) : NO_STEPS;
    const step = commandStep(['sh', '-c', build.command]);
    if (build.cwd === undefined) return { ...install, build: [step] };
    const root = install.root ?? project.directory;
    const cwd = resolve(project.directory, build.cwd);
    if (!contains(root, cwd) || statOf(cwd)?.isDirectory() !== true)
      throw invalidPath(
        `${join(project.shown, basename(file))}: build.cwd names ${build.cwd}, which is no directory of the project`,
        'correct it, or run the build yourself and add --no-build',
      );
    const shown = `${step.shown} (in ${build.cwd})`;
    return { ...install, build: [{ ...step, shown, place: relative(root, cwd) }] };
  }
  const entry = main === undefined ? undefined : findModule(resolve(project.directory, main));
  const isOutput =
    entry === undefined || (assets ?? pages) !== undefined || project.packages.has('@cloudflare/vite-plugin');
  if (isOutput && project.script('build') !== undefined)
    return nodeSteps(project, { isStatic: main === undefined });
  return entry === undefined ? NO_STEPS : stepsIfUnprepared(project, entry);
}

/**
 * Returns the start of a Worker, or of its site, once any build has run.
 * @param name the name of the wrangler file
 */
export function workerStart(built: Project, name: string): Start {
  const { shown } = built;
  const { file, config } = builtWrangler(shown, join(built.directory, name), built.request.wranglerEnv);
  const { main, assets, vars, triggers, pages_build_output_dir: pages } = config;
  const missing = (key: string, path: string): Error =>
    invalidPath(
      `${join(shown, basename(file))}: ${key} names ${path}, which does not exist`,
      'correct it, or build the project first',
    );
  const named = assets?.directory ?? pages;
  const directory = named === undefined ? undefined : resolve(dirname(file), named);
  if (directory !== undefined && statOf(directory)?.isDirectory() !== true)
    throw missing(pages === undefined ? 'assets.directory' : 'pages_build_output_dir', named ?? '');
  // Cloudflare Pages serves the index for every missing path unless there is a 404 page.
  const isPagesApplication = pages !== undefined && !existsSync(join(directory ?? '', '404.html'));
  const spa = assets?.not_found_handling === 'single-page-application' || isPagesApplication;
  if (main === undefined) {
    if (directory === undefined) throw missing('assets', 'no directory');
    return { kind: 'site', directory, spa };
  }
  const entry = findModule(resolve(dirname(file), main));
  if (entry === undefined) throw missing('main', main);
  if (entry.endsWith('.py'))
    throw invalidPath(
      `${join(shown, main)}: baton does not run Python Workers`,
      'make it a Flask or FastAPI application, and remove wrangler’s file',
    );
  const first = assets?.run_worker_first ?? false;
  const schedules = [...new Set(triggers?.crons)].map(triggerOf);
  const ignored = NOT_APPLIED.filter((key) => Object.keys(Object(config[key]) as object).length > 0);
  const worker = {
    file,
    schedules,
    config: {
      ...(Object.keys(vars).length > 0 && { variables: vars }),
      ...(schedules.length > 0 && { needsScheduled: true }),
      ...(assets?.binding !== undefined && { binding: assets.binding }),
    },
    site: { ...(directory && { directory }), spa, handlerFirst: first === true ? ['/*'] : first || [] },
    notices: ignored.map((key) => `warning: ${key} in ${basename(file)} is not applied`),
  };
  return { kind: 'module', entry, worker };
}
