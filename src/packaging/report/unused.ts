/**
 * Lists the scripts, processes and platform files that a project declares, and that baton's plan for building
 * and starting it does not use. Another platform might run them. So `--plan` shows them, often with a hint,
 * and a deployment prints the notable ones (package-path.ts).
 */
import { basename } from 'node:path';
import { isProcessName } from '../../lib/ids.ts';
import { isMap } from '../../lib/objects.ts';
import { unusedFileHint } from '../recognize/platforms/foreign-files.ts';
import { platformFunctions } from '../recognize/platforms/platform-functions.ts';
import { pythonWish } from '../recognize/wishes.ts';
import type { ProjectPlan } from '../plan/kinds/kind.ts';
import { uninstalledManifest } from '../plan/kinds/other-languages.ts';
import type { Project } from '../recognize/project.ts';
import { procfileEntries } from '../recognize/procfile.ts';
import { callsIn } from '../common/commands/shell-line.ts';
import { declaredServers, hasOwnSteps } from '../recognize/declared.ts';
import { declaresHandler } from '../recognize/application/servers.ts';
import { expandedCalls, reachedScripts } from '../recognize/scripts/calls.ts';
import { LIFE_CYCLE, NODE_MANAGERS } from '../recognize/scripts/names.ts';
import { dataIfValid, valueAt } from '../recognize/python/requirements.ts';

/**
 * The files of other platforms, each with the value of `--kind` that makes baton read it, if there is one.
 */
const PLATFORM_FILES: Readonly<Record<string, string | undefined>> = {
  Dockerfile: 'dockerfile',
  Containerfile: 'dockerfile',
  'wrangler.json': 'worker',
  'wrangler.jsonc': 'worker',
  'wrangler.toml': 'worker',
  ...Object.fromEntries(
    [
      'app.json',
      'app.yaml',
      'apprunner.yaml',
      'cloudflare.config.ts',
      'compose.yaml',
      'compose.yml',
      'docker-compose.yaml',
      'docker-compose.yml',
      'firebase.json',
      'fly.toml',
      'heroku.yml',
      'netlify.toml',
      'nixpacks.toml',
      'railpack.json',
      'railway.json',
      'railway.toml',
      'render.yaml',
      'runtime.txt',
      'serverless.ts',
      'serverless.yaml',
      'serverless.yml',
      'service.yaml',
      'stack.yaml',
      'stack.yml',
      'template.yaml',
      'template.yml',
      'vercel.json',
    ].map((name) => [name, undefined]),
  ),
};
/** The lock files of PDM, Rye and PEP 751. */
const UNREAD_LOCKS = ['pdm.lock', 'requirements.lock', 'pylock.toml'];
const PYTHON_SCRIPTS = [
  ['pyproject.toml', 'project', 'scripts'],
  ['pyproject.toml', 'tool', 'poetry', 'scripts'],
  ['Pipfile', 'scripts'],
] as const;
/** Matches the scripts that other platforms run. The others, such as `test`, are for development. */
const DEPLOYMENT_SCRIPT = /^(?:(?:pre|post)?start|(?:\w+-(?:post|pre)?)?build)$/;

export interface Unused {
  readonly type: 'script' | 'process' | 'line' | 'file';
  readonly name: string;
  /** The file that declares it. */
  readonly file: string;
  /** Advice on how to make baton use it, or on what to do instead. */
  readonly hint?: string;
}

export function unusedBy(project: Project, plan: ProjectPlan): readonly Unused[] {
  // Scripts and lock files are not listed for a Dockerfile, because the image's build may use any of them.
  const inFiles =
    plan.kind === 'dockerfile'
      ? []
      : [...nodeScripts(project, plan), ...pythonScripts(project, plan), ...unreadLocks(project)];
  const all = [
    ...processes(project),
    ...unreadProfile(project),
    ...inFiles,
    ...platformFiles(project, plan),
    ...foreignCode(project, plan),
  ];
  return all.filter(({ type, name }) => plan.uses?.includes(`${type} ${name}`) !== true);
}

/** Returns one line for each item, but only one for all scripts of a file that have no hint. */
export function unusedLines(unused: readonly Unused[]): readonly string[] {
  const plain = unused.filter(({ type, hint }) => type === 'script' && hint === undefined);
  const scripts = [...new Set(plain.map(({ file }) => file))].map((file) => {
    const names = plain.filter((one) => one.file === file).map(({ name }) => name);
    return `${names.length === 1 ? 'script' : 'scripts'} ${names.join(', ')} in ${file}`;
  });
  const others = unused
    .filter((one) => !plain.includes(one))
    .map(({ type, name, file, hint }) => {
      const subject = type === 'file' ? name : `${type} ${name} in ${file}`;
      return hint === undefined ? subject : `${subject}; ${hint}`;
    });
  return [...others, ...scripts];
}

/**
 * Whether an item would matter on another platform, so that a deployment names it even when it prints no
 * plan.
 */
export function isNotable({ type, name, file }: Unused): boolean {
  return type !== 'script' || (file === 'package.json' && DEPLOYMENT_SCRIPT.test(name));
}

function processes(project: Project): readonly Unused[] {
  if (!project.has('Procfile')) return [];
  const entries = procfileEntries(project.directory);
  if (entries.every(({ name }) => name === ''))
    return [{ type: 'file', name: 'Procfile', file: 'Procfile', hint: 'write its line as "web: COMMAND"' }];
  const hintOf = (name: string): string => {
    if (name === 'web') return '--kind procfile runs it';
    return name === 'release' || isProcessName(name) ? '--procfile runs it' : 'give it another name';
  };
  return entries.flatMap(({ number, name, problem }): Unused | [] => {
    if (problem !== undefined) return { type: 'line', name: String(number), file: 'Procfile', hint: problem };
    if (project.tasks.fromProcfile.includes(name)) return [];
    const hint = Object.hasOwn(project.tasks.commands, name) ? 'a key or a flag replaces it' : hintOf(name);
    return { type: 'process', name, file: 'Procfile', hint };
  });
}

/**
 * Returns the scripts of package.json that neither the installation, the build nor a command runs, directly
 * or through other scripts.
 */
function nodeScripts(project: Project, plan: ProjectPlan): readonly Unused[] {
  const { steps, start, uses = [] } = plan;
  const names = Object.keys(project.manifest.scripts ?? {}).filter((name) => project.script(name));
  const isInstalled = steps.install.some(({ shown }) =>
    shown.split(' ').some((word) => NODE_MANAGERS.has(word)),
  );
  const used = reachedScripts(
    project,
    [start, ...Object.values(project.tasks.commands), ...steps.build.map(({ shown }) => shown)],
    [...(isInstalled ? LIFE_CYCLE : []), ...names.filter((name) => uses.includes(`script ${name}`))],
  );
  const hintOf = (name: string): string | undefined => {
    if (name === 'prestart' && used.has('start')) return 'add "-- npm start" to run it';
    if (name === 'build' && (plan.kind === 'node' || plan.kind === 'module') && steps.build.length === 0)
      return '--build runs it';
    return name === 'start' ? startHint(project, plan) : undefined;
  };
  return names
    .filter((name) => !used.has(name))
    .map((name) => {
      const hint = hintOf(name);
      return { type: 'script', name, file: 'package.json', ...(hint !== undefined && { hint }) };
    });
}

/** Tells how to run a start script that a bundle or a framework's server has replaced. */
function startHint(project: Project, { output }: ProjectPlan): string | undefined {
  const line = project.script('start') ?? '';
  if (declaresHandler(project)) return undefined;
  if (output.type === 'module' && declaredServers(project, line).length > 0) return '--kind node runs it';
  const hasSteps = expandedCalls(project, line).length > 1 && hasOwnSteps(project, line);
  const isReplaced = output.type === 'module' || output.type === 'framework';
  return isReplaced && hasSteps ? 'its other steps do not run; add "-- npm start" to run them' : undefined;
}

function pythonScripts(project: Project, { start }: ProjectPlan): readonly Unused[] {
  const calls = [start, ...Object.values(project.tasks.commands)].flatMap((line) => callsIn(line));
  const words = new Set(calls.flatMap((call) => call.words.map((word) => basename(word))));
  return PYTHON_SCRIPTS.filter(([file]) => project.has(file)).flatMap(([file, ...path]) => {
    const table = valueAt(dataIfValid(project.directory, file), ...path);
    return Object.keys(isMap(table) ? table : {})
      .filter((name) => !words.has(name))
      .map((name): Unused => ({ type: 'script', name, file }));
  });
}

/**
 * Lists the lock files that baton does not read. Beside a requirements.txt they are skipped, because that is
 * usually their export.
 */
function unreadLocks(project: Project): readonly Unused[] {
  if (project.has('requirements.txt')) return [];
  const hint = 'to install its versions, export it as requirements.txt';
  return UNREAD_LOCKS.filter((name) => project.has(name)).map((name) => ({
    type: 'file',
    name,
    file: name,
    hint,
  }));
}

function platformFiles(project: Project, plan: ProjectPlan): readonly Unused[] {
  // The version of Python may come from runtime.txt.
  const versionFile = project.mayBuild ? pythonWish(project.directory)?.file : undefined;
  // A function that is imported from a SAM or Serverless file is declared by that file alone, so the other
  // files in its directory are not listed.
  if (project.request.formatKeys?.imported) return [];
  return Object.entries(PLATFORM_FILES)
    .filter(([name]) => project.has(name) && name !== versionFile)
    .map(([name, kind]) => {
      if (name === 'netlify.toml' && plan.kind === 'site')
        return { type: 'file', name, file: name, hint: 'only its redirects and headers apply' };
      const isAlternative = kind !== undefined && kind !== plan.kind;
      const hint = isAlternative ? `--kind ${kind} uses it` : unusedFileHint(project.shown, name, plan.kind);
      return { type: 'file', name, file: name, ...(hint !== undefined && { hint }) };
    });
}

/**
 * Lists a `.profile` that no command reads. Heroku's shell reads this file before each line of a Procfile.
 */
function unreadProfile(project: Project): readonly Unused[] {
  if (!project.has('Procfile') || !project.has('.profile')) return [];
  if (procfileEntries(project.directory).some(({ command }) => command.includes('.profile'))) return [];
  const hint = 'to run it, begin the commands of the Procfile with "source ./.profile;"';
  return [{ type: 'file', name: '.profile', file: '.profile', hint }];
}

/** Lists the server functions beside a site, and the packages of a language that baton does not install. */
function foreignCode(project: Project, { kind, start }: ProjectPlan): readonly Unused[] {
  const functions = (kind === 'site' ? platformFunctions(project.shown) : []).map(
    ({ platform, place, hint }) => ({
      file: place,
      hint: `functions for ${platform} run only if you give the site --set routes=HOST, and deploy each: ${hint}`,
    }),
  );
  const manifest = uninstalledManifest(project, start) ?? [];
  return functions.concat(manifest).map(({ file, hint }) => ({ type: 'file', name: file, file, hint }));
}
