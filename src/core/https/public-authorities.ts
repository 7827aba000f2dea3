/**
 * Recognizes the host names that public certificate authorities refuse, so that steps.ts requests no
 * certificate for them, and can explain why. A private authority may certify any name. An authority is
 * identified by the URL of its ACME directory, which is the entry point of its API.
 */

/** Matches the directories of Let's Encrypt, ZeroSSL, Google Trust Services and SSL.com. */
const PUBLIC = /^https:\/\/[^/]+\.(?:letsencrypt\.org|zerossl\.com|pki\.goog|ssl\.com)\//;
/** Matches special-use names (RFC 6761, 6762 and 8375), and the usual private ones (RFC 6762, appendix G). */
const NOT_PUBLIC =
  /\.(?:test|example|invalid|local|localdomain|home\.arpa|internal|intranet|private|corp|home|lan)$/;
/**
 * Matches the labels that RFC 5890, section 2.3.1, reserves, except `xn--`, which begins an international
 * name.
 */
const RESERVED_LABEL = /^(?!xn)..--/;

export const isPublicAuthority = (directory: string): boolean => PUBLIC.test(directory);

/**
 * Returns why the authority would refuse the host, or undefined if it may certify it. This follows
 * policy/pa.go of Boulder, Let's Encrypt's server.
 */
export function refusalOf(directory: string, host: string): string | undefined {
  if (!isPublicAuthority(directory)) return undefined;
  if (!host.includes('.') || NOT_PUBLIC.test(host))
    return 'public authorities certify only names under a public top-level domain';
  const label = host.split('.').find((one) => RESERVED_LABEL.test(one));
  return label && `public authorities refuse ${label}, because its third and fourth characters are hyphens`;
}
