/** What this host can do to isolate functions. Each thing is tried, up to a whole jail, and nothing of it is left. */
import { BatonError } from '../../lib/errors.ts';
import { installing, versionOf } from './programs.ts';
import { tryJails } from './trial.ts';

export interface Finding {
  readonly name: string;
  readonly isOk: boolean;
  readonly neededFor: 'isolation' | 'images';
  /** A version, or what is wrong. */
  readonly detail: string;
  readonly remedy?: string;
}

export interface HostReport {
  readonly canIsolate: boolean;
  readonly findings: readonly Finding[];
  /** Why functions cannot be isolated here; undefined: they can. */
  readonly obstacle?: string;
  /** What to do first; undefined: nothing is missing. */
  readonly remedy?: string;
}

const DETAIL_CHARACTERS = 200;
const FOR_JAILS = ['unshare', 'nsenter', 'ip', 'nft'];
const FOR_IMAGES = ['skopeo', 'umoci', 'setpriv'];
const PRIVILEGES = 'if this is a container, start it with --privileged';

/** @param options.runtime the OCI runtime: a program on the PATH, or a path */
export async function examineHost({ runtime }: { readonly runtime: string }): Promise<HostReport> {
  if (process.platform !== 'linux')
    return impossible('system', `this is ${process.platform}, and jails need Linux`, 'run workers on Linux');
  if (process.getuid?.() !== 0) return impossible('user', 'only root can start jails', 'run it as root');
  const programs = await Promise.all([
    ...[runtime, ...FOR_JAILS].map((name) => examineProgram(name, 'isolation')),
    ...FOR_IMAGES.map((name) => examineProgram(name, 'images')),
  ]);
  const canTry = programs.every(({ isOk, neededFor }) => isOk || neededFor === 'images');
  const trials = (canTry ? await tryJails(runtime) : []).map(({ name, error }): Finding => {
    const detail = error?.trim().split('\n').pop()?.slice(0, DETAIL_CHARACTERS) ?? 'works';
    const isOk = error === undefined;
    return { name, isOk, neededFor: 'isolation', detail, ...(!isOk && { remedy: PRIVILEGES }) };
  });
  const missing = programs.filter(({ isOk }) => !isOk).map(({ name }) => name);
  const remedy =
    trials.find(({ isOk }) => !isOk)?.remedy ?? (missing.length > 0 ? installing(missing) : undefined);
  const findings = [...programs, ...trials];
  const faults = findings.filter(({ isOk, neededFor }) => !isOk && neededFor === 'isolation');
  return {
    canIsolate: faults.length === 0,
    findings,
    // A trial that fails takes later ones along.
    ...(faults.length > 0 && {
      obstacle: (canTry ? faults.slice(0, 1) : faults).map(({ detail }) => detail).join(', '),
    }),
    ...(remedy !== undefined && { remedy }),
  };
}

/** For a host that cannot isolate functions. */
export function notIsolated({ obstacle, remedy }: HostReport): BatonError {
  return new BatonError('unavailable', `functions cannot be isolated here: ${obstacle}`, {
    ...(remedy !== undefined && { hint: remedy }),
  });
}

function impossible(name: string, detail: string, remedy: string): HostReport {
  const finding: Finding = { name, isOk: false, neededFor: 'isolation', detail, remedy };
  return { canIsolate: false, findings: [finding], obstacle: detail, remedy };
}

async function examineProgram(name: string, neededFor: Finding['neededFor']): Promise<Finding> {
  const { isOk, output } = await versionOf(name);
  const [detail = ''] = output.split('\n', 1);
  return { name, isOk, neededFor, detail, ...(!isOk && { remedy: installing([name]) }) };
}
