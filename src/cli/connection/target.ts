/**
 * Selects the cluster of a command from its flags, the variables, the working directory and saved contexts
 * (docs/operate/users.md#log-in).
 */
import { accessSync, constants, existsSync, statSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { CLUSTER_FILE, loadLocalCluster } from '../../config/cluster.ts';
import { hostContextFile, readContexts, userContextsFile, type SavedContext } from '../../config/contexts.ts';
import { devSessionFor, devSessions } from '../../config/dev-sessions.ts';
import { BatonError } from '../../lib/errors.ts';
import { findAbove } from '../files/ancestors.ts';
import { usage } from '../arguments/flags.ts';

export const DEFAULT_DIRECTORY = '.baton';
const SUGGESTED_COMMAND =
  /\bbaton (?=(?:calls|describe|events|get|invoke|key|logs|requests|restart|revisions|rollback|runs?|secret|status|traffic|trigger)\b)/g;

export interface TargetFlags {
  readonly dir?: string;
  readonly server?: readonly string[];
  readonly context?: string;
  readonly dev?: boolean;
}

export interface ContextTarget {
  readonly kind: 'context';
  readonly saved: SavedContext;
  /** It is from a host's file, which only the host's agent writes. */
  readonly isOfHost: boolean;
}

export type Target =
  | ContextTarget
  /** `source`: the flag or variable that selected it. */
  | { readonly kind: 'servers'; readonly servers: readonly string[]; readonly source: string }
  /** A running `baton dev`. The variables for other clusters do not apply to it. */
  | {
      readonly kind: 'dev';
      readonly servers: readonly string[];
      readonly source: string;
      readonly token: string;
    }
  /** The directory may hold no cluster. */
  | { readonly kind: 'local'; readonly source: string };

/** An empty variable counts as unset. */
export const variable = (name: string): string | undefined => process.env[name] || undefined;

export const givenDirectory = (flags: TargetFlags): string | undefined => flags.dir ?? variable('BATON_DIR');

/**
 * Another user's cluster does not count: its file would decide whom this user's functions and tokens go to.
 */
export function clusterAbove(): string | undefined {
  const found = findAbove((directory) => {
    const file = join(directory, DEFAULT_DIRECTORY, CLUSTER_FILE);
    return existsSync(file) && statSync(file).uid === process.getuid?.() ? dirname(file) : undefined;
  });
  return found === undefined ? undefined : relative('.', found);
}

/** The local cluster's token, if all these servers are its replicas. No other server may get it. */
export function localTokenFor(flags: TargetFlags, servers: readonly string[]): string | undefined {
  try {
    const directory = givenDirectory(flags) ?? clusterAbove();
    if (directory === undefined) return undefined;
    const { host, replicas, tokens } = loadLocalCluster(directory);
    const own = new Set(replicas.map(({ grpc }) => `${host}:${grpc}`));
    return servers.every((server) => own.has(server)) ? tokens.api : undefined;
  } catch {
    // A command that names its servers does not depend on the file.
    return undefined;
  }
}

export function selectTarget(flags: TargetFlags): Target {
  if (flags.dev === true) return devTarget(flags);
  if (flags.server !== undefined) return serversOf(flags.server, '--server');
  const servers = variable('BATON_SERVER');
  if (servers !== undefined && flags.dir === undefined)
    return serversOf(servers.trim().split(/\s*,\s*/), 'BATON_SERVER');
  const directory = givenDirectory(flags);
  if (directory !== undefined) {
    const ofHost = existsSync(join(directory, CLUSTER_FILE)) ? undefined : hostContext(directory);
    return ofHost ?? { kind: 'local', source: flags.dir === undefined ? 'BATON_DIR' : '--dir' };
  }
  const explicit = explicitContext(flags);
  if (explicit !== undefined) return explicit;
  const local = { kind: 'local', source: DEFAULT_DIRECTORY } as const;
  if (existsSync(join(DEFAULT_DIRECTORY, CLUSTER_FILE)) || clusterAbove() !== undefined) return local;
  return defaultContext() ?? local;
}

function devTarget(flags: TargetFlags): Target {
  const other = (['server', 'dir', 'context'] as const).find((flag) => flags[flag] !== undefined);
  if (other !== undefined) throw usage('--dev', `--${other} selects a cluster too`, 'omit one of them');
  const { server, token } = devSessionFor(process.cwd(), devSessions());
  return { kind: 'dev', servers: [server], source: '--dev', token };
}

function serversOf(servers: readonly string[], source: string): Target {
  const session = devSessions().find(({ server }) => servers.join() === server);
  if (session !== undefined) return { kind: 'dev', servers, source, token: session.token };
  const wrong = servers.find((server) => !/^.+:\d{1,5}$/.test(server));
  if (wrong === undefined) return { kind: 'servers', servers, source };
  throw usage(source, `${JSON.stringify(wrong)} is not HOST:PORT`, 'give the gRPC address of a replica');
}

/** The user's contexts, and this host's unless one of them has its name. */
export function allContexts(): readonly ContextTarget[] {
  const own = readContexts(userContextsFile()).contexts.map(ofUser);
  const ofHost = hostContext();
  return ofHost === undefined || own.some(({ saved }) => saved.name === ofHost.saved.name)
    ? own
    : [...own, ofHost];
}

export function explicitContext(flags: TargetFlags): ContextTarget | undefined {
  const name = flags.context ?? variable('BATON_CONTEXT');
  return name === undefined ? undefined : namedContext(name);
}

/** @throws BatonError `not-found` */
export function namedContext(name: string): ContextTarget {
  const all = allContexts();
  const found = all.find(({ saved }) => saved.name === name);
  if (found !== undefined) return found;
  const names = all.map(({ saved }) => saved.name).join(', ');
  throw new BatonError('not-found', `no context ${JSON.stringify(name)}`, {
    hint: names === '' ? 'create one with baton login' : `available: ${names}`,
  });
}

/** The user's default context, or else this host's. */
export function defaultContext(): ContextTarget | undefined {
  const { current } = readContexts(userContextsFile());
  return current === undefined ? hostContext() : namedContext(current);
}

const ofUser = (saved: SavedContext): ContextTarget => ({ kind: 'context', saved, isOfHost: false });

/** Users other than root cannot read the system's file, and have no such context. */
function hostContext(directory?: string): ContextTarget | undefined {
  const file = hostContextFile(directory);
  if (directory === undefined && !isReadable(file)) return undefined;
  const [saved] = readContexts(file).contexts;
  return saved && { kind: 'context', saved, isOfHost: true };
}

function isReadable(file: string): boolean {
  try {
    accessSync(file, constants.R_OK);
    return true;
  } catch {
    return false;
  }
}

/**
 * For servers that a flag names: the explicit context, or a default context that lists them. Only its TLS
 * settings are used.
 */
export function contextForTls(flags: TargetFlags, servers: readonly string[]): SavedContext | undefined {
  const explicit = explicitContext(flags);
  if (explicit !== undefined) return explicit.saved;
  try {
    const saved = defaultContext()?.saved;
    return servers.every((server) => saved?.servers.includes(server)) ? saved : undefined;
  } catch {
    // A command that names its servers does not depend on the file.
    return undefined;
  }
}

/** A command that a message suggests would otherwise go to another cluster. */
export function withDevFlag(text: string): string {
  return text.replaceAll(SUGGESTED_COMMAND, 'baton --dev ');
}
