/** Generates the OpenAPI document of the HTTP API from its routes. */
import { bodySchema } from './http-input.ts';
import { routes, type Route } from './http-routes.ts';
import { RIGHTS, type Action } from './rights.ts';

const ERROR = {
  description: 'an error that names the field and the fix',
  content: { 'application/json': { schema: { $ref: '#/components/schemas/Error' } } },
};

function bodyOf(route: Route): object {
  if (route.body === 'none') return {};
  const isFunction = route.body === 'function';
  const schema = isFunction ? { $ref: '#/components/schemas/Function' } : bodySchema(route.body);
  return {
    requestBody: {
      required: isFunction || route.body === 'traffic' || route.body === 'token',
      content: { 'application/json': { schema } },
    },
  };
}

/** If several routes call one method, the last part of the path distinguishes them. */
function operationId({ calls, path }: Route): string {
  const isOnly = routes.filter((route) => route.calls === calls).length === 1;
  const last = path.split('/').at(-1) ?? '';
  return isOnly || last.startsWith('{') ? calls : last;
}

function rightOf(action: Action): string {
  const { role, needsAllNames } = RIGHTS[action];
  return `Needs the role ${role}${needsAllNames === true ? ', without a prefix' : ''}.`;
}

function operation(route: Route): object {
  const inPath = [...route.path.matchAll(/\{(\w+)\}/g)].map(([, name]) => ({
    name,
    in: 'path',
    required: true,
    schema: { type: 'string' },
  }));
  const inQuery = route.query.map(({ name, description }) => ({
    name,
    in: 'query',
    required: false,
    description,
    schema: { type: 'string' },
  }));
  return {
    operationId: operationId(route),
    summary: route.summary,
    description: rightOf(route.calls),
    parameters: [...inPath, ...inQuery],
    ...bodyOf(route),
    responses: {
      200: { description: 'done', content: { 'application/json': { schema: { type: 'object' } } } },
      default: ERROR,
    },
  };
}

export function openApiDocument(version: string, needsToken: boolean): object {
  const paths: Record<string, Record<string, object>> = {};
  for (const route of routes) (paths[route.path] ??= {})[route.method.toLowerCase()] = operation(route);
  paths['/v1/artifacts'] = {
    post: {
      operationId: 'uploadArtifact',
      summary: 'Stores a gzip tar; answers once a majority of replicas has stored it durably',
      description: rightOf('uploadArtifact'),
      parameters: [
        { name: 'digest', in: 'query', description: 'its SHA-256', schema: { type: 'string' } },
        { name: 'image', in: 'query', description: 'a tar of an OCI layout', schema: { type: 'boolean' } },
      ],
      requestBody: {
        required: true,
        content: { 'application/octet-stream': { schema: { type: 'string', format: 'binary' } } },
      },
      responses: {
        200: { description: 'stored', content: { 'application/json': { schema: { type: 'object' } } } },
        default: ERROR,
      },
    },
  };
  paths['/v1/backup'] = {
    get: {
      operationId: 'backup',
      summary: 'Functions, artifacts and tokens, as the file that baton restore reads',
      description: rightOf('beginBackup'),
      responses: {
        200: { description: 'the file', content: { 'application/octet-stream': {} } },
        default: ERROR,
      },
    },
  };
  return {
    openapi: '3.1.0',
    info: { title: 'baton', version, description: 'The control plane of a baton cluster.' },
    paths,
    components: {
      schemas: {
        Function: bodySchema('function'),
        Error: {
          type: 'object',
          required: ['component', 'reason', 'message'],
          properties: {
            component: { type: 'string' },
            reason: { type: 'string' },
            message: { type: 'string' },
            hint: { type: 'string' },
            fields: { type: 'object' },
          },
        },
      },
      securitySchemes: { token: { type: 'http', scheme: 'bearer' } },
    },
    security: needsToken ? [{ token: [] }] : [],
  };
}
