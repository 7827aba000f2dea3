/** Generates requests, and the responses that an application gives to them. */
import * as fc from 'fast-check';

export type Header = readonly [name: string, value: string];

/**
 * What the application does after it has written the head or a piece. `received`: it waits until the client
 * has that.
 */
export type Pause = 'none' | 'short' | 'received';

export interface Scenario {
  readonly method: 'GET' | 'HEAD' | 'POST';
  readonly purpose: keyof typeof PURPOSES;
  readonly acceptsGzip: boolean;
  readonly takesTrailers: boolean;
  readonly isTls: boolean;
  /** The function has a concurrency limit, so the response passes two data planes. */
  readonly isOwned: boolean;
  readonly status: number;
  readonly headers: readonly Header[];
  /** The application compresses the body itself, if the client accepts that. */
  readonly isEncoded: boolean;
  readonly framing: 'length' | 'chunks' | 'connection';
  readonly afterHead: Pause;
  readonly pieces: readonly { readonly bytes: number; readonly pause: Pause }[];
  readonly trailer: Header | undefined;
  readonly ending: 'complete' | 'closed' | 'reset';
  /** A second GET of the same address: by a new visitor, or with the ETag of the first response. */
  readonly sequel: 'visitor' | 'revalidation' | undefined;
  /** The headers that a 304 repeats besides the ETag. Many applications omit some that RFC 9110 requires. */
  readonly repeated: readonly string[];
}

const BROWSER = { 'user-agent': 'Mozilla/5.0', 'sec-fetch-site': 'same-origin' };

/** The headers of each kind of request. */
export const PURPOSES: Readonly<Record<'page' | 'script' | 'data' | 'api', Record<string, string>>> = {
  page: { accept: 'text/html', 'sec-fetch-mode': 'navigate', 'sec-fetch-dest': 'document', ...BROWSER },
  script: { 'sec-fetch-mode': 'no-cors', 'sec-fetch-dest': 'script', ...BROWSER },
  data: { 'sec-fetch-mode': 'cors', 'sec-fetch-dest': 'empty', cookie: 'session=1', ...BROWSER },
  api: {},
};

/** Each header is present in this many of ten responses, with one of these values. */
const HEADERS: readonly (readonly [name: string, ofTen: number, values: readonly string[]])[] = [
  [
    'content-type',
    9,
    [
      'text/html; charset=utf-8',
      'text/html',
      'text/plain',
      'text/javascript',
      'text/csv',
      'application/json',
      'application/x-ndjson',
      'image/svg+xml',
      'text/event-stream',
      'image/png',
    ],
  ],
  [
    'cache-control',
    6,
    [
      'public, max-age=31536000, immutable',
      'public, s-maxage=60',
      's-maxage=600, stale-while-revalidate=60',
      'max-age=60',
      'public',
      'public, max-age=0, must-revalidate',
      'no-cache',
      'no-store',
      'private, max-age=60',
      'no-transform',
    ],
  ],
  ['expires', 1, ['Thu, 01 Jan 2099 00:00:00 GMT', '0']],
  ['cdn-cache-control', 1, ['max-age=600', 'no-store']],
  ['x-accel-expires', 1, ['600']],
  ['etag', 6, ['"v1"', 'W/"v1"']],
  ['last-modified', 2, ['Tue, 02 Jan 2024 03:04:05 GMT', 'Tue, 01 Jan 1980 00:00:01 GMT']],
  ['vary', 4, ['Cookie', 'X-Data', 'Accept, Origin', 'accept-encoding', '*']],
  ['vary', 1, ['Accept-Language']],
  ['set-cookie', 1, ['session=2; Path=/; HttpOnly']],
  ['set-cookie', 1, ['theme=dark; Expires=Thu, 01 Jan 2099 00:00:00 GMT']],
  ['accept-ranges', 2, ['bytes']],
  ['content-disposition', 1, ['attachment; filename="export.csv"', 'inline']],
  ['content-digest', 1, ['sha-256=:AAAA:']],
  ['location', 1, ['/next?a=1', 'https://other.example/']],
  ['x-own', 2, ['', 'a, "b"']],
  ['x-baton-own', 1, ['1']],
];

const STATUSES = [201, 202, 204, 205, 206, 301, 302, 400, 401, 404, 429, 500, 503];

/** @param choices each value with its weight */
function weighted<const T>(...choices: readonly (readonly [weight: number, value: T])[]): fc.Arbitrary<T> {
  return fc.oneof(...choices.map(([weight, value]) => ({ weight, arbitrary: fc.constant(value) })));
}

const chance = (ofTen: number): fc.Arbitrary<boolean> => weighted([10 - ofTen, false], [ofTen, true]);

const headers = fc
  .tuple(
    ...HEADERS.map(([name, ofTen, values]) =>
      fc.tuple(chance(ofTen), fc.constant(name), fc.constantFrom(...values)),
    ),
  )
  .map((rows) => rows.filter(([isPresent]) => isPresent).map(([, name, value]): Header => [name, value]));

const pause = weighted<Pause>([2, 'none'], [1, 'short'], [3, 'received']);

/** From a token of a language model to a bundle of scripts, and the sizes of common buffers. */
const bytes = fc.oneof(
  fc.integer({ min: 1, max: 100 }),
  fc.integer({ min: 100, max: 4_000 }),
  fc.integer({ min: 4_000, max: 150_000 }),
  fc.constantFrom(1_023, 1_024, 16_384, 32_768, 65_535, 65_536),
);

const independent = fc.record<Scenario>(
  {
    method: weighted([8, 'GET'], [1, 'HEAD'], [1, 'POST']),
    purpose: weighted([3, 'page'], [1, 'script'], [1, 'data'], [1, 'api']),
    acceptsGzip: chance(8),
    takesTrailers: chance(5),
    isTls: chance(5),
    isOwned: chance(2),
    status: fc.oneof(
      { weight: 3, arbitrary: fc.constant(200) },
      { weight: 1, arbitrary: fc.constantFrom(...STATUSES) },
    ),
    headers,
    isEncoded: chance(1),
    framing: weighted([3, 'length'], [3, 'chunks'], [1, 'connection']),
    afterHead: pause,
    pieces: fc.array(fc.record({ bytes, pause }, { noNullPrototype: true }), { maxLength: 5 }),
    trailer: weighted<Header | undefined>(
      [6, undefined],
      [1, ['x-rows', '7']],
      [1, ['content-digest', 'sha-256=:AAAA:']],
    ),
    ending: weighted([4, 'complete'], [1, 'closed'], [1, 'reset']),
    sequel: fc.constantFrom(undefined, 'visitor', 'revalidation'),
    repeated: fc.subarray(['cache-control', 'content-type', 'expires', 'vary']),
  },
  { noNullPrototype: true },
);

export const valueOf = (list: readonly Header[], wanted: string): string | undefined =>
  list.find(([name]) => name === wanted)?.[1];

/** Removes the combinations that HTTP does not have. */
function consistent(drawn: Scenario): Scenario {
  const { method, status, framing, sequel } = drawn;
  const isEmpty = status === 204 || status === 205;
  const hasBody = method !== 'HEAD' && !isEmpty;
  const ending = hasBody ? drawn.ending : 'complete';
  const canRevalidate =
    status === 200 && ending === 'complete' && valueOf(drawn.headers, 'etag') !== undefined;
  return {
    ...drawn,
    ending,
    pieces: isEmpty ? [] : drawn.pieces,
    isEncoded: drawn.isEncoded && drawn.acceptsGzip && !isEmpty,
    framing: isEmpty ? 'length' : framing,
    trailer: hasBody && framing === 'chunks' ? drawn.trailer : undefined,
    sequel: method !== 'GET' ? undefined : sequel === 'revalidation' && !canRevalidate ? 'visitor' : sequel,
  };
}

export function drawScenarios(seed: number, count: number): Promise<Scenario[]> {
  return fc.sample<Scenario>(independent.map(consistent), { seed, numRuns: count, plugins: [fc.unbiased()] });
}
