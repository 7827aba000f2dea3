/** The names that public authorities refuse. A private authority may certify any name. */

/** The directories of Let's Encrypt, ZeroSSL, Google Trust Services and SSL.com. */
const PUBLIC = /^https:\/\/[^/]+\.(?:letsencrypt\.org|zerossl\.com|pki\.goog|ssl\.com)\//;
/** Special-use names (RFC 6761, 6762 and 8375), and the usual private ones (RFC 6762, appendix G). */
const NOT_PUBLIC =
  /\.(?:test|example|invalid|local|localdomain|home\.arpa|internal|intranet|private|corp|home|lan)$/;
/** RFC 5890, section 2.3.1. `xn--` begins an international name. */
const RESERVED_LABEL = /^(?!xn)..--/;

export const isPublicAuthority = (directory: string): boolean => PUBLIC.test(directory);

/** Follows policy/pa.go of Boulder, Let's Encrypt's server. Undefined: the authority may certify the host. */
export function refusalOf(directory: string, host: string): string | undefined {
  if (!isPublicAuthority(directory)) return undefined;
  if (!host.includes('.') || NOT_PUBLIC.test(host))
    return 'public authorities certify only names under a public top-level domain';
  const label = host.split('.').find((one) => RESERVED_LABEL.test(one));
  return label && `public authorities refuse ${label}, because its third and fourth characters are hyphens`;
}
