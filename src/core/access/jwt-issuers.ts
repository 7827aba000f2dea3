/**
 * The particulars of well-known JWT issuers: other spellings of their names and scopes, and whether strangers
 * get tokens from them. A shared issuer, such as GitHub's, signs tokens for anybody's account, so a
 * function's rule must name an owner. Deployments are checked for that, and data planes use the spellings.
 *
 * A rule is a function's setting `jwt`, which says which tokens it accepts. An owner is the account,
 * organization or repository for which a token was issued.
 */
import type { JwtRule } from '../model/functions/access.ts';

const GOOGLE = 'https://accounts.google.com';
/**
 * Matches the two forms of an issuer of Microsoft Entra, and captures the tenant
 * (https://learn.microsoft.com/en-us/entra/identity-platform/access-tokens#validate-the-issuer).
 */
const ENTRA = /^https:\/\/(?:login\.microsoftonline\.com|sts\.windows\.net)\/([^/]+)(?:\/v2\.0)?$/;
/** Matches Entra's hosts, with those of its national clouds and of its tenants for customers. */
const ENTRA_HOST =
  /^https:\/\/(?:login\.microsoftonline\.(?:com|us)|login\.partner\.microsoftonline\.cn|sts\.windows\.net|[\w-]+\.(?:ciamlogin|b2clogin)\.com)\//;
const OPENID_SCOPE = /^(?:openid|profile|email|offline_access)$/;
/** Matches the names that stand in an issuer of Entra for any tenant. */
const ANY_TENANT = /^(?:common|organizations|\{tenantid\})$/;

interface SharedIssuer {
  readonly name: RegExp;
  /** A description of all who can get its tokens, for any audience. */
  readonly users: string;
  /** Matches the claims besides `sub` that name an owner, and that a stranger cannot choose. */
  readonly ownerClaim: RegExp;
  /**
   * Matches the character that follows the owner in a claim's value, such as the `/` of `OWNER/REPO`. A
   * pattern with a `*` before that character would also match other owners.
   */
  readonly ownerEnd?: RegExp;
  /** A setting that names an owner, for the hint of the error. */
  readonly example: string;
}

const SHARED: readonly SharedIssuer[] = [
  {
    name: /^https:\/\/token\.actions\.githubusercontent\.com$/,
    users: 'every repository on GitHub',
    ownerClaim: /^(?:(?:repository|repository_owner|enterprise)(?:_id)?|(?:job_)?workflow_ref)$/,
    // A subject begins with repo:OWNER/REPO, or with repo:OWNER@ID/REPO@ID for a repository that was created
    // or renamed since July 2026. The claim `repository` has one form
    // (https://docs.github.com/actions/reference/security/oidc).
    ownerEnd: /[/@]/,
    example: 'jwt.claims.repository to OWNER/REPO',
  },
  {
    name: /^https:\/\/gitlab\.com$/,
    users: 'every project on GitLab.com',
    ownerClaim: /^(?:(?:job_)?(?:namespace|project)_(?:id|path)|user_(?:id|login|email)|groups_direct)$/,
    ownerEnd: /\//,
    example: 'jwt.subjects to project_path:GROUP/PROJECT:*',
  },
  {
    name: /^https:\/\/accounts\.google\.com$/,
    users: 'every Google account and service account',
    ownerClaim: /^(?:email|hd|azp|google\..+)$/,
    example: 'jwt.claims.email to the address of the account',
  },
  {
    name: /^https:\/\/(?:login\.microsoftonline\.com|sts\.windows\.net)\/(?:common|organizations|\{tenantid\})(?:\/|$)/,
    users: 'every tenant of Microsoft Entra',
    ownerClaim: /^(?:tid|oid|iss)$/,
    example: 'jwt.claims.tid to the ids of the tenants',
  },
  {
    name: /^https:\/\/(?:app\.terraform\.io|agent\.buildkite\.com|oidc\.vercel\.com|api\.pulumi\.com\/oidc)$/,
    users: 'every customer of that service',
    ownerClaim: /^(?:(?:terraform_)?organization_(?:id|name|slug)|org|owner|owner_id)$/,
    example: 'jwt.subjects to the subjects of your organization',
  },
];

function normalized(issuer: string): string {
  return issuer === 'accounts.google.com' ? GOOGLE : issuer.replace(/\/$/, '');
}

/** Whether a token or an OpenID configuration with the name `named` is from the configured issuer. */
export function isIssuer(configured: string, named: unknown): boolean {
  if (typeof named !== 'string') return false;
  const [wanted, given] = [normalized(configured), normalized(named)];
  if (wanted === given) return true;
  const [tenant, givenTenant] = [ENTRA.exec(wanted)?.[1], ENTRA.exec(given)?.[1]];
  return (
    tenant !== undefined && givenTenant !== undefined && (tenant === givenTenant || ANY_TENANT.test(tenant))
  );
}

/**
 * Returns the scopes of a rule, except patterns with a `*`, as a client must ask the issuer for them. Entra
 * writes a short name into its tokens, but takes a request for that name as one for Microsoft Graph. It needs
 * the application's URI or id in front
 * (https://learn.microsoft.com/en-us/entra/identity-platform/scopes-oidc).
 * @param resource the URL that the client calls
 */
export function scopesToRequest({ issuer, audience = [], claims = {} }: JwtRule, resource = ''): string[] {
  const scopes = [...(claims['scope'] ?? []), ...(claims['scp'] ?? [])].filter((one) => !one.includes('*'));
  const audiences = [audience].flat();
  const application =
    audiences.find((one) => one === resource || one === `${resource}/`) ??
    audiences.find((one) => one.includes(':')) ??
    audiences[0];
  if (!ENTRA_HOST.test(issuer) || application === undefined) return scopes;
  const isComplete = (scope: string): boolean => OPENID_SCOPE.test(scope) || scope.includes('://');
  const prefix = application.replace(/\/$/, '');
  return [...new Set(scopes.map((scope) => (isComplete(scope) ? scope : `${prefix}/${scope}`)))];
}

/**
 * Describes the problem of a rule that admits strangers. Returns undefined if the issuer is not known as a
 * shared one, if the rule names an owner, or if it admits strangers on purpose by listing the subject `*`.
 */
export function strangersOf(rule: JwtRule): { readonly problem: string; readonly hint: string } | undefined {
  const shared = SHARED.find(({ name }) => name.test(normalized(rule.issuer).toLowerCase()));
  if (shared === undefined || rule.subjects?.includes('*') === true) return undefined;
  const { users, ownerClaim, ownerEnd, example } = shared;
  const namesOwner = (pattern: string): boolean => {
    const [fixed = '', ...rest] = pattern.split('*');
    return rest.length === 0 || (ownerEnd === undefined ? /[^*]/.test(pattern) : ownerEnd.test(fixed));
  };
  const rules = [[rule.subjectClaim ?? 'sub', rule.subjects] as const, ...Object.entries(rule.claims ?? {})];
  if (rules.some(([claim, all]) => (claim === 'sub' || ownerClaim.test(claim)) && all?.every(namesOwner)))
    return undefined;
  return {
    problem: `${users} can get a token from ${rule.issuer}, and no rule names an owner`,
    hint: `set ${example}, or jwt.subjects to "*" to admit them all`,
  };
}
