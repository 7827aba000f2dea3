/** The dashboard's address, on a replica or on the proxy of `baton dashboard`. */
export const DASHBOARD_PATH = '/dashboard/';

/** The token is in the fragment, which a browser sends to no server. dashboard/src/lib/token.ts reads it. */
export function dashboardUrl(origin: string, token: string | undefined): string {
  return `${origin}${DASHBOARD_PATH}${token === undefined ? '' : `#token=${encodeURIComponent(token)}`}`;
}
