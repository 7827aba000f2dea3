/**
 * /openapi.json is valid, and its schemas reject wrong responses. test/e2e/api.test.ts checks every route of
 * a real cluster against them.
 */
import { Validator } from '@seriousme/openapi-schema-validator';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { operationsOf, ReplyChecker, type OpenApi } from './openapi.ts';
import { startReplica, type TestReplica } from './replica.ts';

let replica: TestReplica;
let document: OpenApi;

/**
 * On a busy machine, the validators can block this process for longer than the server keeps an idle
 * connection.
 */
const headers = { connection: 'close' };
const get = async (path: string): Promise<object> =>
  (await (await fetch(replica.http + path, { headers })).json()) as object;

beforeAll(async () => {
  replica = await startReplica();
  document = (await get('/openapi.json')) as OpenApi;
});
afterAll(() => replica.close());

describe('the document', () => {
  it('passes a public OpenAPI validator, which resolves all its references', async () => {
    const validator = new Validator();
    expect(await validator.validate({ ...document })).toEqual({ valid: true });
    expect(validator.version).toBe('3.1');
    expect(() => validator.resolveRefs()).not.toThrow();
  });

  it('would not pass with a broken operation or reference', async () => {
    for (const [right, wrong] of [
      ['"in":"path"', '"in":"nowhere"'],
      ['schemas/Worker"', 'schemas/Nothing"'],
    ] as const)
      expect(await new Validator().validate(JSON.stringify(document).replace(right, wrong))).toMatchObject({
        valid: false,
      });
  });

  it('has a different id for each operation', () => {
    const ids = [...operationsOf(document).values()].map(({ operationId }) => operationId);
    expect(ids).toEqual([...new Set(ids)]);
  });
});

describe('a response', () => {
  const ROUTE = 'GET /v1/functions/{name}';
  let checker: ReplyChecker;
  let reply: object;

  beforeAll(async () => {
    checker = new ReplyChecker(document);
    await fetch(`${replica.http}/v1/functions/f`, {
      method: 'PUT',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ artifact: 'a'.repeat(64), entry: 'index.mjs' }),
    });
    reply = await get('/v1/functions/f');
  });

  it('matches its schema', () => {
    expect(checker.problems(ROUTE, 200, reply)).toEqual([]);
  });

  it.each([
    ['a missing field', { uid: undefined }, "required property 'uid'"],
    ['a field of another type', { ready: '1' }, '/ready must be integer'],
    ['an unknown field', { colour: 'red' }, 'colour'],
    ['a wrong key of a map', { traffic: { latest: 100 } }, '/traffic'],
    ['a wrong row of a list', { revisions: [{}] }, '/revisions/0'],
    ['the protobuf spelling of a key', { spec: { resources: { memoryMib: 64 } } }, 'memoryMib'],
  ])('does not match with %s', (_name, change, problem) => {
    expect(checker.problems(ROUTE, 200, { ...reply, ...change }).join()).toContain(problem);
  });

  it('matches the schema of errors only with a known code', async () => {
    const error = await get('/v1/functions/nobody');
    expect(checker.problems(ROUTE, 404, error)).toEqual([]);
    expect(checker.problems(ROUTE, 405, await get('/v1/artifacts'))).toEqual([]);
    expect(checker.problems(ROUTE, 404, { ...error, reason: 'gone' }).join()).toContain('/reason');
  });
});
