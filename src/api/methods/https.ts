/**
 * The API calls for the certificates that data planes present to callers (docs/functions/domains.md#https). A
 * certificate is uploaded, or requested from an ACME authority such as Let's Encrypt. ACME calls such a
 * request an order. No reply contains a private key. Each export is the record of one call (see call.ts).
 */
import { domainToASCII } from 'node:url';
import { z } from 'zod';
import type { CertificateRow } from '../../core/https/states.ts';
import { firstNameIn, readBundle } from '../../tls/bundle.ts';
import { chainWarnings } from '../../tls/chain-warnings.ts';
import * as api from '../../wire/gen/baton/api/v1/api.ts';
import { enableRequestOf } from '../resources/https-settings.ts';
import {
  accountView,
  certificateRowView,
  listenerProblem,
  servedView,
  visibleRows,
  withChainWarnings,
} from '../resources/views/https-views.ts';
import { invalidField } from '../resources/invalid.ts';
import { bytesOf, pageOf } from '../resources/pages.ts';
import { keysOfReplicas } from '../resources/replica-keys.ts';
import { parseRequestId } from '../resources/request-id.ts';
import type { CertificatesChanged, HttpsChange } from '../server/https-backend.ts';
import type { Call, CallContext } from './call.ts';
import { jsonBody, text, type Body } from './http-input.ts';

/** The timeout of `enableHttps`, whose registration takes up to four requests to the authority. */
const ENABLE_MS = 60_000;

/**
 * Returns the arguments that all changes share. `ensureKey` makes sure that the cluster has the key with
 * which private keys are stored encrypted.
 */
function changeOf(request: { readonly requestId: string }, context: CallContext): HttpsChange {
  const { backend, by } = context;
  const requestId = parseRequestId(request.requestId, by);
  return {
    requestId,
    by,
    ensureKey: () => backend.secrets.keys.ensure(requestId, () => keysOfReplicas(context), by),
  };
}

/** Returns a warning if the data planes are not set up to accept HTTPS. */
function warningsOf({ backend }: CallContext): string[] {
  const problem = listenerProblem(backend.leading().dataPlanes());
  return problem === undefined ? [] : [`${problem.message}; ${problem.hint}`];
}

/**
 * Replaces the error of JSON.parse, which quotes the text around a mistake. That text may be a private key.
 */
function withoutQuotes<Fields>(body: Body<Fields>): Body<Fields> {
  const decode = (json: string): unknown => {
    try {
      return JSON.parse(json) as unknown;
    } catch {
      throw invalidField('body', 'not JSON', 'send a JSON object');
    }
  };
  return { ...body, decode };
}

const optionalText = (description: string): z.ZodDefault<z.ZodString> =>
  z.string().default('').describe(description);

export const enableHttps: Call<'enableHttps'> = {
  role: 'operate',
  action: 'enable HTTPS',
  needsAllNames: true,
  mutates: true,
  timeoutMs: ENABLE_MS,
  audit: ({ directory }) => ({ object: URL.canParse(directory) ? new URL(directory).host : '' }),
  http: [
    {
      route: 'PUT /v1/https',
      summary:
        'Registers an ACME account, agrees to the authority’s terms, and orders certificates from then on',
      body: withoutQuotes(
        jsonBody('required', 'send {} for Let’s Encrypt', () => ({
          email: optionalText('the authority’s contact for this cluster'),
          directory: optionalText('the URL of an ACME directory; empty: Let’s Encrypt'),
          ca: optionalText('the root that verifies the directory, as PEM'),
          eabKeyId: optionalText('of an external account binding'),
          eabHmacKey: optionalText('of an external account binding, in base64url'),
          resolver: optionalText('the name server for the check before an order'),
          skipCheck: z
            .boolean()
            .default(false)
            .describe('order without checking that a name leads to the cluster'),
          ignoreRateLimits: z.boolean().default(false).describe('do not apply Let’s Encrypt’s rate limits'),
        })),
      ),
    },
  ],
  async handle(request, context) {
    const { backend } = context;
    const options = enableRequestOf(request, (await backend.read()).tables.https.account?.directory);
    const account = await backend.https.enable(options, changeOf(request, context));
    return { account: accountView(account), warnings: warningsOf(context) };
  },
};

export const disableHttps: Call<'disableHttps'> = {
  role: 'operate',
  action: 'disable HTTPS',
  needsAllNames: true,
  mutates: true,
  http: [
    {
      route: 'DELETE /v1/https',
      summary: 'Stops orders and renewals; certificates are served until they expire',
    },
  ],
  async handle(request, context) {
    await context.backend.https.disable(changeOf(request, context));
    return {};
  },
};

export const listCertificates: Call<'listCertificates'> = {
  role: 'view',
  paged: ['rows'],
  http: [
    {
      route: 'GET /v1/certificates',
      summary: 'Lists the certificates for callers, and the hosts that wait for one',
      query: { function: text('only those of this function') },
    },
  ],
  async handle(request, { backend, by }) {
    const table = (await backend.read()).tables.https;
    const keyOf = ({ name, id }: api.Certificate): string => `${name} ${id}`;
    const isAsked = (row: CertificateRow): boolean =>
      request.function === '' || row.functions.includes(request.function);
    const rows = visibleRows(backend.https.rows(), by).filter(isAsked).map(certificateRowView);
    rows.sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
    const page = pageOf(rows, request, keyOf, (row) => bytesOf(api.Certificate, row));
    const account = table.account && accountView(table.account);
    return { ...page, rows: withChainWarnings(page.rows, table), account };
  },
};

function changedView({
  removed,
  laggards,
  silent,
}: CertificatesChanged): Pick<api.ChangeCertificateReply, 'removed' | 'laggards' | 'silent'> {
  return { removed: removed.map(({ fingerprint }) => fingerprint), laggards, silent };
}

export const setCertificate: Call<'setCertificate'> = {
  role: 'deploy',
  action: 'upload certificates',
  mutates: true,
  audit: ({ cert }) => ({ object: firstNameIn(cert) }),
  http: [
    {
      route: 'POST /v1/certificates',
      summary: 'Uploads a certificate, and responds when all live data planes serve it',
      body: withoutQuotes(
        jsonBody('required', 'send {"cert": "PEM", "key": "PEM"}', () => ({
          cert: z.string().describe('the certificate and its chain, in any order'),
          key: optionalText('the private key; empty: it is in `cert`'),
        })),
      ),
    },
  ],
  async handle(request, context) {
    const { https } = context.backend;
    const { key, ...chain } = readBundle(request.cert, request.key, 'valid');
    const changed = await https.set(chain, key, changeOf(request, context));
    const { fingerprint: id, names, issuer, notAfterMs: expiresMs } = chain;
    const warnings = [...chainWarnings(chain.chain), ...warningsOf(context)];
    const served = servedView(https.served(names));
    return { id, names, issuer, expiresMs, ...changedView(changed), warnings, served };
  },
};

/** Returns the host name in ASCII and without a final dot, or an empty text if it is not a host name. */
const hostOf = (name: string): string => domainToASCII(name).replace(/\.$/, '');

export const renewCertificate: Call<'renewCertificate'> = {
  role: 'deploy',
  action: 'renew certificates',
  mutates: true,
  http: [
    {
      route: 'POST /v1/certificates/{name}/renew',
      summary: 'Orders a new certificate for this host; the present one is served until it arrives',
    },
  ],
  async handle(request, context) {
    const { https } = context.backend;
    const host = hostOf(request.name);
    if (host === '') throw invalidField('name', 'not a host name', 'run baton cert list for the names');
    await https.renew(host, changeOf(request, context));
    return { served: servedView(https.served([host])) };
  },
};

export const deleteCertificate: Call<'deleteCertificate'> = {
  role: 'deploy',
  action: 'delete certificates',
  mutates: true,
  http: [
    {
      route: 'DELETE /v1/certificates/{name}',
      summary:
        'Deletes the certificate with this name or id; an ordered one is ordered again if a route needs it',
    },
  ],
  async handle(request, context) {
    // A hexadecimal text is taken for a certificate's id, and any other for a host name.
    const given = /^[0-9a-f]+$/.test(request.name) ? request.name : hostOf(request.name);
    if (given === '')
      throw invalidField('name', 'not a host name or an id', 'run baton cert list for the names');
    const changed = await context.backend.https.delete(given, changeOf(request, context));
    const {
      fingerprint: id = '',
      names = [given],
      issuer = '',
      notAfterMs: expiresMs = 0,
    } = changed.removed[0] ?? {};
    const served = servedView(context.backend.https.served(changed.removed[0]?.names ?? []));
    return { id, names, issuer, expiresMs, ...changedView(changed), warnings: [], served };
  },
};
