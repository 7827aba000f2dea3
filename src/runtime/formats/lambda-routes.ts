/** Chooses the route of a request among those that a Lambda project declares, as API Gateway does. `lambda.py` has a copy. */
import type { IncomingMessage } from 'node:http';
import { PRIVATE_SUFFIX, PROJECT_VARIABLE, type LambdaRoute, type ProjectFacts } from '../../lib/formats.ts';
import { refusal, type Matched, type Reply, type RequestHead } from './lambda-events.ts';

/** A gateway passes the route and the caller's headers in it, because the data plane replaces those. */
export const GATEWAY_HEADER = 'x-lambda-gateway';
const CALLER_HEADER = 'x-baton-caller';
const OF_CALLER = /^(?:host|x-forwarded-(?:for|host|port|prefix|proto)|x-real-ip|x-baton-caller)$/i;

interface Forwarded {
  readonly route: LambdaRoute;
  readonly headers: Readonly<Record<string, string>>;
}

export interface Routed extends Matched {
  readonly head: RequestHead;
}

/** Undefined: the function is not from a project's file. */
export function projectFacts(): ProjectFacts | undefined {
  const text = process.env[PROJECT_VARIABLE];
  return text === undefined ? undefined : (JSON.parse(text) as ProjectFacts);
}

/** @returns undefined if the request is a JSON event, or a tick */
export function routeOf(project: ProjectFacts, incoming: IncomingMessage): Routed | Reply | undefined {
  const forwarded = forwardedOf(project, incoming);
  const routes = forwarded === undefined ? project.routes : [forwarded.route];
  if (routes.length === 0 || incoming.headers['x-baton-tick'] !== undefined) return undefined;
  const head = forwarded === undefined ? incoming : restored(incoming, forwarded);
  const [requested = ''] = (incoming.url ?? '').split('?');
  const segments = requested.split('/').filter(Boolean);
  // The handler's own router might resolve them, and reach a protected route through an open one.
  if (segments.some((one) => /^\.\.?$/.test(decoded(one)))) return refusal(400, 'Bad Request');
  for (const route of routes) {
    const parameters = ['ANY', incoming.method].includes(route.method) && parametersOf(route, segments);
    if (!parameters) continue;
    // An earlier revision of the gateway may not know that the route is protected by now.
    const same = project.routes.filter(({ method, path }) => method === route.method && path === route.path);
    const isProtected = [route, ...same].some((one) => one.isProtected);
    if (isProtected && head.headers[CALLER_HEADER] === undefined) return refusal(403, 'Forbidden');
    return { head, route, parameters };
  }
  return refusal(404, 'Not Found');
}

/** The value of {@link GATEWAY_HEADER}. */
export function forwardedText({ head, route }: Routed): string {
  const headers = Object.entries(head.headers).filter(([name]) => OF_CALLER.test(name));
  return encodeURIComponent(JSON.stringify({ route, headers: Object.fromEntries(headers) }));
}

/** Only the project's gateways, and their copies in previews, may send the header. */
function forwardedOf({ name }: ProjectFacts, { headers }: IncomingMessage): Forwarded | undefined {
  const text = headers[GATEWAY_HEADER];
  if (typeof text !== 'string') return undefined;
  const caller = `${String(headers[CALLER_HEADER])}--`;
  const isGateway = [name, name + PRIVATE_SUFFIX].some((one) => caller.startsWith(`function:${one}--`));
  return isGateway ? (JSON.parse(decodeURIComponent(text)) as Forwarded) : undefined;
}

function restored({ method, url, rawHeaders, headers }: IncomingMessage, forwarded: Forwarded): RequestHead {
  const isKept = (name = ''): boolean => name !== GATEWAY_HEADER && !OF_CALLER.test(name);
  return {
    method,
    url,
    rawHeaders: [
      ...rawHeaders.filter((_, at) => isKept(rawHeaders[at - (at % 2)])),
      ...Object.entries(forwarded.headers).flat(),
    ],
    headers: {
      ...Object.fromEntries(Object.entries(headers).filter(([name]) => isKept(name))),
      ...forwarded.headers,
    },
  };
}

/** A REST API leaves the values encoded. @returns undefined if the path does not match */
function parametersOf(route: LambdaRoute, segments: readonly string[]): Matched['parameters'] | undefined {
  if (route.path === '$default') return [];
  const wanted = route.path.split('/').filter(Boolean);
  const isGreedy = route.path.endsWith('+}');
  if (isGreedy ? segments.length < wanted.length : segments.length !== wanted.length) return undefined;
  const parameters: [string, string][] = [];
  for (const [i, pattern] of wanted.entries()) {
    const text = segments.slice(i, pattern.endsWith('+}') ? undefined : i + 1).join('/');
    if (pattern.startsWith('{'))
      parameters.push([pattern.replaceAll(/[{}+]/g, ''), route.event === '2.0' ? decoded(text) : text]);
    else if (decoded(text) !== pattern) return undefined;
  }
  return parameters;
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
