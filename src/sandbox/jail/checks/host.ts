/**
 * What this host can do to isolate functions. Each thing is tried, up to a whole jail, and nothing of it is
 * left.
 */
import { BatonError, explain } from '../../../lib/errors.ts';
import { loadKoffi } from '../../../os/koffi.ts';
import { firewallCommands } from '../network/host-firewalls.ts';
import { chooseAddresses } from '../network/addresses.ts';
import { ROUTES } from '../network/scripts.ts';
import { NO_MODULES, tryNetwork } from '../network/trial.ts';
import { installing, isInconclusive, run, versionOf } from './programs.ts';
import { remedyFor } from './remedies.ts';
import { LATE_MOUNTS, tryJails, type Tried } from './trial.ts';

export interface Finding {
  readonly name: string;
  readonly isOk: boolean;
  readonly neededFor: 'isolation' | 'stem cells' | 'network' | 'images';
  /** A version, or what is wrong. */
  readonly detail: string;
  readonly remedy?: string;
}

export interface HostReport {
  readonly canIsolate: boolean;
  /** Its only faults are timeouts or a lack of resources, so jails may work after all. */
  readonly isUndecided: boolean;
  readonly findings: readonly Finding[];
  /** Why functions cannot be isolated here; undefined: they can. */
  readonly obstacle?: string;
  /** What to do first; undefined: nothing is missing. */
  readonly remedy?: string;
}

const DETAIL_CHARACTERS = 200;
const ADDRESSES = 'addresses';
const KOFFI = 'koffi';
const FOR_JAILS = ['unshare', 'nsenter', 'ip', 'nft'];
const FOR_IMAGES = ['skopeo', 'umoci', 'setpriv'];

export interface HostOptions {
  /** The OCI runtime: a program on the PATH, or a path. */
  readonly runtime: string;
  /** The worker's key. */
  readonly sandboxNetwork?: string | undefined;
}

export async function examineHost({ runtime, sandboxNetwork }: HostOptions): Promise<HostReport> {
  if (process.platform !== 'linux')
    return impossible('system', `this is ${process.platform}, and jails need Linux`, 'run workers on Linux');
  if (process.getuid?.() !== 0)
    return impossible(
      'user',
      'only root can start jails',
      'run it as root; for a local cluster, baton up prints the command',
    );
  const programs = await Promise.all([
    ...[runtime, ...FOR_JAILS].map((name) => examineProgram(name, 'isolation')),
    ...FOR_IMAGES.map((name) => examineProgram(name, 'images')),
  ]);
  const canTry = programs.every(({ isOk, neededFor }) => isOk || neededFor === 'images');
  const withoutKoffi = canTry ? examineKoffi() : undefined;
  if (withoutKoffi !== undefined) return withoutKoffi;
  const trials = canTry
    ? [
        await examineAddresses(sandboxNetwork),
        ...(await tryJails(runtime)).map((tried) =>
          findingOf(tried, tried.name === LATE_MOUNTS ? 'stem cells' : 'isolation', remedyFor),
        ),
      ]
    : [];
  const findings = [...programs, ...trials];
  const faults = findings.filter(({ isOk, neededFor }) => !isOk && neededFor === 'isolation');
  const certain = faults.filter(({ detail }) => !isInconclusive(detail));
  // A trial that fails takes later ones along.
  const causes = canTry ? faults.slice(0, 1) : certain.length > 0 ? certain : faults;
  const missing = programs
    .filter(({ isOk, detail }) => !isOk && !isInconclusive(detail))
    .map(({ name }) => name);
  const isUndecided = causes.length > 0 && causes.every(({ detail }) => isInconclusive(detail));
  const install = missing.length > 0 ? installing(missing) : undefined;
  const remedy = canTry || isUndecided ? (causes[0]?.remedy ?? install) : install;
  return {
    canIsolate: faults.length === 0,
    isUndecided,
    findings,
    ...(causes.length > 0 && { obstacle: causes.map(({ detail }) => detail).join(', ') }),
    ...(remedy !== undefined && { remedy }),
  };
}

/**
 * Tries name resolution, forwarding, host ports and incoming connections, on a host that can isolate
 * functions.
 */
export async function examineNetwork({ sandboxNetwork }: HostOptions): Promise<readonly Finding[]> {
  const addresses = await examineAddresses(sandboxNetwork);
  if (!addresses.isOk) return [];
  const commands = await firewallCommands(addresses.detail);
  const remedyOf = (_name: string, error: string): string => {
    if (error === NO_MODULES) return 'install the kernel’s extra modules';
    if (commands.length > 0)
      return `a firewall of this host drops their packets; run: ${commands.join('; ')}`;
    return 'allow the interfaces baton-* in this host’s firewall (docs/operate/security.md#host-firewalls)';
  };
  const trials = await tryNetwork(addresses.detail, commands.length > 0);
  return trials.map((tried) => findingOf(tried, 'network', remedyOf));
}

/** A warning only: functions may need nothing outside the host. */
export async function examineIpVersions(): Promise<Finding> {
  const hasRoute = async (family: string): Promise<boolean> =>
    /^default /m.test((await run('ip', family, 'route', 'show', 'table', 'all')).output);
  const isOk = (await hasRoute('-4')) || !(await hasRoute('-6'));
  const detail = isOk
    ? 'jails have no IPv6'
    : 'this host has a default route only for IPv6, which jails cannot use';
  return {
    name: 'IPv4',
    isOk,
    neededFor: 'network',
    detail,
    ...(!isOk && { remedy: 'give this host a route for IPv4' }),
  };
}

/** Undefined: the network of jails works. */
export function networkFault(findings: readonly Finding[]): BatonError | undefined {
  const faults = findings.filter(({ isOk, neededFor }) => !isOk && neededFor === 'network');
  if (faults.length === 0) return undefined;
  const names = faults.map(({ name }) => name).join(', ');
  return new BatonError('unavailable', `jails have no ${names}: ${faults[0]?.detail}`, {
    hint: faults[0]?.remedy ?? '',
  });
}

/** Undefined: a jail can get its function's files after its start. */
export function stemCellFault({ findings }: HostReport): BatonError | undefined {
  const fault = findings.find(({ isOk, neededFor }) => !isOk && neededFor === 'stem cells');
  if (fault === undefined) return undefined;
  return new BatonError('unavailable', `handlers start slowly, without stem cells: ${fault.detail}`, {
    hint: fault.remedy ?? '',
  });
}

function findingOf(
  { name, error }: Tried,
  neededFor: Finding['neededFor'],
  remedyOf: (name: string, error: string) => string,
): Finding {
  if (error === undefined) return { name, isOk: true, neededFor, detail: 'works' };
  // nft follows an error with the rule and a line of markers.
  const lines = error.trim().split('\n');
  const detail = (lines.find((line) => line.includes('Error: ')) ?? lines.at(-1) ?? '').slice(
    0,
    DETAIL_CHARACTERS,
  );
  return { name, isOk: false, neededFor, detail, remedy: remedyOf(name, detail) };
}

/** If it is OK, its detail is the range. */
async function examineAddresses(wanted: string | undefined): Promise<Finding> {
  const finding = { name: ADDRESSES, neededFor: 'isolation' } as const;
  const { isOk, output } = await run('sh', '-c', ROUTES);
  if (!isOk) return findingOf({ name: finding.name, error: output }, 'isolation', remedyFor);
  try {
    return { ...finding, isOk, detail: chooseAddresses(output, wanted).range };
  } catch (error) {
    const remedy = error instanceof BatonError ? error.hint : undefined;
    return { ...finding, isOk: false, detail: explain(error), ...(remedy !== undefined && { remedy }) };
  }
}

/** Whether jails would work with another `sandboxNetwork`, as far as the trials show. */
export function lacksOnlyAddresses({ findings }: HostReport): boolean {
  const [first, next] = findings.filter(({ isOk, neededFor }) => !isOk && neededFor === 'isolation');
  return first?.name === ADDRESSES && (next === undefined || isInconclusive(next.detail));
}

/**
 * The host has the programs for jails. npm skips an optional dependency that it cannot fetch, and reports
 * success.
 */
export function lacksKoffi({ findings }: HostReport): boolean {
  return findings[0]?.name === KOFFI;
}

/** For a host that cannot isolate functions. */
export function notIsolated({ obstacle, remedy }: HostReport): BatonError {
  return new BatonError('unavailable', `functions cannot be isolated here: ${obstacle}`, {
    ...(remedy !== undefined && { hint: remedy }),
  });
}

/** Undefined: the addon loads. */
function examineKoffi(): HostReport | undefined {
  try {
    return void loadKoffi();
  } catch (error) {
    const hint = (error instanceof BatonError && error.hint) || 'reinstall baton';
    return impossible(KOFFI, explain(error), `${hint}; or set the worker’s isolation to none`);
  }
}

function impossible(name: string, detail: string, remedy: string): HostReport {
  const finding: Finding = { name, isOk: false, neededFor: 'isolation', detail, remedy };
  return { canIsolate: false, isUndecided: false, findings: [finding], obstacle: detail, remedy };
}

async function examineProgram(name: string, neededFor: Finding['neededFor']): Promise<Finding> {
  const { isOk, output } = await versionOf(name);
  const [detail = ''] = output.split('\n', 1);
  const remedy = isInconclusive(detail) ? remedyFor(name, detail) : installing([name]);
  return { name, isOk, neededFor, detail, ...(!isOk && { remedy }) };
}
