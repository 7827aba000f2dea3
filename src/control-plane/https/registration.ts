/**
 * Registers the cluster's account at an ACME authority, when https.ts handles `baton https enable`. It turns
 * the authority's refusals into errors with a hint.
 */
import { BatonError, explain } from '../../lib/errors.ts';
import { isAcmeError, type Acme, type AcmeLogin } from '../../ports/acme.ts';

interface Registered {
  readonly url: string;
  /** The authority's terms of service. */
  readonly terms: string;
  /** The account's private key, as PEM. */
  readonly key: string;
}

/**
 * Registers an account.
 * @param knownKey the key of an earlier account at this authority. It is replaced if that account is
 * deactivated
 */
export async function register(
  acme: Acme,
  login: Omit<AcmeLogin, 'key'>,
  knownKey?: string,
): Promise<Registered> {
  const key = knownKey ?? acme.newKey();
  try {
    return { key, ...(await acme.open({ key, ...login }).register()) };
  } catch (error) {
    if (knownKey !== undefined && isAcmeError(error) && error.failure.kind === 'deactivated')
      return register(acme, login);
    const reason = explain(error);
    // The error's code is not `unavailable`, because the client would then repeat the call at once.
    throw new BatonError('invalid-argument', `cannot register the account: ${reason}`, {
      hint: hintFor(reason),
    });
  }
}

function hintFor(reason: string): string {
  if (/invalidContact|invalidEmail/.test(reason))
    return 'pass your own address with --email, or omit the flag';
  if (/binding|externalAccount/i.test(reason))
    return 'pass the authority’s credentials with --eab-key-id and --eab-hmac-key';
  if (/certificate|issuer/i.test(reason)) return 'for a private authority, pass its root with --ca FILE';
  return 'check --directory and --email, and that the replicas can reach the authority';
}
