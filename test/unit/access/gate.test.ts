/** The responses of a data plane for functions with access settings. */
import { expect, it } from 'vitest';
import type { FunctionSettings } from '../../../src/core/model/functions/settings.ts';
import type { HeaderList } from '../../../src/ports/http-front.ts';
import { routed } from '../dispatch/fixtures.ts';
import { planeWith, type Ask } from './ask.ts';

const ORIGIN = 'https://shop.example.com';
const cors = {
  origins: [ORIGIN],
  methods: [],
  headers: [],
  exposeHeaders: [],
  credentials: true,
  maxAgeSeconds: 600,
};
const rateLimit = { requests: 1, windowMs: 60_000, per: 'function' } as const;
const preflight = (origin: string): HeaderList => [
  ['origin', origin],
  ['access-control-request-method', 'PUT'],
  ['access-control-request-headers', 'authorization'],
];

it.each<Parameters<Ask>>([
  ['/function/NAME'],
  ['/function/NAME--1'],
  ['/function/NAME--no-such-tag'],
  ['/async-function/NAME', 'POST'],
  ['/function/NAME', 'OPTIONS', preflight(ORIGIN)],
  ['/', 'GET', [['origin', ORIGIN]], 'NAME.baton.localhost'],
  ['/healthz', 'GET', [], 'NAME'],
])(
  'an outsider cannot tell an internal function from an unknown one: %s %s',
  async (target, method, headers, host = '') => {
    const ask = await planeWith({ access: 'internal', cors, rateLimit });
    const as = async (name: string): Promise<string> =>
      JSON.stringify(
        await ask(target.replace('NAME', name), method, headers, host.replace('NAME', name)),
      ).replaceAll(name, 'NAME');
    const unknown = await as('wasp');
    expect(unknown).toContain('status');
    expect([await as('ant'), await as('ant')]).toEqual([unknown, unknown]);
  },
);

it.each<Parameters<Ask>>([
  ['/function/NAME'],
  ['/async-function/NAME', 'POST'],
  ['/function/NAME', 'OPTIONS', preflight(ORIGIN)],
  ['/', 'GET', [], 'NAME.baton.localhost'],
  ['/', 'GET', [], 'NAME'],
  ['/', 'GET', [], 'NAME.baton.localhost.'],
  ['/function/NAME', 'GET', [], '', 'websocket'],
  ['/function/NAME', 'POST', [['prefer', 'respond-async']]],
  ['/shop.Orders/List', 'POST', [['content-type', 'application/grpc']], 'NAME.baton.localhost'],
])(
  'outsiders reach only revisions with traffic or a tag, unless oldRevisions is public: %s %s',
  async (target, method, headers, host = '', upgrade) => {
    const fn = routed({ name: 'ant', revisions: [7, 8, 9], routes: [[9, 100]], tags: { kept: 8 } });
    const hiddenWith = async (settings: FunctionSettings): Promise<string[]> => {
      const ask = await planeWith(settings, fn);
      const hidden: string[] = [];
      for (const name of ['ant', 'ant--1', 'ant--2', 'ant--kept', 'ant--3']) {
        const { status } = await ask(
          target.replace('NAME', name),
          method,
          headers,
          host.replace('NAME', name),
          upgrade,
        );
        if (status === '404') hidden.push(name);
      }
      return hidden;
    };
    expect(await hiddenWith({})).toEqual(['ant--1']);
    expect(await hiddenWith({ oldRevisions: 'public' })).toEqual([]);
    expect(await hiddenWith({ oldRevisions: 'internal' })).toEqual(['ant--1']);
    expect(await hiddenWith({ oldRevisions: 'internal', access: 'key', cors })).toEqual(['ant--1']);
  },
);

it('answers a preflight without a credential, for an allowed origin only', async () => {
  const ask = await planeWith({ access: 'key', cors });
  expect(await ask('/function/ant', 'OPTIONS', preflight(ORIGIN))).toMatchObject({
    status: '204',
    'access-control-allow-origin': ORIGIN,
    'access-control-allow-methods': 'PUT',
    'access-control-allow-headers': 'authorization',
    'access-control-allow-credentials': 'true',
  });
  const refused = await ask('/function/ant', 'OPTIONS', preflight('https://evil.test'));
  expect([refused['status'], refused['access-control-allow-origin']]).toEqual(['403', undefined]);
});

it('adds the CORS headers to its own errors, and Retry-After to a 429', async () => {
  const allowed = { 'access-control-allow-origin': ORIGIN, vary: 'Origin' };
  const ask = await planeWith({ cors, rateLimit });
  const get = (name: string): ReturnType<Ask> => ask(`/function/${name}`, 'GET', [['origin', ORIGIN]]);
  expect(await get('ant')).toEqual({});
  expect(await get('ant')).toMatchObject({ status: '429', 'retry-after': '60', ...allowed });
  expect(await get('ant--9')).toMatchObject({ status: '404', ...allowed });
});

it('does not count callers without a credential towards the rate limit', async () => {
  const ask = await planeWith({ access: 'key', rateLimit });
  for (let i = 0; i < 2; i++)
    expect(await ask('/function/ant')).toMatchObject({
      status: '401',
      'www-authenticate': 'Basic realm="baton", Bearer',
    });
});

it.each([
  ['https://evil.test', '403'],
  ['null', '403'],
  ['http://ant.test:81', '403'],
  [ORIGIN, undefined],
  ['https://ant.test', undefined],
  [undefined, undefined],
])('checks the origin of a WebSocket: %s', async (origin, status) => {
  const ask = await planeWith({ cors });
  const headers = Object.entries({ host: 'ant.test', ...(origin && { origin }) });
  expect((await ask('/function/ant', 'GET', headers, '', 'websocket'))['status']).toBe(status);
});

it('lets a page read the Location of a call', async () => {
  const ask = await planeWith({ cors });
  const response = await ask('/async-function/ant', 'POST', [['origin', ORIGIN]]);
  expect(response['access-control-expose-headers']).toContain('retry-after, location');
});
