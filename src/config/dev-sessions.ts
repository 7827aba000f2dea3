/** Each running `baton dev` leaves a file with the address and the token of its API, which `--dev` finds. */
import { lstatSync, readdirSync, readFileSync, readlinkSync, rmSync, symlinkSync } from 'node:fs';
import { join, sep } from 'node:path';
import { BatonError } from '../lib/errors.ts';
import { writeAtomically } from '../os/atomic-file.ts';
import { ensureOwnDirectory } from '../os/own-directory.ts';

export interface DevSession {
  readonly pid: number;
  /** The gRPC address of its replica. */
  readonly server: string;
  readonly token: string;
  /** Its project, and the directory in which it was started. */
  readonly directories: readonly string[];
}

/** No variable moves it, because two terminals may have different ones. */
const DIRECTORY = `/tmp/baton-dev-sessions-${process.getuid?.()}`;
const fileOf = (pid: number): string => join(DIRECTORY, `${pid}.json`);
/** The links of this process's reservations. */
const reserved = new Set<string>();

/**
 * @returns the flag that selects this session in its project
 * @throws BatonError `io`
 */
export function announceDevSession(session: DevSession): string {
  const isShared = devSessions().some(({ directories }) =>
    directories.some((one) => session.directories.includes(one)),
  );
  ensureOwnDirectory(DIRECTORY);
  writeAtomically(fileOf(session.pid), JSON.stringify(session), { mode: 0o600, isDurable: false });
  process.on('exit', () => rmSync(fileOf(session.pid), { force: true }));
  return isShared ? `--server ${session.server}` : '--dev';
}

/**
 * Keeps other sessions from choosing an inspector's port, which is closed until its function listens.
 * @returns false: a running session has it
 * @throws BatonError `io`
 */
export function reservePort(port: number): boolean {
  ensureOwnDirectory(DIRECTORY);
  // A link gets its name and its content in one step.
  const link = join(DIRECTORY, `${port}.port`);
  try {
    process.kill(Number(readlinkSync(link)), 0);
    return false;
  } catch (error) {
    // Its session has ended.
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') rmSync(link, { force: true });
  }
  try {
    symlinkSync(String(process.pid), link);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'EEXIST';
  }
  if (reserved.size === 0) process.on('exit', () => reserved.forEach((one) => rmSync(one, { force: true })));
  reserved.add(link);
  return true;
}

/** The running sessions of this user. */
export function devSessions(): readonly DevSession[] {
  const stat = lstatSync(DIRECTORY, { throwIfNoEntry: false });
  // Another user's files would decide where this user's commands go.
  if (stat?.isDirectory() !== true || stat.uid !== process.getuid?.()) return [];
  return readdirSync(DIRECTORY)
    .filter((name) => name.endsWith('.json'))
    .flatMap((name) => {
      try {
        const session = JSON.parse(readFileSync(join(DIRECTORY, name), 'utf8')) as DevSession;
        process.kill(session.pid, 0);
        return session;
      } catch {
        // Its process was killed.
        rmSync(join(DIRECTORY, name), { force: true });
        return [];
      }
    });
}

/**
 * The session whose directory is nearest above this one, or else the only one.
 * @throws BatonError `not-found` if there is none, `conflict` if several fit
 */
export function devSessionFor(directory: string, sessions: readonly DevSession[]): DevSession {
  const nearness = ({ directories }: DevSession): number =>
    Math.max(0, ...directories.filter((at) => (directory + sep).startsWith(at + sep)).map((at) => at.length));
  const best = Math.max(...sessions.map(nearness));
  const fitting = sessions.filter((session) => nearness(session) === best);
  const [first] = fitting;
  if (first === undefined)
    throw new BatonError('not-found', 'baton dev is not running', {
      hint: 'start it in another terminal, or omit --dev',
    });
  if (fitting.length === 1) return first;
  const flags = fitting.map(({ server, directories }) => `--server ${server} (${directories[0]})`);
  throw new BatonError('conflict', `baton dev runs ${fitting.length} times`, {
    hint: `replace --dev by ${flags.join(' or ')}`,
  });
}
