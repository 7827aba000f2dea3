/**
 * Decides how a project is built and started (its plan), for the version of Node or Python that it asks for.
 * That version is called its wish (wishes.ts). If the workers lack it, it is not too old to download, and
 * builds are allowed, the plan is made as if they had it, and lists its download. fetch.ts then downloads it,
 * and it is shipped in the artifact. So the code for the kinds of projects and their builds need not know
 * about downloads.
 *
 * If only this machine lacks the version, or the result is a site or a Cloudflare Worker, the download serves
 * the build alone. Python code that needs packages and does not list them runs with the workers' version, and
 * gets a warning.
 */
import { basename } from 'node:path';
import { isBatonError } from '../../lib/errors.ts';
import type { Machine } from '../../lib/machine.ts';
import { thisMachine } from '../../os/machine.ts';
import { packagesMismatch } from './steps/node/node-installed.ts';
import { PYTHON_MANIFESTS } from '../recognize/python/requirements.ts';
import { hasSteps } from './steps/step.ts';
import { isPython } from '../../sources/source.ts';
import { findHandler } from '../../lambda-projects/handler.ts';
import { webLineOf, type ProjectPlan } from './kinds/kind.ts';
import type { Project } from '../recognize/project.ts';
import { projectPlan } from './kinds/table.ts';
import { pythonEnvironment } from '../recognize/python/virtual-environment.ts';
import { usesHostPackages } from '../recognize/python/host-packages.ts';
import { runtimesIn } from '../recognize/runtime-calls.ts';
import {
  closestNode,
  closestPython,
  describeWish,
  isMetByNode,
  isMetByPython,
  nodeWishes,
  pythonWish,
} from '../recognize/wishes.ts';
import type { Language, Wish } from '../common/interpreter.ts';
import { NAMES_NODE, NAMES_PYTHON } from '../common/commands/languages.ts';

export interface Download {
  readonly wish: Wish;
  /** Node's major version, or Python's minor one, such as `22` or `3.12`. */
  readonly version: string;
  /** The releases of that version that fit. */
  readonly range: string;
  /** Whether the interpreter goes into the artifact. Otherwise only the build runs with it. */
  readonly isShipped: boolean;
}

export interface Planned {
  /** The project. Its description of the workers includes the interpreter that the function will run with. */
  readonly project: Project;
  readonly plan: ProjectPlan;
  readonly downloads: readonly Download[];
  readonly notices: readonly string[];
}

/**
 * Returns a project's plan with its downloads, and changes nothing.
 * @throws BatonError as {@link projectPlan}
 */
export async function planWithInterpreters(project: Project): Promise<Planned> {
  const { directory } = project;
  const wishes = project.mayBuild
    ? [...nodeWishes(directory), pythonWish(directory)].filter((one) => one !== undefined)
    : [];
  const found = wishes.length === 0 ? undefined : await unlessRefused(project.portableSurroundings());
  if (found === undefined) return plainPlan(project);
  if (found.mixed !== undefined) {
    // The workers have several platforms. A directory without a build then runs with each worker's own
    // interpreter, and nothing is downloaded.
    const plain = await plainPlan(project);
    if (!hasSteps(plain.plan.steps)) return plain;
  }
  const { workers } = found;
  const lacking = downloadsFor(wishes, workers, workers);
  const planned = await plainPlan(
    lacking.length === 0 ? project : project.with({}, { workers: including(workers, lacking) }),
  );
  const language = languageOf(planned);
  const wanted = lacking.find(({ wish }) => wish.language === language);
  if (wanted === undefined) {
    // The workers' other versions of Python do not count for a plan that starts their `python3`.
    const usual = { ...workers, pythons: workers.pythons.slice(0, 1) };
    const needsOther = (wish: Wish): boolean =>
      wish.language === language && isMet(wish, workers) && !isMet(wish, usual);
    if (wishes.some(needsOther) && !selectsPython(planned))
      return planWithInterpreters(project.with({}, { workers: usual }));
    const unmet = wishes.find((wish) => wish.language === language && !isMet(wish, workers));
    const notices =
      unmet === undefined
        ? []
        : [`${describeWish(unmet)}, which is too old to download; ${workersOwn(unmet, workers)}`];
    return { ...planned, notices, downloads: await buildDownloads(planned, wishes, workers) };
  }
  const asked = describeWish(wanted.wish);
  const installed = await (language === 'Node'
    ? withNodePackages(planned)
    : withPythonPackages(planned, project));
  if (installed === undefined) {
    const notice = `warning: ${asked}, but ${workersOwn(wanted.wish, workers)}, because the project does not list its packages; add a requirements.txt`;
    return { ...(await plainPlan(project)), notices: [notice] };
  }
  const others = await buildDownloads(
    installed,
    wishes.filter((wish) => wish.language !== language),
    workers,
  );
  return { ...installed, downloads: [{ ...wanted, isShipped: true }, ...others] };
}

export function describeDownload({ wish, version, isShipped }: Download): string {
  return `${wish.language} ${version}, ${isShipped ? 'which the workers lack' : 'for the build only'}; ${describeWish(wish)}`;
}

/** Returns a project's plan without any download. */
export async function plainPlan(project: Project): Promise<Planned> {
  return { project, plan: await projectPlan(project), downloads: [], notices: [] };
}

/** Returns the result of some work, or undefined if that fails with `invalid-argument`. */
export function unlessRefused<T>(work: Promise<T>): Promise<T | undefined> {
  return work.catch((error: unknown) => {
    if (isBatonError(error, 'invalid-argument')) return undefined;
    throw error;
  });
}

export function workersOwn({ language }: Wish, { node, pythons }: Machine): string {
  return `it runs with the workers’ ${language === 'Node' ? `Node ${node}` : `Python ${pythons[0] ?? ''}`.trim()}`;
}

function isMet(wish: Wish, { node, pythons }: Machine): boolean {
  return wish.language === 'Node' ? isMetByNode(wish, node) : pythons.some((one) => isMetByPython(wish, one));
}

/**
 * Returns at most one download for each language: for the first wish that the machine does not meet and that
 * is not too old to download, in the version that is closest to the workers'.
 */
function downloadsFor(wishes: readonly Wish[], machine: Machine, workers: Machine): readonly Download[] {
  const all = wishes
    .filter((wish) => !isMet(wish, machine))
    .flatMap((wish): readonly Download[] => {
      if (wish.language === 'Node') {
        const node = closestNode(wish, workers.node);
        return node === undefined
          ? []
          : [{ wish, version: String(node.major), range: node.range, isShipped: false }];
      }
      const version =
        workers.pythons.find((one) => isMetByPython(wish, one)) ?? closestPython(wish, workers.pythons[0]);
      return version === undefined ? [] : [{ wish, version, range: wish.range, isShipped: false }];
    });
  return all.filter((one, i) => all.findIndex(({ wish }) => wish.language === one.wish.language) === i);
}

/** Describes the workers as if they had the downloaded versions. */
function including(workers: Machine, downloads: readonly Download[]): Machine {
  const versionOf = (language: Language): string | undefined =>
    downloads.find(({ wish }) => wish.language === language)?.version;
  const python = versionOf('Python');
  return {
    ...workers,
    node: versionOf('Node') ?? workers.node,
    pythons: python === undefined ? workers.pythons : [python],
  };
}

/** Returns the interpreters that the build needs, and that this machine lacks. */
async function buildDownloads(
  { plan }: Planned,
  wishes: readonly Wish[],
  workers: Machine,
): Promise<readonly Download[]> {
  const used = wishes.filter(
    ({ language }) =>
      installs(plan, language) ||
      (language === 'Node' && plan.steps.build.some(({ shown }) => NAMES_NODE.test(shown))),
  );
  return used.length === 0 ? [] : downloadsFor(used, await thisMachine(), workers);
}

function installs({ steps }: ProjectPlan, language: Language): boolean {
  const manifests = language === 'Node' ? ['package.json'] : PYTHON_MANIFESTS;
  return hasSteps(steps) && steps.inputs.some((file) => manifests.includes(basename(file)));
}

/** Whether a virtual environment, or a command such as `python3.12`, chooses among the workers' versions. */
function selectsPython(planned: Planned): boolean {
  const hasEnvironment =
    installs(planned.plan, 'Python') || pythonEnvironment(planned.project.directory) !== undefined;
  return hasEnvironment || /\bpython3\.\d/.test(startOf(planned));
}

/** Returns the server's command, or without a server those of the background processes. */
function startOf({ project, plan }: Planned): string {
  return plan.output.type === 'processes' ? Object.values(project.tasks.commands).join(' ') : plan.start;
}

/**
 * Returns the interpreter that the function runs with. It is undefined for a site, a Cloudflare Worker, a Go
 * program, an image and a server with only Deno, and if the plan shows neither language.
 */
function languageOf(planned: Planned): Language | undefined {
  const { project, plan } = planned;
  const { output, kind } = plan;
  const start = startOf(planned);
  if (kind === 'site' || kind === 'worker' || kind === 'go' || kind === 'dockerfile') return undefined;
  const hasEnvironment = plan.steps.install.some(({ action }) => action === 'python-packages');
  if (hasEnvironment || output.type === 'python' || output.type === 'functions-framework') return 'Python';
  if (output.type === 'lambda')
    return isPython(findHandler(project.directory, output.handler)?.file ?? '') ? 'Python' : 'Node';
  if (output.type === 'module' || output.type === 'framework') return 'Node';
  if (NAMES_PYTHON.test(start)) return 'Python';
  if (!project.has('package.json') && runtimesIn(project, webLineOf(plan)).includes('Deno')) return undefined;
  // A script, or a program among the packages, may start Node. That also holds beside Bun.
  return NAMES_NODE.test(start) || (output.type !== 'command' && project.has('package.json'))
    ? 'Node'
    : undefined;
}

/** Adapts a plan to a downloaded Node. Addons that were compiled for another Node are installed again. */
async function withNodePackages(planned: Planned): Promise<Planned> {
  const { project, plan } = planned;
  if (installs(plan, 'Node')) return planned;
  return (await packagesMismatch(project)) === undefined ? planned : builtPlan(project);
}

/**
 * Adapts a plan to a downloaded Python. That has neither this machine's packages nor those of the project's
 * environment, so they must be installed by a build.
 * @param original the project with the workers as they really are
 * @returns undefined if the project needs packages that it does not list
 */
async function withPythonPackages(planned: Planned, original: Project): Promise<Planned | undefined> {
  const { project, plan } = planned;
  const needsNone = (): boolean =>
    pythonEnvironment(project.directory) === undefined && !usesHostPackages(project.directory, plan.start);
  if (installs(plan, 'Python')) {
    // No installation is needed after all if the project would run without one on the workers' Python, and
    // uses no installed package.
    const plain = await unlessRefused(plainPlan(original));
    return plain !== undefined && !hasSteps(plain.plan.steps) && needsNone()
      ? { ...plain, project }
      : planned;
  }
  const built = await builtPlan(project);
  if (installs(built.plan, 'Python')) return built;
  return needsNone() ? planned : undefined;
}

function builtPlan(project: Project): Promise<Planned> {
  return plainPlan(project.with({ build: project.request.build ?? true }));
}
