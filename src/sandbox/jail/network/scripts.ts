/** Shell scripts for the host's side of all sandbox networks. They run among the keeper's mounts. */
import { stopForwarding } from './forwarding.ts';

/** The keeper mounts a folder of its own there. */
const FOLDER = '/run/netns';

/** Writes the programs that are missing. */
export const MISSING_PROGRAMS: string = `for program in ip nft flock; do command -v $program >/dev/null || echo $program; done`;

export const ROUTES = 'ip -4 route show table all';

/** Writes the interfaces that have a default route, in any table. */
export const DEFAULT_ROUTES: string = `ip -4 route show table all exact 0/0 | grep -o ' dev [^ ]*' | cut -c6- | sort -u`;

/**
 * Loads the worker's table. Its owner reads from a pipe that the keeper holds open. When the keeper has
 * ended, in whatever way, the interfaces of its sandboxes are deleted, and their forwarding is taken back;
 * only then do the rules end with their owner. `nft -i` writes a history file to $HOME.
 */
export function loadRules(table: string, groups: readonly number[], rules: string): string {
  const folder = FOLDER;
  return `mkdir -p ${folder} && mount -t tmpfs -o mode=755 tmpfs ${folder} && mkfifo ${folder}/.held &&
cat >${folder}/.rules <<'END' && {
${rules}END
  {
    echo 'include "${folder}/.rules"'
    cat ${folder}/.held
    { ${groups.map((group) => `ip link delete group ${group}`).join('; ')}; ${stopForwarding(table)}; } >/dev/null 2>&1
  } | HOME=${folder} nft -i >${folder}/.said 2>&1 &
  exec 8>${folder}/.held
  tries=0
  until nft list tables | grep -qx 'table inet ${table}'; do
    tries=$((tries + 1))
    if [ $tries = 200 ] || grep -q Error ${folder}/.said; then grep Error ${folder}/.said; break; fi
    sleep 0.05
  done
  nft list tables | grep -qx 'table inet ${table}'
}`;
}

/**
 * Only the table's owner can change it. The change takes effect a moment later.
 * @param commands one line for nft, quoted for the shell
 */
export function changeRules(commands: string): string {
  return `printf '%s\\n' ${commands} >&8`;
}

/**
 * For the keeper's end: it waits for all that, because a service manager kills what is left after the worker.
 */
export const UNLOAD_RULES = 'exec 8>&-; wait';
