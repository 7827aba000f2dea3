/** How a client without a token finds the issuer of a function with `access: jwt` (RFC 9728). */
import { expect, it } from 'vitest';
import type { FunctionSettings } from '../../../src/core/model/functions/settings.ts';
import { PROXY } from '../data-plane/plane-fixture.ts';
import { routed } from '../dispatch/fixtures.ts';
import { planeWith, type Ask } from './ask.ts';

const WELL_KNOWN = '/.well-known/oauth-protected-resource';
const issuer = 'https://login.test/';
const JWT = { access: 'jwt', jwt: { issuer, audience: 'tools' } } as const;

/** @param others the settings of further functions */
async function planeOf(settings: FunctionSettings, ...others: FunctionSettings[]): Promise<typeof get> {
  const neighbours = others.map((own, at) => ({
    ...routed({ uid: 30 + at, name: `f${at}` }),
    settings: own,
  }));
  const ask = await planeWith(settings, undefined, neighbours);
  function get(url: string, method = 'GET', headers: Record<string, string> = {}): ReturnType<Ask> {
    const [, host = '', target = ''] = /^http:\/\/([^/]+)(.*)$/.exec(url) ?? [];
    return ask(target || '/', method, Object.entries({ host, ...headers }), host.replace(/:\d+$/, ''));
  }
  return get;
}

const urlIn = (response: Record<string, string>): string =>
  /resource_metadata="(.*)"/.exec(response['www-authenticate'] ?? '')?.[1] ?? '';
const documentIn = ({ body }: Record<string, string>): unknown => JSON.parse(body ?? 'null');

it.each([
  ['http://ant.baton.localhost:8080', ''],
  ['http://ant.baton.localhost', '/mcp'],
  ['http://ant--1.baton.localhost', '/mcp/'],
  ['http://127.0.0.1:8080', '/function/ant'],
  ['http://plane.example.com', '/function/ant/v1/mcp'],
  ['http://whole.test', '/mcp'],
  ['http://part.test', '/kept/'],
  ['http://part.test', '/stripped/mcp'],
])('names the issuer of %s%s in the challenge, and at the standard path', async (origin, path) => {
  const routes = [
    'whole.test',
    'part.test/kept',
    { route: 'part.test/stripped', stripPrefix: true } as const,
  ];
  const get = await planeOf({ ...JWT, routes });
  const refused = await get(`${origin}${path || '/'}?key=private`, 'POST');
  expect(refused['status']).toBe('401');
  for (const url of [urlIn(refused), origin + WELL_KNOWN + path])
    expect(documentIn(await get(url))).toEqual({
      resource: origin + path,
      authorization_servers: [issuer],
      bearer_methods_supported: ['header'],
    });
});

it.each([
  [PROXY, 'https://example.com/edge'],
  ['client', 'http://127.0.0.1'],
])('takes the scheme, host and prefix only from a trusted proxy: %s', async (from, base) => {
  const ask = await planeWith(JWT);
  const forwarded = {
    'x-forwarded-proto': 'https',
    'x-forwarded-host': 'example.com',
    'x-forwarded-prefix': '/edge',
  };
  const headers = Object.entries({ host: '127.0.0.1', ...forwarded });
  const get = (path: string): ReturnType<Ask> => ask(path, 'GET', headers, '127.0.0.1', undefined, from);
  expect(urlIn(await get('/function/ant/mcp'))).toBe(`${base}/function/ant/mcp${WELL_KNOWN}`);
  expect(documentIn(await get(`/function/ant/mcp${WELL_KNOWN}`))).toMatchObject({
    resource: `${base}/function/ant/mcp`,
  });
});

it('leads a client with an invalid token to the issuer too', async () => {
  const get = await planeOf(JWT);
  const headers = { authorization: 'Bearer old' };
  const refused = await get('http://ant/mcp', 'POST', headers);
  expect(refused['www-authenticate']).toBe(
    `Bearer error="invalid_token", resource_metadata="http://ant${WELL_KNOWN}/mcp"`,
  );
  expect(await get(urlIn(refused), 'GET', headers)).toMatchObject({ status: '200' });
});

it('lists the required scopes, and spells the origin as the audience does', async () => {
  const jwt = { issuer, audience: ['tools', 'http://ant/'], claims: { scope: ['tools:use', 'admin:*'] } };
  const get = await planeOf({ access: 'jwt', jwt });
  expect(documentIn(await get(`http://ant${WELL_KNOWN}`))).toMatchObject({
    resource: 'http://ant/',
    scopes_supported: ['tools:use'],
  });
});

// https://learn.microsoft.com/en-us/entra/identity-platform/scopes-oidc
it.each([
  [['id', 'api://id', 'http://ant/mcp'], 'http://ant/mcp/tools.use'],
  [['id', 'api://id/'], 'api://id/tools.use'],
  [['id'], 'id/tools.use'],
])('with Entra and the audience %j, names the scope as %s', async (audience, scope) => {
  const entra = 'https://login.microsoftonline.com/tenant/v2.0';
  const get = await planeOf({
    access: 'jwt',
    jwt: { issuer: entra, audience, claims: { scp: ['tools.use'] } },
  });
  expect(documentIn(await get(`http://ant${WELL_KNOWN}/mcp`))).toMatchObject({ scopes_supported: [scope] });
});

it('with Entra, leaves a scope as it is that has its application already', async () => {
  const issuer = 'https://login.microsoftonline.com/tenant/v2.0';
  const claims = { scp: ['tools.use', 'api://id/tools.use'] };
  const get = await planeOf({ access: 'jwt', jwt: { issuer, audience: 'api://id', claims } });
  expect(documentIn(await get(`http://ant${WELL_KNOWN}/mcp`))).toMatchObject({
    scopes_supported: ['api://id/tools.use'],
  });
});

it('opens no path of the function', async () => {
  const get = await planeOf(JWT);
  expect((await get(`http://ant${WELL_KNOWN}`, 'POST'))['status']).toBe('401');
  for (const path of [`${WELL_KNOWN}s`, '/.well-known/other', `/?${WELL_KNOWN}`])
    expect((await get(`http://ant${path}`))['status']).toBe('401');
  expect(documentIn(await get(`http://ant${WELL_KNOWN}/../../admin`))).toHaveProperty('resource');
});

it('takes no path from the function that has the rest of the host', async () => {
  const get = await planeOf({ ...JWT, routes: ['shop.test/mcp'] }, { routes: ['shop.test'] });
  expect(await get(`http://shop.test${WELL_KNOWN}/mcp`)).toEqual({});
  const url = urlIn(await get('http://shop.test/mcp'));
  expect(documentIn(await get(url))).toMatchObject({ resource: 'http://shop.test/mcp' });
});

it('names the issuer of the path, if the rest of the host has another', async () => {
  const other = { access: 'jwt', jwt: { issuer: 'https://other.test', audience: 'shop' } } as const;
  const get = await planeOf({ ...JWT, routes: ['shop.test/mcp'] }, { ...other, routes: ['shop.test'] });
  expect(documentIn(await get(`http://shop.test${WELL_KNOWN}/mcp`))).toMatchObject({
    authorization_servers: [issuer],
  });
});

it('leaves the metadata to a function that has a route for it', async () => {
  const get = await planeOf({ ...JWT, routes: ['shop.test'] }, { routes: [`shop.test${WELL_KNOWN}`] });
  const url = urlIn(await get('http://shop.test/mcp'));
  expect([url, await get(url)]).toEqual([`http://shop.test${WELL_KNOWN}/mcp`, {}]);
});

it.each(['public', 'key', 'internal'] as const)('has none for the access %s', async (access) => {
  const get = await planeOf({ access });
  const about = (name: string): ReturnType<Ask> => get(`http://127.0.0.1${WELL_KNOWN}/function/${name}`);
  expect(await about('ant')).toEqual({ ...(await about('wasp')), status: '404' });
});

it('has none for a hidden revision', async () => {
  const fn = routed({ name: 'ant', revisions: [7, 8], routes: [[8, 100]] });
  const ask = await planeWith({ ...JWT, oldRevisions: 'internal' }, fn);
  expect((await ask(`${WELL_KNOWN}/function/ant--1`))['status']).toBe('404');
  expect((await ask(`${WELL_KNOWN}/function/ant--2`))['status']).toBe('200');
});

it('lets an allowed page read the challenge and the metadata', async () => {
  const cors = {
    origins: ['*'],
    methods: [],
    headers: [],
    exposeHeaders: [],
    credentials: false,
    maxAgeSeconds: 1,
  };
  const get = await planeOf({ ...JWT, cors });
  const refused = await get('http://ant/mcp');
  expect(refused['access-control-expose-headers']).toContain('www-authenticate');
  expect(await get(urlIn(refused))).toMatchObject({ status: '200', 'access-control-allow-origin': '*' });
});

it.each(['/a"b', `/${'a'.repeat(2_000)}`])('keeps an unsuitable path out of the challenge', async (path) => {
  const get = await planeOf(JWT);
  expect((await get(`http://ant${path}`))['www-authenticate']).toBe('Bearer');
});
