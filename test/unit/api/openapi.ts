/**
 * Validates responses against an OpenAPI document, more strictly than the document itself: a key that it does
 * not list is an error.
 */
import { Ajv2020 } from 'ajv/dist/2020.js';

export interface Schema {
  readonly $ref?: string;
  readonly type?: string;
  readonly description?: string;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly Schema[];
  readonly required?: readonly string[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: Schema | boolean;
  readonly items?: Schema;
}

export type Content = Readonly<Record<string, { readonly schema: Schema }>>;

export interface Operation {
  readonly operationId: string;
  readonly tags: readonly string[];
  readonly summary: string;
  readonly description: string;
  readonly parameters: readonly { name: string; in: string; description?: string; schema: Schema }[];
  readonly requestBody?: { readonly required: boolean; readonly content: Content };
  readonly responses: Readonly<Record<'200' | 'default', { readonly content: Content }>>;
}

export interface OpenApi {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> };
}

/** By route, such as "GET /v1/functions/{name}". */
export function operationsOf({ paths }: OpenApi): Map<string, Operation> {
  return new Map(
    Object.entries(paths).flatMap(([path, methods]) =>
      Object.entries(methods).map(
        ([method, operation]) => [`${method.toUpperCase()} ${path}`, operation] as const,
      ),
    ),
  );
}

export class ReplyChecker {
  readonly #ajv = new Ajv2020({
    strict: true,
    allErrors: true,
    formats: { binary: true },
    keywords: ['components'],
  });
  readonly #document: OpenApi;
  readonly #succeeded = new Set<string>();

  constructor(document: OpenApi) {
    const text = JSON.stringify(document, (_key, value: Schema | null) => {
      if (value?.$ref !== undefined) return { ...value, $ref: `api${value.$ref}` };
      return value?.properties === undefined ? value : { ...value, additionalProperties: false };
    });
    this.#document = JSON.parse(text) as OpenApi;
    this.#ajv.addSchema({ components: this.#document.components }, 'api');
  }

  /** @returns one line for each mismatch */
  problems(route: string, status: number, body: unknown, contentType: string = 'application/json'): string[] {
    const response = operationsOf(this.#document).get(route)?.responses[status === 200 ? '200' : 'default'];
    const schema = response?.content[contentType]?.schema;
    if (schema === undefined) return [`${route} has no schema for ${contentType}`];
    if (status === 200) this.#succeeded.add(route);
    this.#ajv.validate(schema, body);
    return (this.#ajv.errors ?? []).map(
      ({ instancePath, message, params }) => `${route}: ${instancePath} ${message} ${JSON.stringify(params)}`,
    );
  }

  routesWithoutSuccess(): string[] {
    return [...operationsOf(this.#document).keys()].filter((route) => !this.#succeeded.has(route));
  }
}
