/** The lines of `baton up` about the isolation of functions. */
import { BatonError } from '../../lib/errors.ts';
import { hostPortsFrom, opensAnyPort } from '../../lib/host-ports.ts';
import { shellWord } from '../host/paths.ts';
import { rootClusterHint, sudoBaton } from './sudo.ts';

interface Reported {
  readonly id: string;
  /** Begins with `none` where nothing does. */
  readonly isolation: string;
  readonly hostPorts?: string;
}

const NAMED = 5;
const CHOSEN = 'none, as configured';
/** What follows is the reason, and what to do. */
const REASON = /^none: (?<reason>.*)$/;

const NEEDS_ROOT = 'only root can start jails';

/**
 * @throws BatonError `forbidden` for an ordinary user, before a cluster is created whose workers cannot start
 */
export function demandRootForJails(natsServer: string): void {
  if (process.platform !== 'linux' || process.getuid?.() === 0) return;
  throw new BatonError('forbidden', `--isolation jail: ${NEEDS_ROOT}`, {
    fields: { path: '--isolation' },
    hint: rootClusterHint(natsServer),
  });
}

export function isolationNotes(
  workers: readonly Reported[],
  directory: string,
  natsServer: string,
): readonly string[] {
  const faults = workers.map(({ isolation }) => /^jail \(.*?\): (.*)$/.exec(isolation)?.[1]);
  return [
    isolationNote(workers, natsServer),
    hostPortsNote(workers, directory, natsServer),
    faults.find(Boolean),
  ].flatMap((note) => note ?? []);
}

/** Undefined: jails reach no port of this host. */
function hostPortsNote(
  workers: readonly Reported[],
  directory: string,
  natsServer: string,
): string | undefined {
  const open = workers.map(({ hostPorts = '' }) => hostPortsFrom(hostPorts)).find(opensAnyPort);
  if (open === undefined) return undefined;
  const which = 'only' in open ? `at port ${open.only.join(', ')}` : 'at all ports except baton’s own';
  const args = ['up', '--detach', '--host-ports', 'none', '--dir', directory];
  const command =
    process.env['SUDO_USER'] === undefined
      ? ['baton', ...args].map(shellWord).join(' ')
      : sudoBaton(args, { natsServer });
  return `functions can reach this host’s localhost ${which}; to close it, run: ${command}`;
}

/** Undefined: all workers isolate functions, or are not to. */
function isolationNote(workers: readonly Reported[], natsServer: string): string | undefined {
  const plain = workers.filter(({ isolation }) => isolation.startsWith('none') && isolation !== CHOSEN);
  if (plain.length === 0) return undefined;
  const names = plain
    .map(({ id }) => id)
    .sort()
    .slice(0, NAMED);
  const more = plain.length > NAMED ? ` and ${plain.length - NAMED} more` : '';
  const [reason, ...others] = new Set(
    plain.map(({ isolation }) => REASON.exec(isolation)?.groups?.['reason']),
  );
  const note = `functions are not isolated on ${names.join(', ')}${more}`;
  if (others.length > 0 || reason === undefined)
    return `${note}: run baton doctor to list the missing requirements`;
  if (reason.startsWith(NEEDS_ROOT)) return `${note}: ${NEEDS_ROOT} — ${rootClusterHint(natsServer)}`;
  return `${note}: ${reason}`;
}
