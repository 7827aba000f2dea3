/** Warns about an application that will not work at its first URL, and gives the value or the command that it lacks. */
import type { PutFunctionReply } from '../api/client/client.ts';
import type { HostSettings } from '../packaging/builds/django.ts';
import { hostUrl } from './host-url.ts';
import { shellWord } from '../packaging/files/source.ts';
import { commandText } from '../packaging/builds/step.ts';

type Urls = Pick<PutFunctionReply, 'applicationUrl' | 'urls' | 'routeUrls'>;

/** The command that deploys the same code again, given more flags. */
export function redeploy(
  source: readonly string[],
  name: string,
  command: readonly string[],
): (flags: string) => string {
  const end = command.length === 0 ? '' : ` -- ${command.map(shellWord).join(' ')}`;
  return (flags) => `baton deploy ${commandText([...source, '--name', name])} ${flags}${end}`;
}

export function missingHostWarnings(
  { applicationUrl = '', routeUrls }: Urls,
  commandWith: (flags: string) => string,
): readonly string[] {
  const [, address] = /^\w+:\/\/([^/]+):\d+\/function\/[^/]+\/$/.exec(applicationUrl) ?? [];
  if (address === undefined || routeUrls.length > 0) return [];
  return [
    `warning: links that start with / need a host name, and the cluster has no domain; point a DNS name HOST at ${address}, and run: ${commandWith('--set routes=HOST')}`,
  ];
}

/** https://docs.djangoproject.com/en/stable/ref/settings/#allowed-hosts and #csrf-trusted-origins */
export function djangoWarnings(settings: HostSettings | undefined, reply: Urls): readonly string[] {
  // An older cluster reports only the URLs by path.
  const [byPath] = reply.urls;
  const first = reply.applicationUrl ?? reply.routeUrls[0] ?? (byPath && (hostUrl(byPath) ?? byPath));
  if (settings === undefined || first === undefined) return [];
  const { allowedHosts, trustedOrigins, hasProxyHeader } = settings;
  const { hostname, host, origin, protocol } = new URL(first);
  const warnings: string[] = [];
  if (!allowedHosts.some((pattern) => pattern === '*' || isSameDomain(hostname, pattern)))
    warnings.push(`warning: Django returns 400 at ${origin}; add "${hostname}" to ALLOWED_HOSTS`);
  const isTrusted = trustedOrigins.some(
    (one) => one.startsWith('https://') && isSameDomain(host, one.replace(/^https:\/\/\*?/, '')),
  );
  if (protocol === 'https:' && !hasProxyHeader && !isTrusted)
    warnings.push(
      `warning: Django may reject forms behind HTTPS with 403; add "${origin}" to CSRF_TRUSTED_ORIGINS`,
    );
  return warnings;
}

/** As `django.utils.http.is_same_domain`: a pattern with a leading dot matches the domain and all names below it. */
function isSameDomain(host: string, pattern: string): boolean {
  const lower = pattern.toLowerCase();
  return lower.startsWith('.') ? `.${host}`.endsWith(lower) : host === lower;
}
