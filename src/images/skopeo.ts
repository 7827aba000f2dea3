/**
 * Turns skopeo's messages about an image that it cannot get into errors with a hint
 * (https://github.com/containers/skopeo).
 */
import { BatonError, type ErrorCode } from '../lib/errors.ts';
import { isLoopbackRegistry } from './image-name.ts';

interface Cause {
  readonly says: RegExp;
  readonly code: ErrorCode;
  readonly message: string;
  /** `{registry}` and `{repository}` stand for the image's, and `{login}` for the command that logs in. */
  readonly hint: string;
  /** Another attempt may succeed. */
  readonly isPassing?: true;
}

const UNREACHABLE: Omit<Cause, 'says'> = {
  code: 'disconnected',
  message: 'the registry cannot be reached',
  hint: 'check that {registry} is correct and reachable from this host',
};

/** The first match counts. */
const CAUSES: readonly Cause[] = [
  {
    says: /toomanyrequests|too many requests|(?:HTTP|code:?|status:?|registry) 429\b/i,
    code: 'disconnected',
    message: 'the registry’s rate limit is reached',
    hint: 'try again later, log in with {login}, or set a mirror in /etc/containers/registries.conf',
  },
  {
    says: /(?:HTTP|[Cc]ode:?|status:?|registry) (?:5\d\d|408)\b/,
    code: 'disconnected',
    message: 'the registry responds with an error',
    hint: 'try again later, or check the state of {registry}',
    isPassing: true,
  },
  {
    says: /Source image rejected/,
    code: 'forbidden',
    message: 'the signature policy rejects the image',
    hint: 'sign the image, or change /etc/containers/policy.json',
  },
  {
    says: /no image found in (manifest list|image index)/,
    code: 'unsupported',
    message: 'no image for this CPU architecture',
    hint: 'build it for the workers’ architecture, or select that with --platform',
  },
  {
    says: /reading JSON file|getting username and password/,
    code: 'unauthorized',
    message: 'the credentials cannot be read',
    hint: 'fix auth.json, or recreate it: {login}',
  },
  {
    // GitHub's registry refuses with a bare 403 of its token service.
    says: /unauthorized|authentication required|denied|unable to retrieve auth token|(?:HTTP|[Cc]ode:?|status:?|registry) 40[13]\b/,
    code: 'unauthorized',
    message: 'the registry denied access',
    hint: 'log in with {login}, or correct the image name',
  },
  {
    says: /manifest unknown|name unknown|not found|no such file|no descriptor found/,
    code: 'not-found',
    message: 'there is no such image',
    hint: 'skopeo list-tags docker://{repository} lists the tags',
  },
  {
    says: /HTTP response to HTTPS client/,
    code: 'disconnected',
    message: 'the registry does not support HTTPS',
    hint: 'allow plain HTTP in /etc/containers/registries.conf: insecure = true for {registry}',
  },
  {
    says: /x509|certificate/,
    code: 'disconnected',
    message: 'the registry’s certificate is not trusted',
    hint: 'put its CA certificate in /etc/containers/certs.d/{registry}/ca.crt',
  },
  {
    says: /connection (?:refused|reset|lost)|\b(?:read|write) tcp |broken pipe|EOF|handshake timeout|stream error|GOAWAY|server misbehaving/,
    ...UNREACHABLE,
    isPassing: true,
  },
  // A dial that times out has already repeated its packets for 30 s.
  { says: /pinging container registry|dial tcp|no such host|timeout/, ...UNREACHABLE },
  {
    says: /no space left/,
    code: 'io',
    message: 'the disk is full',
    hint: 'free some disk space',
  },
];

const UNKNOWN: Omit<Cause, 'says'> = {
  code: 'io',
  message: 'skopeo failed',
  hint: 'run skopeo inspect for details',
};

/** Errors that say all that there is to know. */
const EXPLAINED: ReadonlySet<ErrorCode> = new Set(['not-found', 'unauthorized', 'unsupported']);

const saidIn = (output: string): string =>
  [...output.matchAll(/msg="((?:[^"\\]|\\.)*)"/g)].at(-1)?.[1] ?? output.trim().split('\n').at(-1) ?? '';

const firstCauseIn = (said: string): Omit<Cause, 'says'> =>
  CAUSES.find(({ says }) => says.test(withoutNames(said))) ?? UNKNOWN;

/**
 * The failures of mirrors are in the same line. They hide neither the registry's refusal, nor its passing
 * fault.
 */
function causeOf(said: string): Omit<Cause, 'says'> {
  const own = firstCauseIn(said.replace(/\(Mirrors also failed: .*\]\)/, ''));
  if (EXPLAINED.has(own.code)) return own;
  return { ...firstCauseIn(said), ...(own.isPassing && { isPassing: true }) };
}

/** Whether the registry or one of its mirrors has refused the login. */
export const isRefusal = (output: string): boolean => firstCauseIn(saidIn(output)).code === 'unauthorized';

/** Whether the registry or the connection to it has failed in a way that may end by itself. */
export const isPassingFault = (output: string): boolean => causeOf(saidIn(output)).isPassing === true;

/** The file of a worker's logins. skopeo's default file belongs to a session, and a reboot removes it. */
export const WORKER_LOGINS = '/etc/baton/auth.json';

/**
 * @param image as people wrote it
 * @param place where skopeo ran, which decides how one logs in
 */
export function skopeoError(
  output: string,
  image: string,
  repository: string,
  place: 'client' | 'worker' = 'client',
): BatonError {
  const said = saidIn(output);
  const { code, message, hint } = causeOf(said);
  const registry = repository.split('/')[0] ?? '';
  const target = `${registry}${isLoopbackRegistry(registry) ? ' --tls-verify=false' : ''}`;
  const login =
    place === 'worker'
      ? `sudo skopeo login --authfile ${WORKER_LOGINS} ${target} on each worker`
      : `skopeo login ${target}`;
  // Skopeo begins with the name, and says the same several times.
  const cause = new Error(
    said
      .replaceAll(String.raw`\"`, '"')
      .replace(/^Error parsing [^"]*"[^"]*": /, '')
      .slice(0, 500),
  );
  return new BatonError(code, `${image}: ${message}`, {
    fields: { path: 'image' },
    hint: hint
      .replaceAll('{login}', login)
      .replaceAll('{registry}', registry)
      .replaceAll('{repository}', repository),
    ...(EXPLAINED.has(code) ? {} : { cause }),
  });
}

/**
 * skopeo repeats names, tags, hosts and paths, and an image may be called `certificate-api` or
 * `access-denied`.
 */
function withoutNames(said: string): string {
  return said.replaceAll(/\bmanifest \S+ in |\blookup \S+|\\"[^\s"]+"|\S+[/.:@]\S+/g, ' ');
}

/** @param program skopeo or umoci, which is not there */
export function toolMissing(program: string, system: string = process.platform): BatonError {
  return new BatonError('unavailable', `images need ${program}, which is not installed here`, {
    hint: `install it: ${system === 'darwin' ? 'brew' : 'apt'} install ${program}`,
  });
}

/**
 * Begins a copy for umoci, whose older versions unpack no layers of zstd. An OCI layout cannot hold
 * signatures; skopeo still checks them as policy.json demands.
 */
export const COPY_AS_GZIP: readonly string[] = [
  'copy',
  '--quiet',
  '--remove-signatures',
  '--dest-compress-format',
  'gzip',
];
