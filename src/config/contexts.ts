/**
 * Files of saved contexts: the user's, and a host's own (docs/operate/users.md#log-in). They hold tokens, so
 * only the owner may read them.
 */
import { existsSync, mkdirSync, realpathSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, isAbsolute, join } from 'node:path';
import { stringify } from 'yaml';
import * as z from 'zod';
import { BatonError } from '../lib/errors.ts';
import { writeAtomically } from '../os/atomic-file.ts';
import { withLock } from '../os/lock.ts';
import { addressField, labelField, orUndefined, pathField } from './common.ts';
import { load, type ParseContext } from './parse.ts';

const HOST_FILE = 'context.yaml';
/** A write takes milliseconds, so an older lock belongs to a process that was killed. */
const STALE_LOCK_MS = 5_000;

export interface SavedContext {
  readonly name: string;
  readonly cluster: string;
  /** gRPC addresses, in the order to try. */
  readonly servers: readonly string[];
  /**
   * The address of the login, if no replica advertises it, such as a load balancer's. It stays in `servers`.
   */
  readonly address?: string | undefined;
  readonly token?: string | undefined;
  /** PEM. Without this and `certs`, the cluster has no TLS. */
  readonly authority?: string | undefined;
  /** A directory with ca.crt, tls.crt and tls.key. */
  readonly certs?: string | undefined;
}

export interface ContextsFile {
  /** The name of the default context. */
  readonly current: string | undefined;
  readonly contexts: readonly SavedContext[];
}

const EMPTY: ContextsFile = { current: undefined, contexts: [] };

export const isContextName = (text: string): boolean => /^\w[\w.@-]{0,127}$/.test(text);

function schema(context: ParseContext): z.ZodType<ContextsFile> {
  const name = z.string().refine(isContextName, { message: 'not a valid name' });
  const saved = z.strictObject({
    name,
    cluster: labelField,
    servers: z.array(addressField).min(1),
    address: orUndefined(addressField),
    token: orUndefined(z.string()),
    authority: orUndefined(z.string()),
    certs: orUndefined(pathField(context)),
  });
  return z
    .strictObject({ current: orUndefined(name), contexts: z.array(saved).default([]) })
    .nullable()
    .transform((file) => file ?? EMPTY);
}

/** A relative XDG_CONFIG_HOME is ignored (https://specifications.freedesktop.org/basedir-spec/latest/). */
export function userContextsFile(): string {
  const given = process.env['XDG_CONFIG_HOME'] ?? '';
  return join(isAbsolute(given) ? given : join(homedir(), '.config'), 'baton', 'contexts.yaml');
}

/** @param directory the `--dir` of a host; undefined: the host is installed in the system's directories */
export function hostContextFile(directory?: string): string {
  if (directory !== undefined) return join(directory, 'etc', HOST_FILE);
  return process.env['BATON_HOST_CONTEXT'] || join('/etc/baton', HOST_FILE);
}

/** Empty if there is no such file. @throws BatonError `invalid-argument` that names the file and the key */
export function readContexts(file: string): ContextsFile {
  return existsSync(file) ? load(schema, file) : EMPTY;
}

/**
 * Writes the context with which root's commands reach the cluster of this host.
 * @param directory of the host's configuration
 */
export function writeHostContext(directory: string, context: SavedContext): Promise<void> {
  return replace(join(directory, HOST_FILE), () => ({ current: context.name, contexts: [context] }));
}

/** Changes the user's file. Commands that run at the same time do not undo each other's changes. */
export function updateContexts(change: (file: ContextsFile) => ContextsFile): Promise<void> {
  const file = userContextsFile();
  return replace(file, () => change(readContexts(file)));
}

/** @throws BatonError `io` */
async function replace(path: string, content: () => ContextsFile): Promise<void> {
  try {
    // A link into a repository of dotfiles stays a link.
    const file = existsSync(path) ? realpathSync(path) : path;
    mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
    // Only the lock's age counts: the holder may run on another machine that shares the directory.
    const lock = { path: `${file}.lock`, text: `${process.pid}\n`, mode: 0o600, staleMs: STALE_LOCK_MS };
    await withLock(lock, () => {
      const text = stringify(content(), { lineWidth: 0, aliasDuplicateObjects: false });
      writeAtomically(file, text, { mode: 0o600 });
    });
  } catch (cause) {
    throw cause instanceof BatonError ? cause : new BatonError('io', `cannot write ${path}`, { cause });
  }
}
