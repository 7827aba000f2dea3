/** `baton https enable|disable` and `baton cert list|set|renew|delete` (docs/functions/domains.md#https). */
import type { ReplyOf } from '../../../api/client/client.ts';
import { decodeLeniently } from '../../../config/text.ts';
import { BatonError } from '../../../lib/errors.ts';
import type { Context } from '../../context.ts';
import { usage } from '../../arguments/flags.ts';
import { readInput } from '../../files/input.ts';
import { ageText, type Column } from '../../terminal/output.ts';
import { variable } from '../../connection/target.ts';
import { printable } from '../../terminal/terminal.ts';
import type { UserCommand } from '../../user-command.ts';
import { warnOfCutOff, warnSilent } from '../functions/answers.ts';

type Certificate = ReplyOf<'listCertificates'>['rows'][number];

interface EnableFlags {
  readonly email?: string;
  readonly directory?: string;
  readonly ca?: string;
  readonly eabKeyId?: string;
  readonly eabHmacKey?: string;
  readonly resolver?: string;
  readonly skipCheck?: boolean;
  readonly ignoreRateLimits?: boolean;
}

const HTTPS_HELP = `
The data plane's key public opens ports 443 and 80, and baton host sets it. Port 8080 keeps the cluster's own certificate. If one of the two ports is in use, the data plane takes it as soon as it is free.

On a host that was adopted or set up without root, write "data-plane: { public: true }" in settings.yaml, and run baton host reload. With static files, add "public: true" to data-plane.yaml, and AmbientCapabilities=CAP_NET_BIND_SERVICE to its unit. A local cluster uses free ports, which baton up --json shows as httpsUrl and httpUrl.

Both ports listen on the address of the key caller, unless you change public:
  public: { host: '::' }                                                # adds IPv6
  public: { httpsPort: 8443, httpPort: 8000, advertiseHttpsPort: 443 }  # behind a local proxy

Examples:
  baton https enable
  baton https enable --directory https://ca.internal/directory --ca root.crt
`;
const ENABLE_HELP = `
The command replaces all options each time. With another --directory, all hosts get new certificates. So you may omit that flag only if the cluster uses Let's Encrypt or no CA. Let's Encrypt needs no --email. The account outlasts baton https disable; if the CA has deactivated it, this command creates a new one.

Replicas connect to the CA directly, not through a proxy. Use --resolver if their name server gives internal addresses, and --skip-check if a proxy redirects challenges to HTTPS.

Before an order, the leader looks up the host in DNS, ignoring /etc/hosts, and requests a challenge from each address. One must lead to this cluster, and none to another server. This check is repeated at least every five minutes, and at each deployment. A request for an unknown host never causes an order. While one of the addresses is down, an order may fail; baton cert list then names it, and the order is repeated once it responds or has left DNS.

Public CAs refuse private names such as db.internal, and labels with hyphens in the third and fourth place, such as ui--next. These hosts need an upload. Public CAs also publish the names that they certify, so for an internal function baton orders only the hosts of its routes.
`;
const SET_HELP = `
The key is RSA or EC, in PKCS #1, SEC 1 or PKCS #8, and not encrypted. Include the intermediate certificates; a missing or expired one causes only a warning. The command returns when all live data planes serve the certificate.

An upload is served in preference to an ordered certificate until it expires. Among uploads, one for the exact host comes first, and then the one that expires last. After baton https enable, its exact hosts are ordered when it has 10 days or a twelfth of its lifetime left, whichever is less. Replace it earlier if the CA must not publish their names.

An upload needs the role deploy. A token with a prefix cannot cover the data planes' domain, nor a name that a function or an upload outside its prefix uses.
`;
const CERT_HELP = `
An ordered certificate is renewed when the CA suggests it (RFC 9773), or else when a third of its lifetime is left. Open connections are not affected. baton status warns of the states failed, renewal-failing and expiring, and is critical if an expired certificate is in use.

Private keys are encrypted like secrets, and no API call returns them. Each data plane keeps a copy in the file certificates of its state directory, which only its user can read. So it serves them after a restart without a leader.

The states, as in --json:
  valid            it is served
  ordering         the first order is in progress
  waiting-for-dns  the host does not lead to port 80 of this cluster; the detail has the record
  rate-limited     the order waits for a rate limit of the CA
  needs-upload     a wildcard, or another host that baton does not order
  unused           no route needs it, or another is served; an ordered one is deleted at its expiry
  failed           the CA is unreachable or has refused the host; the order is repeated
  renewal-failing  it is still served, and the renewal is repeated
  expiring         nothing renews it, and it is in its last 30 days (or last quarter, if shorter)
  expired          browsers refuse it

Examples:
  baton cert list
  baton cert set --cert fullchain.pem --key privkey.pem
  baton cert renew shop.example.com
  baton cert delete '*.example.com'
`;
/** Far above any chain with its key, and below the limit of an API message. */
const MAX_FILE_BYTES = 1_048_576;
const SHOWN_NAMES = 3;
/** The API's bound on the rows in the reply to a change. */
const SHOWN_ROWS = 20;

const stateText = ({ state }: Certificate): string => state.replaceAll('-', ' ').replace('dns', 'DNS');
const dateText = (ms: number): string => `${new Date(ms).toISOString().slice(0, 16).replace('T', ' ')} UTC`;

function namesText(names: readonly string[]): string {
  const more = names.length > SHOWN_NAMES ? ` and ${names.length - SHOWN_NAMES} more` : '';
  return names.slice(0, SHOWN_NAMES).join(', ') + more;
}

function detailText({ reason, nextAttemptMs }: Certificate): string | undefined {
  const when = nextAttemptMs === undefined ? undefined : ageText(nextAttemptMs - Date.now());
  if (reason === '') return when && `renewal in ${when}`;
  return when === undefined ? reason : `${reason} (next attempt in ${when})`;
}

const columns: readonly Column<Certificate>[] = [
  { title: 'NAME', value: ({ names }) => namesText(names) },
  { title: 'ID', value: ({ id }) => id || undefined, wide: true },
  { title: 'SOURCE', value: ({ source }) => source || undefined },
  { title: 'STATE', value: stateText },
  { title: 'EXPIRES', value: ({ expiresMs }) => expiresMs && dateText(expiresMs) },
  { title: 'ISSUER', value: ({ issuer }) => issuer || undefined, wide: true },
  { title: 'FUNCTIONS', value: ({ functions }) => namesText(functions) || undefined, wide: true },
  { title: 'DETAIL', value: detailText },
];

/** The lines of `baton deploy` on the certificates of a function's hosts. */
export function certificateLines(rows: readonly Certificate[]): string[] {
  return rows.map((row) => {
    const until =
      row.state === 'valid' && row.expiresMs !== undefined ? ` until ${dateText(row.expiresMs)}` : '';
    const detail =
      row.state === 'ordering' ? '; baton cert list shows the progress' : row.reason && `: ${row.reason}`;
    return printable(`certificate of ${row.name}: ${stateText(row)}${until}${detail}`);
  });
}

function servedText(row: Certificate): string {
  const { id, source, issuer, expiresMs, state, reason } = row;
  if (expiresMs === undefined) return `no certificate: ${reason || 'it is being ordered'}`;
  const certificate = `the ${source === 'acme' ? 'ordered' : source} certificate ${id} from ${issuer || 'an unnamed issuer'}`;
  const until = `${state === 'expired' ? 'which expired on' : 'valid until'} ${dateText(expiresMs)}`;
  return `${certificate}, ${until}${reason && `; ${reason}`}`;
}

/** The output of a change: its own lines, and then the certificate that the callers of each host get. */
function changeText(lines: readonly string[], served: readonly Certificate[]): string {
  const ofCallers = served
    .filter(({ hosts }) => hosts.length > 0)
    .map((row) => `callers of ${namesText(row.hosts)} get ${servedText(row)}`);
  const more = served.length < SHOWN_ROWS ? [] : ['baton cert list shows all certificates'];
  return [...lines, ...ofCallers, ...more].map((line) => `${printable(line)}\n`).join('');
}

async function firstRows(context: Context): Promise<readonly Certificate[]> {
  const request = { function: '', pageSize: SHOWN_ROWS };
  return (await context.withClient((client) => client.page('listCertificates', request))).rows;
}

export function addHttpsCommands(program: UserCommand): void {
  const https = program
    .command('https')
    .description('order and renew certificates for the hosts of all routes')
    .addHelpText('after', HTTPS_HELP);
  https
    .command('enable')
    .description('register at an ACME CA and agree to its terms; run it again to change the options')
    .option('--email <address>', 'your contact address for the ACME CA')
    .option('--directory <url>', 'directory of the ACME CA (default: Let’s Encrypt)')
    .option('--ca <file>', 'root certificate that verifies a private directory')
    .option('--eab-key-id <id>', 'key id of an external account binding')
    .option('--eab-hmac-key <key>', 'HMAC key of that binding (default: $BATON_EAB_HMAC_KEY)')
    .option('--resolver <address>', 'name server for the check before an order, as IP or IP:PORT')
    .option('--skip-check', 'order without that check, if replicas cannot reach the public address')
    .option('--ignore-rate-limits', 'for an ACME CA without Let’s Encrypt’s rate limits')
    .addHelpText('after', ENABLE_HELP)
    .runs(enable);
  https
    .command('disable')
    .description('stop orders and renewals; certificates are served until they expire')
    .runs(async (context) => {
      await context.withClient((client) => client.mutate('disableHttps', {}));
      const served = await firstRows(context);
      context.value({ enabled: false }, () =>
        changeText(['certificates are no longer ordered or renewed'], served),
      );
    });
  addCertCommands(program);
}

function addCertCommands(program: UserCommand): void {
  const cert = program
    .command('cert')
    .description('list, upload, renew and delete the certificates that callers see')
    .addHelpText('after', CERT_HELP);
  cert
    .command('list')
    .alias('ls')
    .description('list the certificates, and the hosts that wait for one')
    .addHelpText('after', CERT_HELP)
    .runs(async (context) => {
      const { rows, account } = await context.call('listCertificates', { function: '' });
      const hint = account?.enabled
        ? 'deploy a function with a route'
        : 'run baton https enable, or baton cert set';
      context.rows(rows, columns, `no certificates; ${hint}`, { rows, account });
    });
  cert
    .command('set')
    .description('upload a certificate; it replaces uploaded ones whose names it all has')
    .requiredOption(
      '--cert <file>',
      'PEM file with the certificate and its chain, in any order; - for standard input',
    )
    .option('--key <file>', 'PEM file with the private key (default: the file of --cert)')
    .addHelpText('after', SET_HELP)
    .runs(set);
  cert
    .command('renew')
    .description('order a new certificate and key now; the present one is served until it arrives')
    .argument('<host>', 'host of a route, a tag or a preview')
    .runs(async (context, name: string) => {
      const reply = await context.withClient((client) => client.mutate('renewCertificate', { name }));
      await warnOfCutOff(context, 'serve the present certificate after its renewal');
      const line = `new certificate for ${name} requested; baton cert list shows the progress`;
      context.value(reply, () => changeText([line], reply.served));
    });
  cert
    .command('delete')
    .description('stop serving a certificate; an ordered one is ordered again if a route needs it')
    .argument('<name>', 'one of its names, or its id')
    .runs(async (context, name: string) => {
      const reply = await context.withClient((client) => client.mutate('deleteCertificate', { name }));
      context.value(reply, () =>
        changeText([`certificate of ${namesText(reply.names)} deleted`], reply.served),
      );
      demandConfirmed(context, reply);
    });
}

async function enable(context: Context, flags: EnableFlags): Promise<void> {
  // An unset variable in a script must not select the public authority.
  if (flags.directory === '')
    throw usage('--directory', 'is empty', 'pass a URL, or omit it for Let’s Encrypt');
  const { eabKeyId = '' } = flags;
  const request = {
    email: flags.email ?? '',
    directory: flags.directory ?? '',
    ca: flags.ca === undefined ? '' : await readPem('--ca', flags.ca),
    eabKeyId,
    eabHmacKey: flags.eabHmacKey ?? (eabKeyId && (variable('BATON_EAB_HMAC_KEY') ?? '')),
    resolver: flags.resolver ?? '',
    skipCheck: flags.skipCheck === true,
    ignoreRateLimits: flags.ignoreRateLimits === true,
  };
  const { account, warnings } = await context.withClient((client) => client.mutate('enableHttps', request));
  await warnOfCutOff(context, 'serve callers without the new certificates');
  const lines = [
    `certificates for all routes are now ordered from ${account?.directory}`,
    account?.terms
      ? `this agrees to the authority’s terms: ${account.terms}`
      : 'the authority names no terms',
  ];
  const served = await firstRows(context);
  context.value({ ...account, warnings }, () => changeText(lines, served));
  for (const warning of warnings) context.progress(`warning: ${warning}`);
}

async function set(context: Context, flags: { cert: string; key?: string }): Promise<void> {
  const cert = await readPem('--cert', flags.cert);
  const key = flags.key === undefined ? '' : await readPem('--key', flags.key);
  const reply = await context.withClient((client) => client.mutate('setCertificate', { cert, key }));
  const replaced = reply.removed.length === 0 ? '' : `; it replaces ${reply.removed.join(', ')}`;
  const line = `certificate of ${namesText(reply.names)} stored as ${reply.id}, valid until ${dateText(reply.expiresMs)}${replaced}`;
  context.value(reply, () => changeText([line], reply.served));
  if (reply.served.length > 0 && reply.served.every(({ id }) => id !== reply.id))
    context.progress(
      'warning: no caller gets it yet, because another upload expires later; remove that with baton cert delete ID',
    );
  for (const warning of reply.warnings) context.progress(printable(`warning: ${warning}`));
  demandConfirmed(context, reply);
}

async function readPem(flag: string, file: string): Promise<string> {
  const bytes = await readInput(file);
  if (bytes.length === 0) throw usage(flag, `${file} is empty`, 'pass a PEM file');
  if (bytes.length > MAX_FILE_BYTES)
    throw usage(flag, `${file} is over 1 MiB, and a chain may have 64 KiB`, 'pass a PEM file');
  // Only the PEM blocks count, and the cluster explains how to convert a binary file.
  return decodeLeniently(bytes);
}

function demandConfirmed(
  context: Context,
  { laggards, silent }: Record<'laggards' | 'silent', readonly string[]>,
): void {
  warnSilent(context, silent, 'serve the previous certificates');
  if (laggards.length === 0) return;
  throw new BatonError('timeout', `these data planes have not confirmed the change: ${laggards.join(', ')}`, {
    hint: 'it is stored, and they get it when they catch up; check them with baton status',
  });
}
