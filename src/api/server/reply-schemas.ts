/**
 * Derives the JSON Schemas of the HTTP API's replies from the proto, for openapi.ts. The proto's comments
 * become their descriptions.
 */
import protobuf from 'protobufjs';
import { assert } from '../../lib/assert.ts';
import type { Route } from './http-routes.ts';
import { protoFile, SERVICE } from './proto.ts';

const SCALARS: Readonly<Record<string, object>> = {
  string: { type: 'string' },
  bool: { type: 'boolean' },
  double: { type: 'number' },
  sint32: { type: 'integer' },
  uint32: { type: 'integer', minimum: 0 },
  uint64: { type: 'integer', minimum: 0 },
};

/**
 * The messages whose OpenAPI component has another name. The component `Function` is the document that users
 * write. Replies carry it in that form, instead of the message FunctionDocument.
 */
const COMPONENT_NAMES: Readonly<Record<string, string>> = {
  Function: 'FunctionStatus',
  FunctionDocument: 'Function',
};

export const reference = (name: string): object => ({ $ref: `#/components/schemas/${name}` });

/**
 * Builds the schemas of replies. Their objects allow unknown keys, because a later version may add fields.
 */
export class ReplySchemas {
  /** The schemas that the results of {@link of} refer to, by name. */
  readonly components: Record<string, object> = {};
  readonly #root = new protobuf.Root().loadSync(protoFile(), { alternateCommentMode: true }).resolveAll();

  /** Returns the schema of a route's response. */
  of({ calls, rows }: Route): object {
    const method = this.#root.lookup(`${SERVICE}.${calls.charAt(0).toUpperCase()}${calls.slice(1)}`);
    assert(
      method instanceof protobuf.Method && method.resolvedResponseType !== null,
      'the proto has the call',
    );
    const reply = method.resolvedResponseType;
    const list = rows === undefined ? undefined : reply.fields[rows];
    if (list === undefined) return this.#message(reply);
    return { type: 'object', required: ['rows'], properties: { rows: this.#field(list) } };
  }

  #message(type: protobuf.Type): object {
    const name = COMPONENT_NAMES[type.name] ?? type.name;
    if (name !== 'Function' && !(name in this.components)) {
      const fields = type.fieldsArray;
      const properties: Record<string, object> = {};
      const required = fields.filter(isAlwaysSent).map((field) => field.name);
      // The component is registered before its fields are visited, so that a message may refer to itself.
      this.components[name] = { type: 'object', ...descriptionOf(type), required, properties };
      for (const field of fields) properties[field.name] = { ...this.#field(field), ...descriptionOf(field) };
    }
    return reference(name);
  }

  #field(field: protobuf.Field): object {
    const value =
      field.resolvedType instanceof protobuf.Type ? this.#message(field.resolvedType) : SCALARS[field.type];
    assert(value !== undefined, `${field.fullName} has a type with a JSON form`);
    if (!(field instanceof protobuf.MapField))
      return field.repeated ? { type: 'array', items: value } : value;
    const keys = field.keyType === 'string' ? {} : { propertyNames: { pattern: '^\\d+$' } };
    return { type: 'object', ...keys, additionalProperties: value };
  }
}

/**
 * Whether every reply has the field. JSON has every list, map and plain scalar, also with its default value.
 * Messages and `optional` fields may be absent.
 */
function isAlwaysSent({ repeated, map, resolvedType, partOf }: protobuf.Field): boolean {
  return repeated || map || (resolvedType === null && partOf === null);
}

function descriptionOf({ comment }: protobuf.ReflectionObject): object {
  return comment === null ? {} : { description: comment.replaceAll('\n', ' ') };
}
