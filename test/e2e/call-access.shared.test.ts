/**
 * Who can read, cancel and repeat an asynchronous call: each access mode, with each kind of credential and
 * each role of a token.
 */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ApiClient } from '../../src/api/client/client.ts';
import { Issuer } from '../fixtures/issuer.ts';
import { http, until, type Answer } from './harness.ts';
import { sharedCluster } from './shared.ts';

const MODES = ['public', 'internal', 'key', 'jwt'] as const;
type Mode = (typeof MODES)[number];
type Fields = Record<string, string>;

const SOURCE = `export default (request, env, ctx) => {
  console.log('running ' + ctx.callId);
  return Response.json({ url: request.url, headers: [...request.headers] }, { status: request.url.endsWith('/fail') ? 400 : 200 });
};`;
const cluster = sharedCluster();
const nameOf = (mode: Mode): string => `whose-${mode}`;
const bearer = (secret: string): Fields => ({ authorization: `Bearer ${secret}` });
const idOf = ({ body }: Answer): string => (JSON.parse(body) as { id: string }).id;
const credentials: Record<string, Fields> = { nothing: {} };
const tokens: Fields = {};
let issuer: Issuer;
let client: ApiClient;
let key = '';

const plane = (method: string, path: string, headers: Fields = {}): Promise<Answer> =>
  http(`${cluster.view.dataPlanes[0]?.url}${path}`, { method, headers, timeoutMs: 60_000 });
const api = (token: string, method: string, path: string): Promise<Answer> =>
  http(`${cluster.view.replicas[0]?.http}/v1/${path}`, { method, headers: bearer(tokens[token] ?? '') });

/** The credential with which the first caller submits. */
const OWNERS: Record<Mode, string> = {
  public: 'a cookie',
  internal: 'a voucher',
  key: 'a key',
  jwt: 'a JWT',
};

async function submit(mode: Mode, more: Fields = {}, path = ''): Promise<string> {
  const answer = await plane('POST', `/async-function/${nameOf(mode)}${path}`, {
    ...credentials[OWNERS[mode]],
    ...more,
  });
  expect(answer.status, answer.body).toBe(202);
  return idOf(answer);
}

async function ended(mode: Mode, more: Fields = {}, path = ''): Promise<string> {
  const id = await submit(mode, more, path);
  await plane('GET', `/.baton/calls/${id}?wait=50s`, credentials[OWNERS[mode]]);
  return id;
}

beforeAll(async () => {
  issuer = await Issuer.start();
  client = new ApiClient({
    servers: cluster.view.replicas.map(({ grpc }) => grpc),
    token: cluster.token,
    timeoutMs: 30_000,
  });
  const { digest: artifact, entry } = await cluster.upload(SOURCE);
  for (const access of MODES) {
    const jwt = access === 'jwt' && {
      jwt: { issuer: issuer.url, audience: 'shop', claims: { team: ['a'] } },
    };
    await client.putFunction(
      { name: nameOf(access), artifact, entry, access, ...jwt },
      { ifGeneration: undefined, trial: false },
    );
  }
  for (const [name, role, prefix] of [
    ['view', 'view', ''],
    ['deploy', 'deploy', 'whose-'],
    ['operate', 'operate', ''],
    ['foreign', 'operate', 'other-'],
  ] as const)
    tokens[name] = (await client.createToken({ name: `whose-${name}`, role, prefix })).token;
  const keyOf = async (name: string): Promise<string> =>
    (await cluster.run('key', 'create', nameOf('key'), name)).stdout.trim();
  const voucherOf = async (token: string): Promise<Fields> => ({
    'x-baton-voucher': (JSON.parse((await api(token, 'POST', 'vouchers')).body) as { voucher: string })
      .voucher,
  });
  const jwtOf = async (claims: object): Promise<Fields> =>
    bearer(await issuer.token({ team: 'a', ...claims }));
  const [first, second] = await Promise.all([keyOf('ann'), keyOf('bob')]);
  key = first;
  Object.assign(credentials, {
    'a cookie': { cookie: 'session=ann' },
    'another cookie': { cookie: 'session=bob' },
    'a key': bearer(key),
    'the key as a password': { authorization: `Basic ${btoa(`ann:${key}`)}` },
    'the key for another user': { 'x-api-key': key, ...bearer('bob') },
    'another key': bearer(second),
    'a JWT': await jwtOf({}),
    'a renewed JWT': await jwtOf({ jti: '2' }),
    'another JWT': await jwtOf({ sub: 'bob' }),
    'a JWT without a subject': await jwtOf({ sub: undefined }),
    'a JWT outside the rule': await jwtOf({ team: 'b' }),
    'a voucher': await voucherOf('deploy'),
    'another voucher': await voucherOf('operate'),
    'a foreign voucher': await voucherOf('foreign'),
    'a view token': bearer(tokens['view'] ?? ''),
    'an operate token': bearer(tokens['operate'] ?? ''),
  });
  await until('the queue', async () => (await plane('POST', '/async-function/whose-public')).status === 202);
});
afterAll(async () => {
  for (const mode of MODES) await client.deleteFunction(nameOf(mode));
  client.close();
  issuer.close();
});

/** All other credentials are refused. On a public function they get a call of their own. */
const ADMITTED: Record<Mode, { readonly sameCall: string[]; readonly ownCall: string[] }> = {
  public: { sameCall: ['a cookie'], ownCall: [] },
  internal: { sameCall: ['a voucher'], ownCall: ['another voucher'] },
  key: { sameCall: ['a key', 'the key as a password'], ownCall: ['the key for another user', 'another key'] },
  jwt: { sameCall: ['a JWT', 'a renewed JWT'], ownCall: ['another JWT', 'a JWT without a subject'] },
};

describe.each(MODES)('access: %s', (mode) => {
  const later = { 'x-baton-delay': '1h' };

  it('only its submitter repeats a call, and its id opens it to admitted callers', async () => {
    const once = { 'idempotency-key': 'march' };
    const done = await ended(mode, once);
    const { sameCall, ownCall } = ADMITTED[mode];
    for (const [who, headers] of Object.entries(credentials)) {
      const repeated = await plane('POST', `/async-function/${nameOf(mode)}`, { ...headers, ...once });
      const seen = {
        repeat:
          repeated.status === 202 ? (idOf(repeated) === done ? 'same call' : 'own call') : repeated.status,
        read: (await plane('GET', `/.baton/calls/${done}/result`, headers)).status,
        cancel: (await plane('DELETE', `/.baton/calls/${await submit(mode, later)}`, headers)).status,
      };
      const refusal = mode === 'internal' ? 404 : 401;
      expect(seen, who).toEqual(
        mode === 'public' || [...sameCall, ...ownCall].includes(who)
          ? { repeat: sameCall.includes(who) ? 'same call' : 'own call', read: 200, cancel: 200 }
          : { repeat: refusal, read: refusal, cancel: refusal },
      );
    }
  });

  it.each([
    ['view', { show: 200, hasResult: false, cancel: 403, retry: 403 }],
    ['deploy', { show: 200, hasResult: true, cancel: 200, retry: 200 }],
    ['operate', { show: 200, hasResult: true, cancel: 200, retry: 200 }],
    ['foreign', { show: 404, hasResult: false, cancel: 404, retry: 404 }],
  ])('the API, with the token %s', async (token, expected) => {
    const failed = await ended(mode, {}, '/fail');
    const shown = await api(token, 'GET', `calls/${failed}`);
    expect({
      show: shown.status,
      hasResult: shown.body.includes('"result":'),
      cancel: (await api(token, 'DELETE', `calls/${await submit(mode, later)}`)).status,
      retry: (await api(token, 'POST', `calls/${failed}/retry`)).status,
    }).toEqual(expected);
  });

  it('a view token learns only an alias, which works in the API and not at a data plane', async () => {
    const id = await ended(mode, {}, '/fail');
    const name = nameOf(mode);
    const text = async (token: string, path: string): Promise<string> => (await api(token, 'GET', path)).body;
    const lists = [
      `calls?function=${name}&failed=true`,
      `logs?function=${name}`,
      `requests?function=${name}&limit=1000`,
    ];
    await until('its output', async () =>
      (await text('deploy', `logs?callId=${id}`)).includes(`running ${id}`),
    );
    for (const path of [...lists, 'events', `functions/${name}`])
      expect(await text('view', path), path).not.toMatch(new RegExp(`${id.split('-')[0]}-[0-9a-f]{32}`));
    expect(JSON.parse(await text('view', `logs?function=${name}&contains=${id.slice(0, -8)}`))).toMatchObject(
      { rows: [] },
    );
    const listed = async (token: string): Promise<string[]> =>
      (JSON.parse(await text(token, lists[0] ?? '')) as { rows: { id: string }[] }).rows.map((row) => row.id);
    const [alias = ''] = await listed('view');
    expect(JSON.parse(await text('view', `calls/${alias}`))).toMatchObject({ id: alias, state: 'failed' });
    expect(await listed('deploy')).toContain(idOf(await api('deploy', 'GET', `calls/${alias}`)));
    await until('the output by its alias', async () =>
      (await text('view', `logs?callId=${alias}`)).includes(`running ${alias}`),
    );
    for (const method of ['GET', 'DELETE'])
      expect((await plane(method, `/.baton/calls/${alias}`, credentials[OWNERS[mode]])).status).toBe(404);
  });
});

it('takes a key from wherever a sender of webhooks can put it, and keeps it from the function', async () => {
  for (const [query, headers] of [
    [`&code=${key}`, {}],
    ['', { authorization: `Basic ${btoa(`${key}:`)}` }],
    ['', { authorization: `Token ${key}` }],
    ['', { 'x-gitlab-token': key }],
  ] as [string, Fields][]) {
    const { status, body } = await plane('POST', `/function/whose-key?a=1${query}`, headers);
    expect(status).toBe(200);
    expect(body).toContain('/?a=1"');
    expect(body).not.toMatch(/baton_key|authorization/);
  }
  expect((await plane('POST', '/function/whose-key')).headers['www-authenticate']).toContain('Basic');
});

it('refuses an issuer that everyone shares, unless a rule names an owner', async () => {
  const { digest: artifact, entry } = await cluster.upload(SOURCE);
  const jwt = { issuer: 'https://token.actions.githubusercontent.com', audience: 'shop' };
  await expect(
    client.putFunction(
      { name: 'whose-ci', artifact, entry, access: 'jwt', jwt },
      { ifGeneration: undefined, trial: false },
    ),
  ).rejects.toThrow('every repository on GitHub');
});
