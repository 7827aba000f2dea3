/**
 * Gives a server below a shell, as in `migrate && serve`, its signal and its grace period. A shell passes no signal on and dies at once, and
 * a jail ends with its first process. baton's own first process waits for the server; in an image, the signal goes past the shell.
 */
import { basename } from 'node:path';
import { textOf } from '../../os/kernel-files.ts';
import { childrenOf, hasDefaultAction } from '../process/proc.ts';

/**
 * The first process of a jail inherits orphans (pid_namespaces(7)). A shell reaps them while it waits for its command; under most programs
 * they would stay zombies, until no process could start. It does not write how the command ended. If the command fails after SIGTERM, it
 * waits for the rest of its process group, which has the signal too. Ctrl-C at a terminal is for the command alone. The fields after the name are state, parent and group (proc_pid_stat(5)).
 */
const INIT_SCRIPT = `trap baton_stops=1 TERM; trap : INT; exec 4>&2 2>/dev/null; (exec "$@" 2>&4 4>&-) && exit
status=$?
has_group() {
  for file in /proc/[0-9]*/stat; do
    [ $file != /proc/1/stat ] && read -r line <$file && set -- \${line##*) } && [ $1 != Z ] && [ $3 = 1 ] && return
  done
}
while [ "$baton_stops" ] && has_group; do /bin/sleep 0.05 || /bin/sleep 1; done
exit $status`;
export const INIT: readonly string[] = ['/bin/sh', '-c', INIT_SCRIPT, 'init'];

const SHELL = /^(?:a|ba|da|k|z)?sh$/;
/** They run a script in a shell, and signal at most that shell. npm replaces its arguments by one title. */
const PACKAGE_MANAGER = /^(?:\S*node\0\S*\/)?(?:npm|npx|pnpm|yarn)(?:-cli)?(?:\.c?js)?[\0 ]/;
/** They signal their child, and exit with it. */
const IMAGE_INIT = /^(?:tini(?:-static)?|dumb-init|catatonit)$/;

/** The processes that get the signal in place of `first`. Empty: `first` takes care of its children. */
export function launchedBy(first: number, signal: NodeJS.Signals): readonly number[] {
  if (!isLauncher(first, signal)) return [];
  const launched = childrenOf(first).flatMap((child) =>
    isLauncher(child, signal) ? launchedBy(child, signal) : [child],
  );
  // The `tee` of `serve | tee` must outlast a server that writes during its shutdown.
  const handling = launched.filter((pid) => !hasDefaultAction(pid, signal));
  return handling.length > 0 ? handling : launched;
}

function isLauncher(pid: number, signal: NodeJS.Signals): boolean {
  const line = textOf(`/proc/${pid}/cmdline`);
  const name = basename(line.split('\0', 1)[0] ?? '');
  if (IMAGE_INIT.test(name)) return childrenOf(pid).some((child) => isLauncher(child, signal));
  // A shell with a trap has its own shutdown.
  return SHELL.test(name) ? hasDefaultAction(pid, signal) : PACKAGE_MANAGER.test(line);
}
