/**
 * Recognizes other spellings of the keys of a function, such as those in baton.yaml, mainly for written.ts.
 * Short forms, such as `timeout` for `timeoutMs`, are accepted. For the words of other platforms and for
 * typing mistakes, it finds the key that an error should suggest.
 */
import { REVISION_KEYS } from '../../../core/model/functions/revision-keys.ts';

/**
 * The short forms, each with the path of the key that it stands for. A short form's value must have a unit,
 * unless it is 0 or a number of CPUs.
 */
export const SHORT_KEYS: Readonly<Record<string, readonly string[]>> = Object.fromEntries(
  REVISION_KEYS.flatMap(({ name, short = {} }) =>
    typeof short === 'string'
      ? [[short, [name]]]
      : Object.entries(short).map(([form, inner]) => [form, [name, inner]]),
  ),
);

/** The keys of other platforms, as lower-case letters, each with the key to write instead. */
const ELSEWHERE: Readonly<Record<string, string>> = {
  ...named('min and max', 'replicas', 'scale', 'instances', 'autoscaling'),
  ...named('min', 'minscale', 'minreplicas', 'mininstances', 'minimum', 'minsandboxes'),
  ...named('max', 'maxscale', 'maxreplicas', 'maxinstances', 'maximum', 'maxsandboxes'),
  ...named('initial', 'initialscale'),
  ...named('concurrency', 'containerconcurrency', 'maxconcurrency'),
  ...named('env', 'environment', 'environmentvariables', 'variables', 'vars', 'envs', 'envvars'),
  ...named('command', 'cmd', 'entrypoint', 'run', 'exec', 'start'),
  ...named('path', 'source', 'src', 'file', 'dir', 'directory', 'code', 'main', 'handler', 'build', 'module'),
  ...named('image', 'containerimage', 'dockerimage', 'container'),
  ...named('selector', 'labels', 'nodeselector'),
  ...named('timeout: 30s', 'timeoutseconds', 'timeoutsec', 'timeouts'),
  ...named('memory: 128Mi', 'mem', 'ram', 'memorysize', 'memorymb'),
  ...named('memoryLimitMiB', 'maxmemory', 'memlimit'),
  ...named('ready', 'readinessprobe', 'healthcheck', 'health', 'readiness', 'healthcheckpath', 'probe'),
  ...named('cpu: 500m', 'cpus', 'vcpu', 'cpulimit'),
  ...named('memory: 128Mi and cpu: 500m', 'limits', 'requests'),
  ...named('envFile', 'envfiles', 'dotenv'),
  ...named(
    'routes',
    'domain',
    'domains',
    'host',
    'hosts',
    'hostname',
    'hostnames',
    'ingress',
    'customdomain',
  ),
  ...named('access', 'auth', 'authentication', 'private', 'public', 'internal', 'visibility', 'apikey'),
  ...named('callers', 'caller', 'allowedcallers', 'allowfrom', 'invokers', 'allow'),
  ...named('jwt', 'oidc'),
  ...named('rateLimit: 100/s', 'throttle', 'rate', 'rps'),
  ...named('maxBody: 1Mi', 'maxbodysize', 'bodylimit', 'clientmaxbodysize', 'maxrequestsize'),
  ...named('clone: true', 'clones', 'cloning', 'snapstart', 'snapshot', 'fork', 'preload', 'zygote'),
  ...named('volumes', 'mounts', 'volumemounts', 'storage', 'persist'),
  ...named('args', 'arguments'),
  ...named('release', 'releasecommand', 'predeploy', 'predeploycommand', 'migrate', 'migrations'),
  ...named('processes', 'process', 'worker', 'workers', 'jobs', 'background'),
  ...named('user', 'runas', 'runasuser', 'uid', 'username'),
  ...named('port', 'ports', 'containerport', 'targetport', 'internalport', 'expose'),
  ...named('startTimeout: 1m', 'startuptimeout', 'startupprobe', 'boottimeout', 'inittimeout'),
  ...named('scratch: 1Gi', 'ephemeralstorage', 'tmp', 'tmpfs', 'tmpsize', 'disk'),
};

/** Maps each of the `others` to the key, or the example, that an error suggests for it. */
function named(key: string, ...others: readonly string[]): Readonly<Record<string, string>> {
  return Object.fromEntries(others.map((other) => [other, key]));
}

/**
 * Returns a hint for an unknown key, or undefined if it resembles no key.
 * @param known the keys that are valid in its place
 */
export function keyHint(key: string, known: readonly string[]): string | undefined {
  if (key.startsWith('//')) return 'begin a comment with #';
  if (key === '$schema') return 'name the schema in a comment: # yaml-language-server: $schema=PATH';
  const letters = lettersOf(key);
  if (/^quotas?$/.test(letters)) return 'a quota belongs to a prefix: run baton quota set PREFIX';
  const meant = Object.hasOwn(ELSEWHERE, letters) ? ELSEWHERE[letters] : similar(letters, known);
  // `path` and `envFile` exist only in files, so they are not suggested where they are not valid.
  const isElsewhere = (meant === 'path' || meant === 'envFile') && !known.includes(meant);
  return meant === undefined || isElsewhere ? undefined : `write ${meant}`;
}

const lettersOf = (key: string): string => key.toLowerCase().replaceAll(/[^a-z0-9]/g, '');

/** Returns the closest key, if at most a third of its letters, or a single one, is different. */
function similar(letters: string, known: readonly string[]): string | undefined {
  const allowed = (key: string): number => Math.max(1, Math.floor(key.length / 3));
  const [best] = known
    // The distance is at least the difference of the lengths, so a long text is compared with no key.
    .filter((key) => letters.length - key.length <= allowed(key))
    .map((key) => ({ key, distance: distanceBetween(letters, lettersOf(key)) }))
    .filter(({ key, distance }) => distance <= allowed(key))
    .toSorted((a, b) => a.distance - b.distance);
  return best?.key;
}

/**
 * Counts the insertions, deletions, replacements and swaps of neighbours that turn one text into the other
 * (optimal string alignment).
 */
function distanceBetween(a: string, b: string): number {
  let before: readonly number[] = [];
  let last: readonly number[] = Array.from({ length: b.length + 1 }, (_, j) => j);
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const cost = a[i - 1] === b[j - 1] ? 0 : 1;
      const options = [at(last, j) + 1, at(row, j - 1) + 1, at(last, j - 1) + cost];
      if (i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1])
        options.push(at(before, j - 2) + 1);
      row.push(Math.min(...options));
    }
    [before, last] = [last, row];
  }
  return at(last, b.length);
}

const at = (row: readonly number[], i: number): number => row[i] ?? 0;
