/**
 * The schema of the function key `routes`, which lists the host names and paths that lead to a function
 * (docs/functions/domains.md#routes). settings.ts uses it, and it returns each route in a canonical form.
 *
 * Hosts match in any case, with any port and with a final dot, and are stored as Punycode. Some hosts already
 * name functions or data planes, and are refused. This file refuses single labels and IP addresses. The
 * leader also refuses names under the data planes' `domain`, and a data plane's advertised host. When the
 * leader checks which token may use a host, a wildcard and the hosts that it covers count as one.
 *
 * Paths have no patterns: `/users/{id}` and `/api/*` are refused, and `/users/:id` is matched literally, with
 * a warning.
 */
import { domainToASCII } from 'node:url';
import { z } from 'zod';
import { patternOf, type HostRoute } from '../../../core/model/functions/host-route.ts';
import { limits } from '../../../lib/limits.ts';
import { truthOf } from '../../../lib/truth.ts';

const LABEL = /^[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?$/;
/** The length of the longest host name (RFC 1035, section 2.3.4). */
const HOST_CHARS = 253;
/**
 * Matches the characters of a path segment (RFC 3986, section 3.3) without `;` and `*`, encoded spaces, and
 * encoded bytes above ASCII.
 */
const SEGMENT = /^(?:[\w.~!$&'()+,=:@-]|%[89A-F][0-9A-F]|%20)+$/;

class InvalidRoute extends Error {}

function hostOf(written: string): string {
  if (/[:[]/.test(written))
    throw new InvalidRoute('has a port or an IP address; write a host name, which matches on every port');
  if (/^\.[^.]/.test(written))
    throw new InvalidRoute('begins with a dot; write example.com and *.example.com as two routes');
  const isWildcard = written.startsWith('*.');
  const name = isWildcard ? written.slice(2) : written;
  if (name.includes('*')) throw new InvalidRoute('has a misplaced "*"; write *.example.com');
  // domainToASCII parses the host of a URL: it would end at these characters, or drop them.
  const ascii = /[\s?#\\@%]/.test(name) ? '' : domainToASCII(name).replace(/\.$/, '');
  const labels = ascii.split('.');
  if (ascii.length > HOST_CHARS || !labels.every((label) => LABEL.test(label)))
    throw new InvalidRoute('does not begin with a host name; write shop.example.com or shop.example.com/api');
  if (/^\d+$/.test(labels.at(-1) ?? '')) throw new InvalidRoute('is an IP address; write a host name');
  if (isWildcard) return `*.${ascii}`;
  if (labels.length > 1) return ascii;
  throw new InvalidRoute(`has a host of one label, which names a function; write ${ascii}.example.com`);
}

function pathOf(written: string): string {
  if (written.includes('*'))
    throw new InvalidRoute('has "*" in its path; omit it, because a path matches all paths below it');
  if (/[{<[]/.test(written))
    throw new InvalidRoute(
      'has a parameter; end the route before it, because a path matches all paths below it',
    );
  const path = written
    .replace(/\/$/, '')
    .replaceAll(/%[0-9a-f]{2}/gi, (escape) => escape.toUpperCase())
    .replaceAll(/[^\p{ASCII}\p{Surrogate}]+/gu, (text) => encodeURIComponent(text));
  const segments = path.split('/').slice(1);
  if (!segments.every((segment) => SEGMENT.test(segment) && segment !== '.' && segment !== '..'))
    throw new InvalidRoute('has an invalid path; write whole segments such as /api/v1, without a query');
  if (path.length <= limits.routePathChars) return path;
  throw new InvalidRoute(`has a path of more than ${limits.routePathChars} characters`);
}

/**
 * Returns the canonical form of a route, which is a plain text unless it has an option. `stripPrefix` removes
 * the route's path from requests, `isAsync` queues them as asynchronous calls, and `http` is for plain HTTP.
 */
function routeOf(written: string, stripPrefix: boolean, isAsync: boolean, http: boolean): HostRoute {
  if (/^[a-z]+:\/\//i.test(written)) throw new InvalidRoute('has a scheme; begin with the host name');
  const [host = '', rest = ''] = written.trim().split(/(\/.*)/s);
  const path = pathOf(rest);
  const route = `${hostOf(host)}${path}`;
  if (stripPrefix && path === '') throw new InvalidRoute('has no path to strip; omit stripPrefix');
  if (!stripPrefix && !isAsync && !http) return route;
  return {
    route,
    ...(stripPrefix && { stripPrefix }),
    ...(isAsync && { async: true }),
    ...(http && { http }),
  };
}

const flag = z.preprocess(truthOf, z.boolean()).optional();

const writtenRoute = z
  .union(
    [z.string(), z.strictObject({ route: z.string(), stripPrefix: flag, async: flag, http: flag })],
    'write HOST, HOST/PATH or { route: HOST/PATH, stripPrefix: true, async: true }',
  )
  .transform((written, context): HostRoute => {
    const {
      route,
      stripPrefix = false,
      async = false,
      http = false,
    } = typeof written === 'string' ? { route: written } : written;
    try {
      return routeOf(route, stripPrefix, async, http);
    } catch (error) {
      if (!(error instanceof InvalidRoute)) throw error;
      context.addIssue(`${JSON.stringify(route.slice(0, 80))} ${error.message}`);
      return z.NEVER;
    }
  });

/** Accepts a list, one route, or a text with commas between routes. */
function listOf(written: unknown): unknown {
  if (typeof written === 'string') return written.split(',').filter((route) => route.trim() !== '');
  return written === null ? [] : [written].flat();
}

export const hostRoutes: z.ZodType<readonly HostRoute[]> = z.preprocess(
  listOf,
  z
    .array(writtenRoute)
    .max(
      limits.routesPerFunction,
      `more than ${limits.routesPerFunction} routes; use a wildcard, or a second function`,
    )
    .superRefine((routes, context) => {
      const patterns = routes.map(patternOf);
      const twice = patterns.find((pattern, i) => patterns.indexOf(pattern) < i);
      if (twice !== undefined) context.addIssue(`${twice} is listed twice`);
    }),
);
