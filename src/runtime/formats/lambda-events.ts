/**
 * Converts between HTTP and the events and results of a Lambda handler, as API Gateway does:
 * https://docs.aws.amazon.com/apigateway/latest/developerguide/http-api-develop-integrations-lambda.html
 *
 * Request bodies are Base64, except for UTF-8 text, JSON, XML, JavaScript and YAML, and in format 1.0 for
 * forms and untyped bodies. A function without routes gets format 1.0 as from the route /{proxy+}.
 */
import { isUtf8 } from 'node:buffer';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { LAMBDA_BODY_BYTES, type LambdaEvent, type LambdaRoute } from '../../lib/formats.ts';
import { isMap } from '../../lib/objects.ts';
import { Buffer, process, URLSearchParams } from '../node-globals.ts';
import { webClasses } from '../web-classes.ts';

type Pairs = readonly (readonly [name: string, value: string])[];

export interface Reply {
  readonly status: number;
  readonly headers: Pairs;
  readonly body: Buffer;
}

export type RequestHead = Pick<IncomingMessage, 'method' | 'url' | 'headers' | 'rawHeaders'>;

/** The declared route of a request, and its path parameters. */
export interface Matched {
  readonly route: LambdaRoute;
  readonly parameters: Pairs;
}

const TEXT = /^text\/|[/+](?:json|xml|javascript|yaml)\b/i;
/** Format 1.0 has these as text too. */
const FORM = /^(?:application\/x-www-form-urlencoded\b|$)/i;
/** They describe the connection to the data plane, and not the handler's response. */
const FRAMING = /^(?:connection|content-length|keep-alive|transfer-encoding)$/i;
const NOT_ASCII = /[\u0080-\uffff]/;
const JSON_TYPE: Pairs = [['content-type', 'application/json']];
const ACCOUNT = '000000000000';

/**
 * @returns undefined if it is too large. The rest is read too: a sender that is still sending would not see
 *   the response.
 */
export function bodyOf(incoming: IncomingMessage): Promise<Buffer | undefined> {
  const { 'content-length': length, 'transfer-encoding': coding } = incoming.headers;
  if (length === undefined && coding === undefined) return Promise.resolve(Buffer.alloc(0));
  // Listeners cost far less than an iterator, and a call through the Runtime API reads two bodies.
  return new Promise((resolve, reject) => {
    if (incoming.destroyed) return reject(new Error('aborted'));
    const pieces: Buffer[] = [];
    let bytes = 0;
    incoming.on('data', (piece: Buffer) => {
      if ((bytes += piece.length) <= LAMBDA_BODY_BYTES) pieces.push(piece);
    });
    incoming.on('end', () => resolve(bytes > LAMBDA_BODY_BYTES ? undefined : Buffer.concat(pieces)));
    incoming.on('error', reject);
  });
}

/** @returns undefined if the event is to be JSON, and the body is not */
export function eventOf(
  format: LambdaEvent,
  incoming: RequestHead,
  body: Buffer,
  id: string,
  matched?: Matched,
): unknown {
  if (format === 'json') return body.length === 0 ? tickEvent(incoming, id) : parsed(body);
  const { method, url = '/', rawHeaders } = incoming;
  const field = (name: string): string => String(incoming.headers[name] ?? '');
  const [path = '', query = ''] = url.split(/\?(.*)/s);
  const parameters = [...new URLSearchParams(`?${query}`)];
  const headers = headerPairs(rawHeaders);
  const type = field('content-type');
  const isText = (TEXT.test(type) || (format === '1.0' && FORM.test(type))) && isUtf8(body);
  const isBase64Encoded = body.length > 0 && !isText;
  const text = body.length === 0 ? undefined : body.toString(isText ? 'utf8' : 'base64');
  const caller = {
    sourceIp: field('x-real-ip') || field('x-forwarded-for').split(',').at(-1)?.trim(),
    userAgent: field('user-agent'),
  };
  const now = new Date();
  const time = now.toUTCString().replace(/^\w+, (\d+) (\w+) (\d+) (\S+) GMT$/, '$1/$2/$3:$4 +0000');
  const domainName = field('host').replace(/:\d+$/, '');
  const domainPrefix = domainName.split('.')[0];
  const common = {
    accountId: ACCOUNT,
    apiId: 'baton',
    domainName,
    domainPrefix,
    requestId: id,
    stage: '$default',
    ...(field('x-baton-caller').startsWith('jwt:') && {
      authorizer: authorizerOf(format, field('authorization')),
    }),
  };
  const route = matched?.route.path === '$default' ? undefined : matched?.route;
  const named = grouped(matched?.parameters ?? [], ([value]) => value);
  if (format === '1.0') {
    const resource = route?.path ?? (path === '/' ? '/' : '/{proxy+}');
    const proxy = path === '/' ? undefined : { proxy: path.slice(1) };
    const last = (values: readonly string[]): unknown => values.at(-1);
    return {
      version: '1.0',
      resource,
      path,
      httpMethod: method,
      headers: grouped(headers, last),
      multiValueHeaders: grouped(headers, (values) => values),
      queryStringParameters: grouped(parameters, last) ?? null,
      multiValueQueryStringParameters: grouped(parameters, (values) => values) ?? null,
      requestContext: {
        ...common,
        httpMethod: method,
        identity: caller,
        path,
        protocol: 'HTTP/1.1',
        requestTime: time,
        requestTimeEpoch: now.getTime(),
        resourcePath: resource,
      },
      pathParameters: (route === undefined ? proxy : named) ?? null,
      stageVariables: null,
      body: text ?? null,
      isBase64Encoded,
    };
  }
  const lower = headers.map(([name, value]) => [name.toLowerCase(), value] as const);
  const cookies = lower.flatMap(([name, value]) =>
    name === 'cookie' ? value.split(/;\s*/).filter(Boolean) : [],
  );
  const joined = (values: readonly string[]): string => values.join(',');
  const routeKey = route === undefined ? '$default' : `${route.method} ${route.path}`;
  const event = {
    version: '2.0',
    routeKey,
    rawPath: path,
    rawQueryString: query,
    cookies: cookies.length > 0 ? cookies : undefined,
    headers: grouped(
      lower.filter(([name]) => name !== 'cookie'),
      joined,
    ),
    queryStringParameters: grouped(parameters, joined),
    pathParameters: named,
    requestContext: {
      ...common,
      http: { method, path, protocol: 'HTTP/1.1', ...caller },
      routeKey,
      time,
      timeEpoch: now.getTime(),
    },
    body: text,
    isBase64Encoded,
  };
  return Object.fromEntries(Object.entries(event).filter(([, value]) => value !== undefined));
}

/** The claims of a token that the data plane has verified. API Gateway passes each as text. */
function authorizerOf(format: LambdaEvent, authorization: string): object {
  const payload = parsed(Buffer.from(authorization.split('.')[1] ?? '', 'base64url'));
  const given = isMap(payload) ? payload : {};
  const textOf = (value: unknown): string => {
    if (!Array.isArray(value)) return typeof value === 'string' ? value : JSON.stringify(value);
    return format === '1.0' ? value.map(textOf).join(',') : `[${value.map(textOf).join(' ')}]`;
  };
  const claims = Object.fromEntries(Object.entries(given).map(([name, value]) => [name, textOf(value)]));
  const scope = given['scope'] ?? given['scp'] ?? null;
  const scopes = typeof scope === 'string' ? scope.split(' ').filter(Boolean) : scope;
  return format === '1.0' ? { claims, scopes } : { jwt: { claims, scopes } };
}

function headerPairs(rawHeaders: readonly string[]): Pairs {
  const pairs: Pairs[number][] = [];
  for (let at = 0; at < rawHeaders.length; at += 2)
    pairs.push([rawHeaders[at] ?? '', recoded(rawHeaders[at + 1] ?? '', 'latin1', 'utf8')]);
  return pairs;
}

/** Node has a header's bytes as Latin-1, and a handler as UTF-8. */
function recoded(text: string, from: BufferEncoding, to: BufferEncoding): string {
  return NOT_ASCII.test(text) ? Buffer.from(text, from).toString(to) : text;
}

/**
 * A tick has the form of EventBridge's:
 * https://docs.aws.amazon.com/eventbridge/latest/userguide/eb-run-lambda-schedule.html
 */
function tickEvent({ headers }: RequestHead, id: string): object {
  const tick = headers['x-baton-tick'];
  if (typeof tick !== 'string') return {};
  return {
    ...{ version: '0', id, 'detail-type': 'Scheduled Event', source: 'aws.events', account: ACCOUNT },
    ...{
      time: tick.replace(/\.\d+Z$/, 'Z'),
      region: process.env['AWS_REGION'] ?? 'us-east-1',
      resources: [],
      detail: {},
    },
  };
}

function parsed(body: Buffer): unknown {
  try {
    return JSON.parse(body.toString());
  } catch {
    return undefined;
  }
}

/** Undefined: there are no pairs. */
function grouped(pairs: Pairs, combine: (values: readonly string[]) => unknown): object | undefined {
  if (pairs.length === 0) return undefined;
  const groups = new Map<string, string[]>();
  for (const [name, value] of pairs) {
    const values = groups.get(name);
    if (values === undefined) groups.set(name, [value]);
    else values.push(value);
  }
  return Object.fromEntries([...groups].map(([name, all]) => [name, combine(all)]));
}

/** @throws TypeError for a result that API Gateway rejects too */
export function replyOf(format: LambdaEvent, returned: unknown): Reply {
  if (returned instanceof webClasses().Response)
    throw new TypeError(
      'a Lambda handler returned a Response: to run it as a baton handler, make it the default export',
    );
  return replyOfJson(format, Buffer.from(JSON.stringify(returned) ?? 'null'));
}

/**
 * A plain value keeps its bytes, and so the digits of its numbers.
 * @throws as {@link replyOf}, or SyntaxError
 */
export function replyOfJson(format: LambdaEvent, json: Buffer): Reply {
  if (format === 'json') return { status: 200, headers: JSON_TYPE, body: json };
  const text = json.toString() || 'null';
  const result: unknown = JSON.parse(text);
  if (isMap(result) && result['statusCode'] !== undefined) return structured(format, result);
  if (format === '1.0')
    throw new TypeError('the result has no statusCode, which payload format 1.0 requires');
  return { status: 200, headers: JSON_TYPE, body: Buffer.from(typeof result === 'string' ? result : text) };
}

export function refusal(status: number, message: string): Reply {
  return { status, headers: JSON_TYPE, body: Buffer.from(JSON.stringify({ message })) };
}

export function send(reply: Reply, response: ServerResponse): void {
  setHead(reply, response);
  response.end(reply.body);
}

export function setHead({ status, headers }: Reply, response: ServerResponse): void {
  response.statusCode = status;
  for (const [name, value] of headers)
    if (!FRAMING.test(name)) response.appendHeader(name, recoded(value, 'utf8', 'latin1'));
}

function structured(format: LambdaEvent, result: Readonly<Record<string, unknown>>): Reply {
  const status = Number(result['statusCode']);
  if (!Number.isInteger(status) || status < 200 || status > 599)
    throw new TypeError(
      `the result's statusCode ${JSON.stringify(result['statusCode'])} is not from 200 to 599`,
    );
  const body = result['body'] ?? '';
  if (typeof body !== 'string') throw new TypeError('the result’s body is not a string: use JSON.stringify');
  const repeated = pairsOf(result['multiValueHeaders']);
  const isRepeated = ([name, value]: Pairs[number]): boolean =>
    repeated.some((other) => other[0].toLowerCase() === name.toLowerCase() && other[1] === value);
  const headers = [
    ...repeated,
    ...pairsOf(result['headers']).filter((pair) => !isRepeated(pair)),
    ...pairsOf({ 'set-cookie': result['cookies'] }),
  ];
  if (!headers.some(([name]) => name.toLowerCase() === 'content-type'))
    headers.push(['content-type', format === '1.0' ? 'application/json' : 'text/plain; charset=utf-8']);
  return { status, headers, body: Buffer.from(body, result['isBase64Encoded'] === true ? 'base64' : 'utf8') };
}

function pairsOf(headers: unknown): Pairs {
  return Object.entries(isMap(headers) ? headers : {}).flatMap(([name, values]) =>
    [values ?? []]
      .flat()
      .map((value) => [name, typeof value === 'string' ? value : JSON.stringify(value)] as const),
  );
}
