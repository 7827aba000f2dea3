/**
 * Puts a path prefix that was stripped from the request back into the redirects and cookie paths of the
 * response, like nginx's `proxy_redirect` and `proxy_cookie_path`. reply.ts calls it, if mount.ts has decided
 * so. A path that already has the prefix usually stays, because its function has read `X-Forwarded-Prefix`.
 */

/** The place of a function in its caller's URLs. */
export interface Mount {
  /** The caller's `Host`. */
  readonly host: string;
  readonly prefix: string;
  /** The path and query that the function received. */
  readonly target: string;
  /**
   * Whether a path in a redirect or cookie is one of the function's own, and not that of another function on
   * the same host.
   */
  readonly isOwn: (path: string) => boolean;
}

const URL_PARTS = /^((?:https?:)?\/\/([^/?#]*))?(\/(?![/\\])[^?#]*)(.*)$/is;
const REFRESH = /^(\s*[\d.]+\s*[;,]\s*(?:url\s*=\s*)?['"]?)(.*)$/is;
/**
 * Matches the `Path` of a cookie, unless it is `/`. That path stays, because browsers send such a cookie to
 * the function anyway, and `__Host-` cookies require it.
 */
const COOKIE_PATH = /(;\s*path\s*=\s*)(\/[^;\s]+)/i;

export function restorePrefix(headers: [string, string][], mount: Mount): void {
  for (const header of headers) {
    const [name, value] = header;
    if (name === 'location' || name === 'content-location') header[1] = urlWithPrefix(value, mount);
    else if (name === 'refresh')
      header[1] = value.replace(
        REFRESH,
        (_all, delay: string, url: string) => delay + urlWithPrefix(url, mount),
      );
    else if (name === 'set-cookie')
      header[1] = value.replace(COOKIE_PATH, (all, key: string, path: string) =>
        lacksPrefix(path, mount) ? key + mount.prefix + path : all,
      );
  }
}

function urlWithPrefix(url: string, mount: Mount): string {
  const [, origin = '', host = mount.host, path, rest = ''] = URL_PARTS.exec(url) ?? [];
  if (path === undefined || plainHost(host) !== plainHost(mount.host)) return url;
  // A redirect that only adds a slash to the request's own path always gets the prefix.
  const addsSlash = path === `${mount.target.split('?', 1)[0]}/`;
  return addsSlash || lacksPrefix(path, mount) ? origin + mount.prefix + path + rest : url;
}

function lacksPrefix(path: string, { prefix, isOwn }: Mount): boolean {
  return !`${path}/`.toLowerCase().startsWith(`${prefix}/`.toLowerCase()) && isOwn(path);
}

const plainHost = (host: string): string => host.toLowerCase().replace(/:(?:80|443)$/, '');
