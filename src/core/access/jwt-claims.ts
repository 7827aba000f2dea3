/**
 * Applies a function's setting `jwt` to the claims of a token: its issuer, its audience, its subject and any
 * further claims. jwt-check.ts in the data plane calls this once the token's signature and times are valid.
 */
import { isMap } from '../../lib/objects.ts';
import type { JwtRule } from '../model/functions/access.ts';
import { isIssuer } from './jwt-issuers.ts';

export type Claims = Readonly<Record<string, unknown>>;

/**
 * The result of the check. `subject` is undefined if the token names nobody, and `refusal` is sent to the
 * caller. With `lacksScope`, the token is refused for nothing but a scope, which its client can ask the
 * issuer for.
 */
export type ClaimsVerdict =
  { readonly subject: string | undefined; readonly lacksScope: boolean } | { readonly refusal: string };

/**
 * Matches the types of tokens that an issuer signs for other purposes than a call (RFC 8725, section 3.11).
 * The type is the `typ` of the header or, in Keycloak, of the claims.
 */
const OTHER_PURPOSE =
  /^(?:application\/)?(?:logout|refresh|offline|secevent|dpop|oauth-authz-req|token-introspection)(?:\+jwt)?$/i;
/**
 * This event marks a logout token, whose `typ` is optional (OpenID Connect Back-Channel Logout 1.0, section
 * 2.4).
 */
const LOGOUT_EVENT = 'http://schemas.openid.net/event/backchannel-logout';
/** These claims are lists with spaces between their items (RFC 8693, section 4.2). `scp` is Entra's name. */
const SCOPES = /^(?:scope|scp)$/;
/** A refusal shows at most this many characters of a claim's value. */
const SHOWN_CHARS = 120;

/**
 * Decides whether the rule admits a token with these claims.
 * @param type the `typ` of the token's header
 */
export function judgeClaims(rule: JwtRule, claims: Claims, type: unknown): ClaimsVerdict {
  const { iss, aud, typ, events } = claims;
  if (!isIssuer(rule.issuer, iss)) return refused('iss', iss);
  const isOther = [type, typ].some((name) => typeof name === 'string' && OTHER_PURPOSE.test(name));
  if (isOther || (isMap(events) && LOGOUT_EVENT in events))
    return { refusal: 'the token is neither an access token nor an ID token' };
  // Access tokens of Cognito, and some of Keycloak, name only the client.
  const audiences = textsOf(aud ?? claims['client_id'] ?? claims['azp']);
  if (rule.audience !== undefined && ![rule.audience].flat().some((wanted) => audiences.includes(wanted)))
    return refused('aud', aud);
  const unmet = Object.entries(rule.claims ?? {})
    .filter(([name, patterns]) => !valuesOf(claims, name).some((value) => matchesAny(patterns, value)))
    .map(([name]) => name);
  const other = unmet.find((name) => !SCOPES.test(name));
  if (other !== undefined) return refused(other);
  const { subjectClaim = 'sub', subjects } = rule;
  const subject = subjectOf(claimAt(claims, subjectClaim));
  // A token without a subject is accepted only if the rule names no claim for it, and admits every subject.
  const isAccepted =
    subject === undefined
      ? rule.subjectClaim === undefined && (subjects?.includes('*') ?? true)
      : subjects === undefined || matchesAny(subjects, subject);
  return isAccepted ? { subject, lacksScope: unmet.length > 0 } : refused(subjectClaim);
}

/** Returns the values of a claim as texts. A list of scopes is split into its items. */
function valuesOf(claims: Claims, name: string): string[] {
  const texts = textsOf(claimAt(claims, name));
  return SCOPES.test(name) ? texts.flatMap((text) => text.split(' ')) : texts;
}

/**
 * Returns the refusal for a claim. `value` also goes into the record of the request, so it must not be
 * personal.
 */
function refused(claim: string, value?: unknown): ClaimsVerdict {
  const shown = value === undefined ? '' : `: it is ${JSON.stringify(value).slice(0, SHOWN_CHARS)}`;
  return { refusal: `the token's claim ${claim} is missing or not accepted${shown}` };
}

/**
 * Returns a subject as text. A number must be a safe integer, because JSON rounds a larger one, so that two
 * users could get the same subject.
 */
function subjectOf(value: unknown): string | undefined {
  if (typeof value === 'number' && Number.isSafeInteger(value)) return `${value}`;
  return typeof value === 'string' && value !== '' ? value : undefined;
}

/**
 * Returns the claim at a path. A dot leads into an object, unless it is part of a name, as in
 * `kubernetes.io.namespace`.
 */
function claimAt(claims: unknown, path: string): unknown {
  if (!isMap(claims)) return undefined;
  if (Object.hasOwn(claims, path)) return claims[path];
  for (let dot = path.lastIndexOf('.'); dot > 0; dot = path.lastIndexOf('.', dot - 1)) {
    const name = path.slice(0, dot);
    if (Object.hasOwn(claims, name)) return claimAt(claims[name], path.slice(dot + 1));
  }
  return undefined;
}

function textsOf(value: unknown): string[] {
  return [value]
    .flat()
    .flatMap((one) =>
      typeof one === 'string' || typeof one === 'number' || typeof one === 'boolean' ? `${one}` : [],
    );
}

/**
 * Matches patterns in which `*` stands for any text. It uses no regular expression, whose time could grow
 * with a power of the text's length.
 */
function matchesAny(patterns: readonly string[], text: string): boolean {
  return patterns.some((pattern) => {
    const [first = '', ...middle] = pattern.split('*');
    const last = middle.pop();
    if (last === undefined) return text === first;
    let at = first.length;
    for (const part of middle) {
      const found = text.indexOf(part, at);
      if (found === -1) return false;
      at = found + part.length;
    }
    return text.startsWith(first) && text.endsWith(last) && at <= text.length - last.length;
  });
}
