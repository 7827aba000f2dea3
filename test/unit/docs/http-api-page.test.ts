/**
 * Renders docs/reference/http-api.md from the OpenAPI document, which is derived from the records of the
 * calls and from the proto.
 */
import { expect, it } from 'vitest';
import { callOf, METHODS, RESOURCES } from '../../../src/api/methods/index.ts';
import { openApiDocument } from '../../../src/api/server/openapi.ts';
import { operationsOf, type Content, type OpenApi, type Operation, type Schema } from '../api/openapi.ts';
import { formatted, pagePath } from './generated.ts';

const INTRODUCTION = `
# HTTP API

Every replica serves the API over HTTP/JSON and gRPC, and forwards calls to the leader. \`baton get replicas --json\` lists each replica's \`http\` and \`grpc\` address.

\`\`\`sh
curl -X PUT "$API/v1/functions/hello/traffic" -H "authorization: Bearer $BATON_TOKEN" \\
  -H 'content-type: application/json' -d '{"traffic": {"1": 90, "2": 10}}'
\`\`\`

A replica also serves \`/openapi.json\` (this reference as OpenAPI 3.1), [\`/metrics\`](metrics.md), and the probes \`/healthz\` and \`/readyz\`.

## Authentication

Send a [token](../operate/users.md#tokens) as \`authorization: Bearer SECRET\`. Each route names the lowest role that it needs: \`view\`, \`deploy\` or \`operate\`. A cluster without \`tokens.api\` needs no token, and
accepts only loopback host names. With [TLS](../operate/security.md#tls), clients also need a certificate, unless it is [optional](configuration.md#admission). The two probes need neither.

A digest gives a token with a prefix no access to code. It must upload each part that no function in its prefix has, and upload it again if the replicas restart before the deployment.

## Errors and retries

A successful call returns 200. Any other status has an [Error](#error) as its body; [Errors](errors.md) lists each \`reason\` with its remedy.

After a timeout or \`outcome-unknown\`, a change may still take effect. To retry safely, send the same \`requestId\` and the same token with every attempt. Build it from \`commitIndex\` of \`GET /v1/replica\`, a dash, and 1 to 64 random
letters or digits. The [protocol](../internals/protocol.md#client-request-ids) has the details.

## Paging

A route with the parameters \`pageSize\` and \`pageToken\` returns all rows unless you send one of them. While a response has a \`nextPageToken\`, repeat the request with it, at any replica.

## Following

The routes that end in \`/follow\` respond with one JSON object per line. The first arrives at once, and an empty one after 15 s without news. A stream continues over a change of leader. After an
error it ends with \`{"error": …}\`. To resume, send the cursors of the last object to any replica.

## gRPC

The service \`baton.api.v1.Baton\` in [\`api.proto\`](../../proto/baton/api/v1/api.proto) has the same calls, messages and roles, and supports reflection and health checks. Send the token in the metadata key
\`authorization\`. 
`;

const document = openApiDocument('', false) as OpenApi;
const code = (text: unknown): string => `\`${String(text)}\``;
const capitalized = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

function table(head: readonly string[], rows: readonly (readonly string[])[]): string[] {
  const lines = [head, head.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`);
  return rows.length === 0 ? [] : [lines.join('\n')];
}

/** A reply that has only rows, or a page of them, needs no section. */
const isPlainList = ({ properties = {} }: Schema): boolean =>
  /^rows(?:,nextPageToken)?$/.test(Object.keys(properties).join()) && !properties['rows']?.description;

function typeOf(schema: Schema): string {
  const name = schema.$ref?.split('/').at(-1);
  if (name === 'Function') return '[function document](function-keys.md)';
  const named = document.components.schemas[name ?? ''];
  if (named !== undefined && isPlainList(named)) return typeOf(named);
  if (name !== undefined) return `[${name}](#${name.toLowerCase()})`;
  if (schema.anyOf !== undefined) return schema.anyOf.map(typeOf).join(' or ');
  if (schema.items !== undefined) return `list of ${typeOf(schema.items)}`;
  if (typeof schema.additionalProperties === 'object') return `map of ${typeOf(schema.additionalProperties)}`;
  if (schema.properties?.['rows'] !== undefined) return `\`rows\`, a ${typeOf(schema.properties['rows'])}`;
  return schema.enum !== undefined && schema.enum.length <= 5
    ? schema.enum.map(code).join(', ')
    : (schema.type ?? '');
}

/** Adjacent fields with the same type and description share a row. */
function fieldsOf({ properties = {}, required = [] }: Schema): string[][] {
  const rows: { names: string[]; type: string; description: string }[] = [];
  for (const [name, field] of Object.entries(properties)) {
    const type = `${typeOf(field)}${required.includes(name) ? '' : ', optional'}`;
    const { description = '' } = field;
    const last = rows.at(-1);
    if (last?.type === type && last.description === description) last.names.push(name);
    else rows.push({ names: [name], type, description });
  }
  return rows.map(({ names, type, description }) => [names.map(code).join(', '), type, description]);
}

function contentOf(content: Content): string {
  const json = content['application/json'];
  return json === undefined ? Object.keys(content).map(code).join() : typeOf(json.schema);
}

const operations = [...operationsOf(document)];
const QUERY_HEAD = ['Query parameter', 'Type', 'Description'];

function queryOf({ parameters }: Operation): string[][] {
  return parameters
    .filter((one) => one.in === 'query')
    .map((one) => [code(one.name), typeOf(one.schema.items ?? one.schema), one.description ?? '']);
}

const isAmong = (rows: readonly string[][], row: readonly string[]): boolean =>
  rows.some((one) => one.join() === row.join());
const namesOf = (rows: readonly string[][]): string => rows.map(([name]) => name).join(', ');

/** The query parameters that three or more routes have with the same meaning. */
const common = operations
  .flatMap(([, operation]) => queryOf(operation))
  .filter((row, i, all) => !isAmong(all.slice(0, i), row))
  .filter((row) => operations.filter(([, operation]) => isAmong(queryOf(operation), row)).length >= 3);

/** Only names the common parameters, and those that a stream shares with its list. */
function parametersOf(route: string, operation: Operation): string[] {
  const rows = queryOf(operation);
  const list = operations.find(([other]) => route === `${other}/follow`);
  const known = list === undefined ? common : queryOf(list[1]);
  const shared = rows.filter((row) => isAmong(known, row));
  const title =
    list === undefined ? '[Common parameters](#common-parameters)' : `Parameters as for ${code(list[0])}`;
  return [
    shared.length === 0 ? '' : `${title}: ${namesOf(shared)}.`,
    ...table(
      QUERY_HEAD,
      rows.filter((row) => !shared.includes(row)),
    ),
  ];
}

function section(route: string, operation: Operation): string[] {
  const { summary, description, requestBody, responses } = operation;
  const bodyFields = fieldsOf(requestBody?.content['application/json']?.schema ?? {});
  const body =
    requestBody !== undefined && bodyFields.length === 0 ? `Body: ${contentOf(requestBody.content)}. ` : '';
  return [
    `### ${code(route)}`,
    `${summary}. ${description.replace('Needs the role', 'Role:')} ${body}Response: ${contentOf(responses[200].content)}.`,
    ...parametersOf(route, operation),
    ...table(['Body field', 'Type', 'Description'], bodyFields),
  ];
}

function grpcOnlyRows(): string[][] {
  const byNeed = new Map<string, string[]>();
  for (const method of METHODS.toSorted()) {
    const { http, checksOwnCredential, role } = callOf(method);
    const need = checksOwnCredential ? 'a credential of its own' : `the role ${code(role)}`;
    if (http.length === 0) byNeed.set(need, [...(byNeed.get(need) ?? []), code(capitalized(method))]);
  }
  return [...byNeed].map(([need, calls]) => [need, calls.join(', ')]);
}

it('docs/reference/http-api.md is up to date', async () => {
  const messages = Object.entries(document.components.schemas).filter(
    ([name, schema]) => name !== 'Function' && !isPlainList(schema),
  );
  const page = await formatted([
    INTRODUCTION,
    'These calls have no HTTP route:',
    ...table(['Needs', 'Calls'], grpcOnlyRows()),
    '## Common parameters',
    ...table(QUERY_HEAD, common),
    ...Object.keys(RESOURCES).flatMap((resource) => {
      const own = operations.filter(([, { tags }]) => tags.includes(resource));
      return own.length === 0 ? [] : [`## ${resource}`, ...own.flatMap((entry) => section(...entry))];
    }),
    '## Response types',
    'Later versions may add fields.',
    ...messages
      .toSorted(([a], [b]) => (a < b ? -1 : 1))
      .flatMap(([name, schema]) => [
        `### ${name}`,
        schema.description ?? '',
        ...table(['Field', 'Type', 'Description'], fieldsOf(schema)),
      ]),
  ]);
  await expect(page).toMatchFileSnapshot(pagePath('http-api'));
});
