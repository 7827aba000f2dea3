/**
 * Serves the built files of the dashboard, the cluster's web page, for a replica's HTTP server and for `baton
 * dashboard` (proxy.ts). They contain no data of the cluster, so they need no token.
 */
import { readFile } from 'node:fs/promises';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { extname, join } from 'node:path';
import { DASHBOARD_PATH } from '../../lib/dashboard-url.ts';
import { BatonError } from '../../lib/errors.ts';
import { installationRoot } from '../server/proto.ts';

const ASSET = /^\/dashboard\/(assets\/[\w-]+\.(?:js|css|svg))$/;
const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
};
/**
 * Matches the origins that a content security policy can name. Its grammar has no IPv6 addresses
 * (https://www.w3.org/TR/CSP3/#grammardef-host-source).
 */
const POLICY_SOURCE = /^https?:\/\/[\w.-]+:\d+$/;

export interface PageSettings {
  /** The origins that the page calls when its own does not respond. */
  readonly replicas: readonly string[];
  /** Whether the server adds the cluster's credentials, so that the page asks for no token. */
  readonly isProxy: boolean;
}

/** Whether the request is for the dashboard. One for `/` is only if it accepts HTML, as a browser's does. */
export function isDashboardRequest({ method, headers }: IncomingMessage, path: string): boolean {
  if (method !== 'GET' && method !== 'HEAD') return false;
  return path === '/' ? (headers.accept ?? '').includes('text/html') : `${path}/`.startsWith(DASHBOARD_PATH);
}

/**
 * Sends an asset or the page. Every path below `DASHBOARD_PATH`, except those in `assets/`, names a view of
 * the page. A path outside it is redirected there.
 * @throws BatonError `not-found`
 */
export async function sendDashboard(
  response: ServerResponse,
  path: string,
  settings: PageSettings,
): Promise<void> {
  if (!path.startsWith(DASHBOARD_PATH))
    return void response.writeHead(302, { location: DASHBOARD_PATH }).end();
  const asset = ASSET.exec(path)?.[1];
  if (asset === undefined && path.startsWith(`${DASHBOARD_PATH}assets/`)) throw missing();
  const file = asset ?? 'index.html';
  const content = await readFile(join(installationRoot(), 'dist', 'dashboard', file)).catch(
    (cause: unknown) => {
      throw missing(cause);
    },
  );
  const replicas = settings.replicas.filter((origin) => POLICY_SOURCE.test(origin));
  response.writeHead(200, {
    'content-type': TYPES[extname(file)],
    // The name of an asset contains its hash, so it can be cached for good.
    'cache-control': asset === undefined ? 'no-store' : 'max-age=31536000, immutable',
    'content-security-policy': policyOf(replicas),
    'cross-origin-opener-policy': 'same-origin',
    'referrer-policy': 'same-origin',
    'x-content-type-options': 'nosniff',
  });
  response.end(
    asset === undefined
      ? content.toString().replace('{replicas}', replicas.join(' ')).replace('{proxy}', `${settings.isProxy}`)
      : content,
  );
}

/**
 * Returns the content security policy. The page may load only its own files, and call only its origin and
 * `replicas`.
 */
function policyOf(replicas: readonly string[]): string {
  return [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self'",
    ["connect-src 'self'", ...replicas].join(' '),
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
    "trusted-types 'none'",
  ].join('; ');
}

function missing(cause?: unknown): BatonError {
  return new BatonError('not-found', 'the dashboard has no such file', {
    hint: 'reload the page; in a clone of the repository, run npm run build',
    cause,
  });
}
