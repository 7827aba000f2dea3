/** Parses query parameters and bodies of HTTP requests. Every error names the field and the fix. */
import { z } from 'zod';
import { ROLES } from '../../core/model/token.ts';
import type { LogCursor, RouteFunctionRequest } from '../../wire/gen/baton/api/v1/api.ts';
import { invalidField, invalidInput } from '../resources/invalid.ts';
import { functionDocumentSchema } from '../resources/spec.ts';

/** A revision number. */
const number = z.int().min(1).max(4_294_967_295);

const bodies = {
  token: z.strictObject({
    name: z.string(),
    role: z.enum(ROLES),
    prefix: z.string().default('').describe('only functions whose names begin with this; empty: all'),
  }),
  transfer: z.strictObject({
    to: z.string().default('').describe('a replica; empty: the successor'),
  }),
  traffic: z.strictObject({
    traffic: z
      .record(z.string().regex(/^[1-9]\d{0,9}$/, 'use revision numbers as keys'), z.int().min(0).max(100))
      .default({})
      .describe('percentages by revision number, 100 in total; omitted: no change'),
    tags: z
      .record(z.string(), number.nullable())
      .default({})
      .describe('revision numbers by tag; null removes the tag; other tags stay'),
  }),
  rollback: z.strictObject({
    to: number.optional().describe('a revision; omitted: the one before the latest that has traffic'),
  }),
};

const HINTS: Readonly<Record<keyof typeof bodies, string>> = {
  token: 'send {"name": "ci", "role": "deploy"}, and "prefix" if it is for some functions only',
  transfer: 'send {"to": "r2"}, or no body for any replica',
  traffic: 'send {"traffic": {"3": 90, "4": 10}, "tags": {"next": 4}}, or one of the two',
  rollback: 'send {"to": 3}, or no body for the revision that served before',
};

export type BodyKind = 'function' | 'transfer' | 'traffic' | 'rollback' | 'token';

export function bodySchema(kind: BodyKind): object {
  if (kind === 'function') return functionDocumentSchema();
  return z.toJSONSchema(bodies[kind], { io: 'input' });
}

function parsed<Kind extends keyof typeof bodies>(
  kind: Kind,
  body: unknown,
): z.output<(typeof bodies)[Kind]> {
  const result = bodies[kind].safeParse(body === undefined ? {} : body);
  if (result.success) return result.data as z.output<(typeof bodies)[Kind]>;
  throw invalidInput(result.error, '', 'body', HINTS[kind]);
}

/** Empty: the successor that the leader has chosen. */
export const successorOf = (body: unknown): string => parsed('transfer', body).to;

export const tokenOf = (body: unknown): object => parsed('token', body);

export const targetOf = (body: unknown): number | undefined => parsed('rollback', body).to;

export function routingOf(body: unknown): Pick<RouteFunctionRequest, 'traffic' | 'tags'> {
  const { traffic, tags } = parsed('traffic', body);
  return {
    traffic,
    tags: Object.fromEntries(Object.entries(tags).map(([tag, revision]) => [tag, revision ?? 0])),
  };
}

/** Adds the name in the path to the function document. */
export function namedDocument(body: unknown, name: string): unknown {
  if (body === null || typeof body !== 'object' || Array.isArray(body))
    throw invalidField(
      'body',
      'a function document is missing',
      'send JSON with the keys of docs/reference/function-keys.md',
    );
  const given = (body as { name?: unknown }).name;
  if (given !== undefined && given !== name)
    throw invalidField(
      'name',
      `${JSON.stringify(given)} is not the name in the path`,
      'omit it in the body, or use the same name',
    );
  return { ...body, name };
}

export function wholeNumber(query: URLSearchParams, name: string): number | undefined {
  const text = query.get(name);
  if (text === null) return undefined;
  if (/^\d{1,15}$/.test(text)) return Number(text);
  throw invalidField(
    name,
    `${JSON.stringify(text.slice(0, 40))} is not a whole number`,
    'give 0 or a positive whole number',
  );
}

export function truth(query: URLSearchParams, name: string, fallback: boolean): boolean {
  const text = query.get(name);
  if (text === null) return fallback;
  if (text === 'true' || text === 'false') return text === 'true';
  throw invalidField(
    name,
    `${JSON.stringify(text.slice(0, 40))} is neither true nor false`,
    'give true or false',
  );
}

export function cursorsOf(query: URLSearchParams): LogCursor[] {
  return query.getAll('cursor').map((text) => {
    const [worker = '', after = ''] = text.split(':');
    if (/^\d{1,16}$/.test(after) && Number.isSafeInteger(Number(after)))
      return { worker, after: Number(after) };
    throw invalidField('cursor', 'not a cursor', 'send the cursors of the last answer as WORKER:AFTER');
  });
}
