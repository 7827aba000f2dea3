/**
 * The building blocks with which a call's record (call.ts) declares the query parameters and the JSON body of
 * an HTTP route. Each has a parser, and a schema for the OpenAPI document. Every error names the field and
 * the fix.
 */
import { z } from 'zod';
import { boundMessage } from '../../lib/bounds.ts';
import { invalidField, invalidInput } from '../resources/invalid.ts';

export interface Parameter<Value> {
  /** The name in the query, which by default is that of the request's field. */
  readonly name?: string;
  readonly description: string;
  /** The parameter's JSON Schema. */
  readonly schema: object;
  /**
   * Returns the field's value, or undefined for its default.
   * @param values has one item for each time that the parameter is in the query
   */
  readonly parse: (values: readonly string[], name: string) => Value | undefined;
}

export interface Body<Fields> {
  readonly isRequired: boolean;
  /** Returns the body's JSON Schema. */
  readonly schema: () => object;
  /** Replaces JSON.parse, and also receives an empty body. */
  readonly decode?: (json: string) => unknown;
  /**
   * Returns the fields of the request that the body sets.
   * @param json is undefined without a body
   */
  readonly parse: (json: unknown, path: Readonly<Record<string, string>>) => Fields;
}

export function text(description: string): Parameter<string> {
  return { description, schema: { type: 'string' }, parse: ([value]) => value };
}

/**
 * Declares a parameter that may occur several times.
 * @param name its name in the query, which is usually the singular of the field's
 */
export function repeated<Item>(
  name: string,
  description: string,
  parse: (value: string) => Item,
): Parameter<Item[]> {
  return {
    name,
    description: `${description}; may be repeated`,
    schema: { type: 'array', items: { type: 'string' } },
    parse: (values) => values.map((value) => parse(value)),
  };
}

/** Declares a parameter that is a whole number. A value above `most` is lowered to that. */
export function wholeNumber(description: string, most: number = Number.MAX_SAFE_INTEGER): Parameter<number> {
  return {
    description,
    schema: { type: 'integer', minimum: 0 },
    parse: ([value], name) => {
      if (value === undefined) return undefined;
      if (/^\d{1,15}$/.test(value)) return Math.min(Number(value), most);
      throw invalidField(
        name,
        `${JSON.stringify(value.slice(0, 40))} is not a whole number`,
        'give 0 or a positive whole number',
      );
    },
  };
}

export function flag(description: string, fallback: boolean): Parameter<boolean> {
  return {
    description: `${description} (default ${fallback})`,
    schema: { type: 'boolean', default: fallback },
    parse: ([value], name) => {
      if (value === undefined) return fallback;
      if (value === 'true' || value === 'false') return value === 'true';
      throw invalidField(
        name,
        `${JSON.stringify(value.slice(0, 40))} is neither true nor false`,
        'give true or false',
      );
    },
  };
}

/**
 * Declares a body that is a JSON object with the keys that `shape` returns, and no others. The schema is
 * built on first use.
 * @param hint is shown with every error, so it should contain an example
 */
export function jsonBody<Shape extends z.ZodRawShape>(
  need: 'required' | 'optional',
  hint: string,
  shape: () => Shape,
): Body<z.output<z.ZodObject<Shape>>> {
  let built: z.ZodObject<Shape> | undefined;
  const schema = (): z.ZodObject<Shape> => (built ??= z.strictObject(shape()));
  return {
    isRequired: need === 'required',
    schema: () => z.toJSONSchema(schema(), { io: 'input' }),
    parse: (json = {}) => {
      const result = schema().safeParse(json, { error: boundMessage });
      if (result.success) return result.data;
      throw invalidInput(result.error, '', 'body', hint);
    },
  };
}
