/**
 * Gives a Node project's commands stand-ins for its package manager, so that its scripts run as they do at
 * home (ADR 98).
 */
import { chmodSync, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { TASK_DIRECTORY } from '../../../lib/formats.ts';
import type { StartRequest } from '../../../ports/sandbox-driver.ts';
import { commonEnvironment } from './environment.ts';
import type { PlacePath, Places } from '../place.ts';

/** The second path is for code that runs from its sources, and finds the last build. */
const RUNNERS = ['processes', 'dist/processes'].map((at) =>
  fileURLToPath(new URL(`../../../../${at}/package-scripts.cjs`, import.meta.url)),
);
const NAMES_MANAGER = /\b(?:npm|pnpm|yarn|bun)\b/;
const OF_NODE_PROJECTS = ['package.json', 'node_modules', TASK_DIRECTORY];

/** Finds the worker's own program of the script's name, which comes later on the PATH. */
const FIND_ORIGINAL = `#!/bin/sh
set -f
baton_original=
IFS=:
for baton_at in \${PATH##*"\${0%/*}"}; do
  [ -x "$baton_at/\${0##*/}" ] && baton_original=$baton_at/\${0##*/} && break
done
unset IFS
`;

/**
 * Only `--force` makes npm run a script although `devEngines` names another manager or version. Its warning
 * is noise here.
 */
const NPM = `${FIND_ORIGINAL}
baton_check() {
  grep -qs -- '"devEngines"' "$1/package.json" || return 0
  export npm_config_force=true npm_config_loglevel="\${npm_config_loglevel:-error}"
}
case " $* " in *" run "* | *" run-script "* | *" start "* | *" restart "* | *" stop "* | *" test "*)
  for baton_at in "$@"; do baton_check "\${baton_at#*=}"; done
  baton_at=$PWD
  while [ -n "$baton_at" ]; do baton_check "$baton_at"; baton_at=\${baton_at%/*}; done
esac
[ -n "$baton_original" ] && exec "$baton_original" "$@"
echo 'npm: not found' >&2
exit 127
`;

const written = new WeakMap<Places, PlacePath>();

/** @param runner the path of src/runtime/scripts/package-scripts.ts, as sandboxes see it */
export function writeStandIns(directory: string, runner: string): void {
  const run = `exec node '${runner.replaceAll("'", `'\\''`)}' "\${0##*/}" "$baton_original" "$@"\n`;
  const scripts = {
    npm: NPM,
    pnpm: FIND_ORIGINAL + run,
    yarn: FIND_ORIGINAL + run,
    // Bun is also a runtime, which no stand-in replaces as well.
    bun: `${FIND_ORIGINAL}[ -n "$baton_original" ] && exec "$baton_original" "$@"\n${run}`,
    bunx: '#!/bin/sh\nexec bun x "$@"\n',
  };
  mkdirSync(directory, { recursive: true });
  chmodSync(directory, 0o755);
  for (const [name, text] of Object.entries(scripts)) {
    writeFileSync(join(directory, name), text);
    chmodSync(join(directory, name), 0o755);
  }
}

/**
 * The directory of the stand-ins. Undefined: the function is no Node project, and could mistake them for the
 * real programs.
 */
export function standInsFor({ spec, artifactDir }: StartRequest, places: Places): PlacePath | undefined {
  const isOfNode =
    NAMES_MANAGER.test(spec.command.join(' ')) ||
    OF_NODE_PROJECTS.some((name) => existsSync(join(artifactDir, name)));
  if (!isOfNode) return undefined;
  if (written.has(places)) return written.get(places);
  const runner = RUNNERS.find(existsSync);
  if (runner === undefined) return undefined;
  const directory = places.programDirectory('package-managers');
  writeStandIns(directory.outside, places.share(runner));
  written.set(places, directory);
  return directory;
}

/** A default for the variables of a program or a task. */
export function pathWith(
  standIns: PlacePath | undefined,
  { nodePath }: Places,
): Readonly<Record<string, string>> {
  if (standIns === undefined) return {};
  return {
    PATH: [standIns.inside, nodePath ?? commonEnvironment()['PATH'] ?? '/usr/bin:/bin'].join(delimiter),
  };
}
