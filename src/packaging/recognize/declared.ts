/**
 * Finds the programs that a project's declared command starts. That command is the Procfile's web process, or
 * else the start script. Each program with its arguments is a call (shell-line.ts), and calls are followed
 * through scripts and launchers such as npx. The detection of a project's kind (table.ts) uses this to find
 * out whether a project has a server of its own.
 *
 * If it has one, its command is used, even if the project also has a framework, a site generator or a
 * wrangler file for Cloudflare Pages. A command that ends in a known file server or tool, such as `vite
 * preview`, is no server of its own, unless a program of the project precedes that before a `;`. Wrappers
 * such as `env`, quotes and redirects do not matter.
 */
import { basename, join } from 'node:path';
import { procfileLine } from './procfile.ts';
import { isBuiltin, type Call } from '../common/commands/shell-line.ts';
import type { Project } from './project.ts';
import { expandedCalls } from './scripts/calls.ts';

const names = (...lines: readonly string[]): ReadonlySet<string> => new Set(lines.join(' ').split(' '));

const NODES = names('node tsx ts-node nodemon');
const UTILITIES = names('awk cat cp grep logger mkdir mv open rm sed sleep tail tee touch xdg-open');
const FILE_SERVERS = names(
  'angular-http-server browser-sync five-server http-server httpster lite-server live-server local-web-server pushstate-server',
  'serve servor sirv sirv-cli static static-server superstatic wds web-dev-server ws',
);
/** The programs that Heroku's buildpacks for static sites add. */
const BUILDPACK_SERVERS = names('bin/boot bin/start-nginx-solo bin/start-nginx-static');
/** The tools that compile pages and assets, or serve a framework's own build. */
const FRONT_END_TOOLS = names(
  'astro babel brunch craco docusaurus dojo eleventy ember esbuild expo gatsby gridsome grunt gulp hexo ionic netlify next ng nitro',
  'node-sass nuxi nuxt nx onchange parcel polymer postcss preact quasar react-app-rewired react-scripts rescripts rollup rsbuild rspack',
  'saber sanity sass scully snowpack stencil svelte-kit tailwindcss tsc umi vercel vinxi vite vitepress vue-cli-service vuepress',
  'webpack webpack-cli webpack-dev-server wrangler docusaurus-start electron opener rimraf wait-on',
  'baton sam serverless sls',
);

/** Returns the Procfile's web process, or else the start script. */
export function declaredLine(project: Project): string | undefined {
  return procfileLine(project.directory) ?? project.script('start');
}

/** Returns the calls of the declared command, with those of a script in place of the call that runs it. */
export function declaredCalls(project: Project): readonly Call[] {
  return expandedCalls(project, declaredLine(project) ?? '');
}

/** Returns the FILE of a line that does nothing but run one module on Node, such as `tsx FILE`. */
export function plainModuleOf(line: string): string | undefined {
  return /^(?:node|tsx(?: watch)?|ts-node(?:-dev)?|nodemon) ([\w./][\w./-]*)$/.exec(line)?.[1];
}

/**
 * Returns the calls without the shell's built-in commands and utilities such as `cp`. Sourcing a `.sh` file
 * stays, because that may start anything.
 */
export function withoutUtilities(calls: readonly Call[]): readonly Call[] {
  return calls.filter(({ words: [program = '', file = ''] }) =>
    program === '.' || program === 'source'
      ? file.endsWith('.sh')
      : !isBuiltin(program) && !UTILITIES.has(program),
  );
}

/** Returns the calls that may keep running: the last program, and those that run in parallel. */
export function lastingCalls(calls: readonly Call[]): readonly Call[] {
  const programs = withoutUtilities(calls);
  return programs.filter((call) => call.isParallel || call === programs.at(-1));
}

/**
 * Returns the calls of the declared command that may keep running, without known file servers and the tools
 * of frameworks.
 */
export function declaredServers(project: Project, line?: string): readonly Call[] {
  const calls = line === undefined ? declaredCalls(project) : expandedCalls(project, line);
  const lasting = lastingCalls(calls);
  const mayLast = (call: Call): boolean => lasting.includes(call) || mayServeFirst(project, call);
  return calls.filter((call) => mayLast(call) && !isKnownTool(project, call));
}

/** Whether a line runs more than known tools, as the migration in `prisma migrate deploy && next start`. */
export function hasOwnSteps(project: Project, line: string): boolean {
  return withoutUtilities(expandedCalls(project, line)).some((call) => !isKnownTool(project, call));
}

function isKnownTool(project: Project, call: Call): boolean {
  const [program = '', verb] = call.words;
  const isOfBuildpack = BUILDPACK_SERVERS.has(program) && !project.has(program);
  const isMissingScript =
    program === 'npm' && verb === 'start' && call.words.length === 2 && call.directory === '.';
  return isFileServer(call) || FRONT_END_TOOLS.has(toolOf(call)) || isOfBuildpack || isMissingScript;
}

/**
 * Whether a call runs the project's own program before a `;`, as in `bin/web; vite preview`. Such a program
 * may never exit.
 */
function mayServeFirst(
  project: Project,
  { words: [program = ''], directory, isPrecondition }: Call,
): boolean {
  const isOwn = program.includes('/') && !program.includes('node_modules/');
  return isPrecondition !== true && isOwn && project.has(join(directory, program));
}

function isFileServer(call: Call): boolean {
  const tool = toolOf(call);
  const [, first, second] = call.words;
  return (
    FILE_SERVERS.has(tool) ||
    (tool.startsWith('python') &&
      first === '-m' &&
      second === 'http.server' &&
      !call.words.includes('--cgi')) ||
    (tool === 'pm2' && first === 'serve')
  );
}

export function runsNode({ words: [program = ''] }: Call): boolean {
  return NODES.has(basename(program));
}

/**
 * Returns the name of an installed program, without its path, scope and version. A file of the project, such
 * as ./serve, keeps its path.
 */
export function toolOf({ words: [program = ''] }: Call): string {
  const isInstalled =
    program.includes('node_modules/') || program.startsWith('@') || program.startsWith('/usr/');
  return (isInstalled ? basename(program, '.js') : program).split('@')[0] ?? '';
}
