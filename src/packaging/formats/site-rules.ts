/**
 * Parses a site's `_headers` and `_redirects`: https://docs.netlify.com/routing/redirects/ and
 * https://developers.cloudflare.com/pages/configuration/headers/. Like those platforms, it skips a line that it cannot apply.
 */
import { existsSync } from 'node:fs';
import { validateHeaderName, validateHeaderValue } from 'node:http';
import { join } from 'node:path';
import { readSourceText } from '../../config/text.ts';
import type { HeaderRule, RedirectRule, RuleSource, SiteRules } from '../../lib/formats.ts';
import { wranglerFile } from './wrangler.ts';

const REDIRECTS = [301, 302, 303, 307, 308];
const REWRITES = [200, 404, 410];
/** The site sets them for each response, or they belong to the connection. */
const FRAMING = /^(?:content-(?:length|range)|transfer-encoding|connection|keep-alive|upgrade|trailer)$/;
const PLACEHOLDER = /(\*|(?<=\/):[A-Za-z]\w*)/;
const MAX_WARNINGS = 8;

class NotApplied extends Error {}

/** @param home the directory of the project */
export function readSiteRules(
  directory: string,
  home: string,
): { readonly rules: SiteRules | undefined; readonly notices: readonly string[] } {
  const warnings: string[] = [];
  const read = (name: string, take: (line: string) => void): void => {
    const file = join(directory, name);
    if (!existsSync(file)) {
      if (existsSync(join(home, name)))
        warnings.push(`${name} is not applied: move it beside the site’s index.html`);
      return;
    }
    for (const [i, line] of readSourceText(file).split('\n').entries())
      try {
        if (!/^\s*(?:#|$)/.test(line)) take(line.trim());
      } catch (error) {
        if (!(error instanceof NotApplied)) throw error;
        warnings.push(`${name}, line ${i + 1} is not applied: ${error.message}`);
      }
  };
  const headers: HeaderRule[] = [];
  let block: HeaderRule['headers'][number][] | undefined;
  read('_headers', (line) => {
    if (/^(?:\/|https?:\/\/)/.test(line)) {
      block = [];
      headers.push({ ...sourceOf(line), headers: block });
    } else if (block === undefined) throw new NotApplied('write a path such as /* above it');
    else block.push(headerOf(line));
  });
  const redirects: RedirectRule[] = [];
  const isCloudflare = wranglerFile(home) !== undefined;
  read('_redirects', (line) => redirects.push(redirectOf(line, isCloudflare)));
  const more =
    warnings.length > MAX_WARNINGS ? [`${warnings.length - MAX_WARNINGS} more rules are not applied`] : [];
  return {
    rules: headers.length + redirects.length === 0 ? undefined : { headers, redirects },
    notices: [...warnings.slice(0, MAX_WARNINGS), ...more].map((warning) => `warning: ${warning}`),
  };
}

function headerOf(line: string): HeaderRule['headers'][number] {
  const [, removed, written = removed ?? '', value] = /^(?:!\s*(\S+)|([^:\s]+)\s*:\s*(.*))$/.exec(line) ?? [];
  const name = written.toLowerCase();
  try {
    validateHeaderName(name);
    validateHeaderValue(name, value ?? '');
  } catch {
    throw new NotApplied('write NAME: VALUE, in ASCII');
  }
  if (FRAMING.test(name)) throw new NotApplied(`baton sets ${name}; remove the line`);
  // Netlify checks these passwords. As a header they would be public.
  if (name === 'basic-auth')
    throw new NotApplied('Basic-Auth protects nothing here; set the key access (docs/functions/access.md)');
  return [name, value ?? null];
}

/** Cloudflare redirects with 302 by default, and also where a file exists. */
function redirectOf(line: string, isCloudflare: boolean): RedirectRule {
  const [from = '', to = '', code = isCloudflare ? '302' : '301', ...rest] = line
    .replace(/\s#.*/, '')
    .trim()
    .split(/\s+/);
  const isUrl = /^https?:\/\//.test(to) && URL.canParse(to);
  if (rest.length > 0 || code.includes('=') || /^\w+=/.test(to))
    throw new NotApplied('conditions on the query, country, language or role need a handler');
  if (!isUrl && !/^\/(?!\/)/.test(to))
    throw new NotApplied('write FROM TO STATUS, with a path or a URL as TO');
  const status = Number(code.replace(/!$/, ''));
  const isRedirect = REDIRECTS.includes(status);
  if (!isRedirect && !REWRITES.includes(status))
    throw new NotApplied(`use one of the statuses ${[...REDIRECTS, ...REWRITES].join(', ')}`);
  if (!isRedirect && (isUrl || to.startsWith('/.netlify/')))
    throw new NotApplied('a site is no proxy; give the path to another function with a route');
  return {
    ...sourceOf(from),
    to: to.replaceAll(/[^!-~]+/g, encodeURIComponent),
    status,
    isForced: code.endsWith('!') || (isCloudflare && isRedirect),
  };
}

/** One `*` and one placeholder per segment keep the time of a match short. A final slash is optional. */
function sourceOf(written: string): RuleSource {
  const [, scheme, host, path = '/'] = /^(?:(https?):\/\/([^/]+))?(.+)?$/.exec(written) ?? [];
  if (!path.startsWith('/') || /[?#]/.test(path))
    throw new NotApplied('begin with a path from /, without a query');
  if (/[:*]/.test(host ?? '')) throw new NotApplied('write the host without a port or a placeholder');
  const parts = decoded(path).replace(/\/$/, '').split(PLACEHOLDER);
  const names = parts.filter((_, i) => i % 2 === 1).map((part) => (part === '*' ? 'splat' : part.slice(1)));
  if (new Set(names).size < names.length || /\/:\w+[^/]*\*/.test(path))
    throw new NotApplied('use * and each placeholder once, in segments of their own');
  const pattern = parts
    .map((part, i) => {
      if (i % 2 === 0) return part.replaceAll(/[\\^$.+?()[\]{}|]/g, String.raw`\$&`);
      return part === '*' ? '(?<splat>.*)' : `(?<${part.slice(1)}>[^/]+)`;
    })
    .join('')
    .replace(/\/\(\?<splat>\.\*\)$/, '(?:$&)?');
  return {
    pattern: `^${pattern}/?$`,
    ...(host !== undefined && { host: host.toLowerCase() }),
    ...(scheme === 'http' && { isPlainHttp: true }),
  };
}

function decoded(path: string): string {
  try {
    return decodeURIComponent(path).normalize();
  } catch {
    throw new NotApplied('write % as %25');
  }
}
