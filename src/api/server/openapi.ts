/**
 * Generates the OpenAPI document that http-server.ts serves at /openapi.json. Routes and parameters come from
 * the records of the calls (call.ts), and the schemas of replies from the proto (reply-schemas.ts).
 */
import { BatonService } from '../../wire/gen/baton/api/v1/api.ts';
import { callOf } from '../methods/index.ts';
import { ERROR_CODES } from '../errors.ts';
import { functionDocumentSchema } from '../resources/documents/spec.ts';
import { routes, type Route } from './http-routes.ts';
import { JSON_LINES } from './http-streams.ts';
import { reference, ReplySchemas } from './reply-schemas.ts';

const json = (schema: object): object => ({ 'application/json': { schema } });
const BYTES = { 'application/octet-stream': { schema: { type: 'string', format: 'binary' } } };

const ERROR = {
  type: 'object',
  required: ['component', 'reason', 'message'],
  properties: {
    component: { type: 'string', description: 'Always `control-plane`.' },
    reason: { type: 'string', enum: [...ERROR_CODES, 'wrong-method'], description: 'The stable error code.' },
    message: { type: 'string', description: 'The problem, for people.' },
    hint: { type: 'string', description: 'The fix, for people.' },
    fields: { type: 'object', description: 'Details for programs, such as the `path` of an invalid field.' },
  },
};

/**
 * Returns a route's id, which by default is the name of its call. If several routes make one call, the last
 * part of the path is the id, unless that part is a parameter.
 */
function operationId({ calls, path, operation: named }: Route): string {
  if (named !== undefined) return named;
  const last = path.split('/').at(-1) ?? '';
  return callOf(calls).http.length === 1 || last.startsWith('{') ? calls : last;
}

function operation(route: Route, replies: ReplySchemas): object {
  const { role, needsAllNames } = callOf(route.calls);
  const { requestStream, responseStream } = BatonService[route.calls];
  const { body } = route;
  const inPath = [...route.path.matchAll(/\{(\w+)\}/g)].map(([, name]) => ({
    name,
    in: 'path',
    required: true,
    schema: { type: 'string' },
  }));
  const inQuery = route.parameters.map(({ name, description, schema }) => ({
    name,
    in: 'query',
    required: false,
    description,
    schema,
  }));
  return {
    operationId: operationId(route),
    tags: [route.resource],
    summary: route.summary,
    description: `Needs the role \`${role}\`${needsAllNames === true ? ', without a prefix' : ''}.`,
    parameters: [...inPath, ...inQuery],
    ...(requestStream && { requestBody: { required: true, content: BYTES } }),
    ...(body && { requestBody: { required: body.isRequired, content: json(body.schema()) } }),
    responses: {
      200: route.isJsonLines
        ? {
            description: 'One such object per line',
            content: { [JSON_LINES]: { schema: replies.of(route) } },
          }
        : { description: 'Success', content: responseStream ? BYTES : json(replies.of(route)) },
      default: { description: 'An error', content: json(reference('Error')) },
    },
  };
}

let described: object | undefined;

/**
 * Describes all routes and schemas. It runs only at the first request, because it reads and parses the proto.
 */
function describeRoutes(): object {
  const replies = new ReplySchemas();
  const paths: Record<string, Record<string, object>> = {};
  for (const route of routes)
    (paths[route.path] ??= {})[route.method.toLowerCase()] = operation(route, replies);
  const schemas = { ...replies.components, Function: functionDocumentSchema(), Error: ERROR };
  return { paths, components: { schemas, securitySchemes: { token: { type: 'http', scheme: 'bearer' } } } };
}

export function openApiDocument(version: string, needsToken: boolean): object {
  return {
    openapi: '3.1.0',
    info: { title: 'baton', version, description: 'The control plane of a baton cluster.' },
    ...(described ??= describeRoutes()),
    security: needsToken ? [{ token: [] }] : [],
  };
}
