/** Build steps run on this machine. If it cannot load the workers' Python packages, a second environment takes their place meanwhile. */
import { existsSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { isBatonError } from '../../lib/errors.ts';
import { OWN_PLATFORM } from '../../os/machine.ts';
import { siteOf } from './python-environment.ts';
import { distributionsIn, foreignDistribution } from './python-installed.ts';
import { addOwnPackage } from './python-own-package.ts';
import { runStep } from './run-step.ts';
import type { Step, Steps, WorkCopy } from './step.ts';

/** Directories in the scratch directory, for the environment that is not in use. */
const OWN = 'own-environment';
const OF_WORKERS = 'workers-environment';

export function dropOwnEnvironment({ scratch }: WorkCopy): void {
  rmSync(join(scratch, OWN), { recursive: true, force: true });
}

/** Also repairs the work copy after an interrupted build. */
export function restoreWorkersEnvironment({ scratch, directory }: WorkCopy): void {
  if (!existsSync(join(scratch, OF_WORKERS))) return;
  rmSync(join(directory, '.venv'), { recursive: true, force: true });
  renameSync(join(scratch, OF_WORKERS), join(directory, '.venv'));
}

/** @param fallback this machine's version of Python, if it lacks the workers' */
export async function withOwnPackages(
  { install, build }: Steps,
  copy: WorkCopy,
  fallback: string | undefined,
  work: () => Promise<void>,
): Promise<void> {
  const target = install.find((step) => step.action === 'python-packages')?.target;
  if (target === undefined || build.length === 0) return work();
  const isForeign =
    target.platform !== OWN_PLATFORM &&
    foreignDistribution(distributionsIn([siteOf(copy.directory, target.version)]), OWN_PLATFORM) !==
      undefined;
  if (!isForeign && fallback === undefined) return work();
  const environment = join(copy.directory, '.venv');
  const own = join(copy.scratch, OWN);
  renameSync(environment, join(copy.scratch, OF_WORKERS));
  if (existsSync(own)) renameSync(own, environment);
  else if (!(await installForThisMachine(install, fallback ?? target.version, copy))) {
    restoreWorkersEnvironment(copy);
    return work();
  }
  try {
    addOwnPackage(copy);
    await work();
  } finally {
    if (existsSync(environment)) renameSync(environment, own);
    restoreWorkersEnvironment(copy);
  }
}

/** @returns false if it fails: a package may exist only for the workers, and the steps may not need it */
async function installForThisMachine(
  steps: readonly Step[],
  version: string,
  copy: WorkCopy,
): Promise<boolean> {
  copy.notify(`installing the packages also for this machine’s Python ${version}, which runs the build`);
  try {
    for (const step of steps)
      if ('target' in step)
        await runStep({ ...step, target: { ...step.target, version, platform: OWN_PLATFORM } }, copy);
    return true;
  } catch (error) {
    if (!isBatonError(error, 'invalid-argument')) throw error;
    const cause = String(error.fields['log'] ?? '')
      .split('\n')
      .at(-1);
    copy.notify(`warning: ${error.message} (${cause}), so the build runs with the workers’ packages`);
    return false;
  }
}
