/**
 * Presents the certificates that data planes serve to callers, in the API's replies: as rows, in the URLs of
 * routes, and as problems of `baton status`. The certificates of the cluster's own processes are in
 * certificate-views.ts.
 *
 * A route is a host name, optionally with a path, that leads to a function. To order a certificate is to
 * request it from an ACME authority, such as Let's Encrypt.
 */
import type { CertificateRow, CertificateState } from '../../../core/https/states.ts';
import type { DataPlaneRow } from '../../../core/leader/types.ts';
import type { ReadonlyTables } from '../../../core/metadata/tables.ts';
import { splitRoute, type HostRoute } from '../../../core/model/functions/host-route.ts';
import type { AcmeAccount, Certificate, PublicPorts } from '../../../core/model/cluster/https.ts';
import { reaches, type ApiToken } from '../../../core/model/cluster/token.ts';
import { LACKS_ISSUER, lacksIssuer } from '../../../tls/chain-warnings.ts';
import type * as api from '../../../wire/gen/baton/api/v1/api.ts';
import { callersOf, routeUrl } from './function-views.ts';

/**
 * The most functions and hosts in a row, and the most rows in the reply to a change. A wildcard may serve
 * thousands.
 */
const MAX_LISTED = 20;

type Table = ReadonlyTables['https'];

/**
 * Returns the rows that a token may see. A token with a prefix is limited to the functions whose names begin
 * with it. It sees the certificates of those functions, and those that were uploaded under its prefix.
 */
export function visibleRows(rows: readonly CertificateRow[], by: Pick<ApiToken, 'prefix'>): CertificateRow[] {
  return rows.flatMap((row) => {
    const functions = row.functions.filter((name) => reaches(by, name));
    // The hosts of a shared certificate are hidden, because some may belong to another prefix.
    const hosts = functions.length === row.functions.length ? row.hosts : [];
    return functions.length > 0 || reaches(by, row.certificate?.prefix ?? '')
      ? [{ ...row, hosts, functions }]
      : [];
  });
}

export function certificateRowView({
  names,
  certificate,
  hosts,
  functions,
  state,
  reason,
  nextMs,
}: CertificateRow): api.Certificate {
  return {
    name: names[0] ?? '',
    names: [...names],
    id: certificate?.fingerprint ?? '',
    source: certificate?.isUploaded === true ? 'uploaded' : state === 'needs-upload' ? '' : 'acme',
    state,
    reason,
    issuer: certificate?.issuer ?? '',
    expiresMs: certificate?.notAfterMs,
    nextAttemptMs: nextMs,
    functions: functions.slice(0, MAX_LISTED),
    hosts: hosts.slice(0, MAX_LISTED),
  };
}

export const servedView = (rows: readonly CertificateRow[]): api.Certificate[] =>
  rows.slice(0, MAX_LISTED).map(certificateRowView);

/** A cache of whether each certificate's chain lacks its issuer. */
const lackingIssuer = new WeakMap<Certificate, boolean>();
/**
 * One reply parses at most this many chains, and later replies the rest. Parsing all at once could block the
 * leader for seconds.
 */
const CHAINS_AT_ONCE = 200;

/**
 * Adds a reason to the rows of uploaded certificates whose chain lacks its issuer, because callers may reject
 * them. A row that already has a reason stays as it is.
 */
export function withChainWarnings(rows: readonly api.Certificate[], table: Table): api.Certificate[] {
  let left = CHAINS_AT_ONCE;
  return rows.map((row) => {
    const certificate = table.certificates.get(row.id);
    if (certificate?.isUploaded !== true || row.reason !== '') return row;
    if (!lackingIssuer.has(certificate) && left-- > 0)
      lackingIssuer.set(certificate, lacksIssuer(certificate.chain));
    return lackingIssuer.get(certificate) === true ? { ...row, reason: LACKS_ISSUER } : row;
  });
}

export function accountView({ directory, email, terms, isEnabled }: AcmeAccount): api.HttpsAccount {
  return { directory, email, terms, enabled: isEnabled };
}

/** Returns the port on which a live data plane serves the public with this scheme, if one does. */
function publicPort(dataPlanes: readonly DataPlaneRow[], scheme: keyof PublicPorts): number | undefined {
  return dataPlanes.map(({ live, info }) => (live ? info?.publicPorts?.[scheme] : 0)).find(Boolean);
}

/**
 * Returns a route's URL, or an empty text if no data plane is live. If the host has or will get a
 * certificate, or the route is for plain HTTP, the URL has the public port, provided that a data plane
 * listens on one. Otherwise it has the port of a data plane's base URL.
 */
export function urlOfRoute(route: HostRoute, table: Table, dataPlanes: readonly DataPlaneRow[]): string {
  const { host, isHttp } = splitRoute(route);
  const isOrdered = table.account?.isEnabled === true && !host.endsWith('.localhost');
  const scheme = isHttp ? 'http' : 'https';
  const isPublic = isHttp || isOrdered || table.certificates.find(host, 0) !== undefined;
  const port = isPublic ? publicPort(dataPlanes, scheme) : undefined;
  const [caller] = callersOf(dataPlanes);
  const base = port === undefined ? caller : `${scheme}://${host}:${port}`;
  return base === undefined ? '' : routeUrl(route, base);
}

/**
 * Returns the problem that no data plane serves HTTPS. There is none before a live data plane has reported.
 */
export function listenerProblem(dataPlanes: readonly DataPlaneRow[]): api.Problem | undefined {
  if (!dataPlanes.some(({ live, info }) => live && info) || publicPort(dataPlanes, 'https') !== undefined)
    return undefined;
  return {
    kind: 'certificate',
    severity: 'warning',
    message: 'no data plane serves the certificates: none listens on port 443',
    hint: 'set public: true in the data planes’ configuration (docs/reference/cli.md#baton-https)',
  };
}

const PROBLEMS: Partial<Record<CertificateState, (name: string) => string>> = {
  expired: (name) => `the certificate of ${name} has expired`,
  'renewal-failing': (name) => `the certificate of ${name} cannot be renewed`,
  expiring: (name) => `the certificate of ${name} expires soon`,
  failed: (name) => `no certificate can be ordered for ${name}`,
};

/**
 * Returns one problem for each bad state, which names the certificate that expires first. A new host that
 * waits for DNS is no problem.
 * @param deliveryProblem why some private keys cannot be sent to data planes, or an empty text
 */
export function certificateProblems(rows: readonly CertificateRow[], deliveryProblem: string): api.Problem[] {
  const expiry = ({ certificate }: CertificateRow): number => certificate?.notAfterMs ?? 0;
  const problems = Object.entries(PROBLEMS).flatMap(([state, text]) => {
    const [first, ...others] = rows
      .filter((row) => row.state === state)
      .sort((a, b) => expiry(a) - expiry(b));
    if (first === undefined) return [];
    const name = `${first.names[0]}${others.length === 0 ? '' : ` (and ${others.length} more)`}`;
    const until = first.certificate && new Date(expiry(first)).toISOString().slice(0, 16).replace('T', ' ');
    const severity = state === 'expired' && first.functions.length > 0 ? 'critical' : 'warning';
    const message = `${text(name)}${until ? ` (valid until ${until} UTC)` : ''}: ${first.reason}`;
    return [{ kind: 'certificate', severity, message, hint: 'run baton cert list for all certificates' }];
  });
  if (deliveryProblem === '') return problems;
  const message = `data planes cannot get some certificates: ${deliveryProblem}`;
  const hint = 'add that key to the key file of every replica (docs/operate/backup.md#the-key-for-secrets)';
  return [{ kind: 'certificate', severity: 'critical', message, hint }, ...problems];
}
