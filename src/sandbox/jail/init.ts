/**
 * baton's own first process of a jail. It outlives the shell of `migrate && serve`, so that the server has
 * its grace period.
 */

/**
 * The first process of a jail inherits orphans (pid_namespaces(7)). A shell reaps them while it waits for its
 * command; under most programs they would stay zombies, until no process could start. It does not write how
 * the command ended. If the command ends after SIGTERM, it waits for the rest of its session, in which
 * `timeout` and some servers have their own process group. Ctrl-C at a terminal is for the command alone. The
 * fields after the name are state, parent, group and session (proc_pid_stat(5)).
 */
const INIT_SCRIPT = `trap baton_stops=1 TERM; trap : INT; exec 4>&2 2>/dev/null; (exec "$@" 2>&4 4>&-)
status=$?
trap '' TERM
has_session() {
  for file in /proc/[0-9]*/stat; do
    [ $file != /proc/1/stat ] && read -r line <$file && set -- \${line##*) } && [ $1 != Z ] && [ $4 = 1 ] && return
  done
}
while [ "$baton_stops" ] && has_session; do /bin/sleep 0.05 || /bin/sleep 1; done
exit $status`;
export const INIT: readonly string[] = ['/bin/sh', '-c', INIT_SCRIPT, 'init'];
