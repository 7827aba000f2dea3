/**
 * The only ways in which a response through baton may differ from the application's own.
 * docs/reference/requests.md shows this table.
 */
import { MIN_BODY_BYTES } from '../../../src/data-plane/compression/rules.ts';
import type { Observation } from './observation.ts';
import type { Scenario } from './scenarios.ts';
import type { Deployment } from './stage.ts';

export interface Pair extends Deployment {
  readonly scenario: Scenario;
  readonly direct: Observation;
  readonly baton: Observation;
  /** The decoded bytes that the application has sent. */
  readonly sent: Buffer;
  /** baton has compressed the response, or a proxy hides whether it has. */
  readonly mayBeCompressed: boolean;
  /** Of the scenario's first response through baton. */
  readonly firstEtag: string | undefined;
  readonly hasCache: boolean;
}

export interface PermittedDifference {
  readonly difference: string;
  readonly reason: string;
  /**
   * Removes the difference from `baton`, if it is the permitted one. Undefined: no scenario compares this.
   */
  readonly undo?: (pair: Pair) => void;
}

const OF_CONNECTION = ['connection', 'keep-alive', 'transfer-encoding', 'trailer', 'upgrade', 'date'];
const CACHING = ['cache-control', 'expires', 'cdn-cache-control', 'x-accel-expires'];

const textOf = ({ headers }: Observation, name: string): string | undefined => headers.get(name)?.join(', ');

function restore({ direct, baton }: Pair, ...names: string[]): void {
  for (const name of names) {
    const values = direct.headers.get(name);
    if (values === undefined) baton.headers.delete(name);
    else baton.headers.set(name, values);
  }
}

/** nginx fetches the whole response, and decides on a 304 itself. */
function undoMissed304({ direct, baton, sent, hasCache }: Pair): void {
  if (hasCache && direct.status === 304 && baton.status === 200 && baton.body.equals(sent))
    Object.assign(baton, { status: direct.status, body: direct.body });
}

/** nginx turns only a response that it may store into a 304. */
function undoAddedRule(pair: Pair): void {
  restore(pair, 'cache-control');
  undoMissed304(pair);
}

const declares = ({ scenario }: Pair, names: readonly string[]): boolean =>
  scenario.headers.some(([name]) => names.includes(name));

const isSplitPage = ({ isSplit, scenario }: Pair): boolean => isSplit && scenario.purpose === 'page';

export const PERMITTED: readonly PermittedDifference[] = [
  {
    difference:
      'Hop-by-hop headers, chunks and the reason phrase are baton’s. It may add `Date` and `Content-Length`',
    reason: 'The caller has its own connection',
    undo(pair) {
      restore(pair, ...OF_CONNECTION);
      if (!pair.direct.headers.has('content-length') || pair.direct.status === 205)
        restore(pair, 'content-length');
    },
  },
  {
    difference: '`X-Call-Id` is set, and the function’s `X-Baton-*` headers are removed',
    reason: 'Callers rely on these being baton’s',
    undo: (pair) => restore(pair, 'x-call-id', 'x-baton-own'),
  },
  {
    difference: 'Trailers reach only a caller that sends `TE: trailers`',
    reason: 'Other callers may discard them (RFC 9110)',
    undo({ scenario, direct, baton }) {
      if (!scenario.takesTrailers) baton.trailers = direct.trailers;
    },
  },
  {
    difference: 'A response that breaks off may lack the last bytes before the break',
    reason: 'The failure is reported at once, also to a slow caller',
    undo({ scenario, direct, baton, sent }) {
      const isBroken = scenario.ending !== 'complete';
      if (isBroken && sent.subarray(0, baton.body.length).equals(baton.body)) baton.body = direct.body;
    },
  },
  {
    difference: 'A response that breaks off may be an error for a caller that could not have noticed it',
    reason: 'baton sees the break, also if the caller uses HTTP/1.0',
    undo({ scenario, direct, baton }) {
      if (scenario.ending !== 'complete' && direct.isComplete) baton.isComplete = true;
    },
  },
  {
    difference:
      'A file with an artificial `Last-Modified` and no caching rule gets `Cache-Control: no-cache`',
    reason: 'Packaged files look decades old, so browsers would keep them for years',
    undo(pair) {
      const isArtificial = pair.scenario.headers.some(
        ([name, value]) => name === 'last-modified' && value.includes('1980'),
      );
      const isAdded = textOf(pair.baton, 'cache-control') === 'no-cache';
      if (isArtificial && isAdded && !declares(pair, ['cache-control', 'expires'])) undoAddedRule(pair);
    },
  },
  {
    difference:
      'A [compressed](#compression) response has `Content-Encoding: gzip`, no `Accept-Ranges`, and another `Content-Length` or none',
    reason: 'Its bytes differ, and are sent before all are known. `HEAD` describes the plain response',
    undo(pair) {
      if (pair.mayBeCompressed) restore(pair, 'content-encoding', 'accept-ranges', 'content-length');
    },
  },
  {
    difference:
      'Its strong `ETag` gets the suffix `-baton-gzip`, which is removed from `If-Match`, `If-None-Match` and `If`',
    reason: 'A plain range must not continue compressed bytes',
    undo(pair) {
      const etag = textOf(pair.baton, 'etag');
      // A short body is compressed only if it arrives after its head, so two responses can have different
      // forms.
      if (pair.compresses && etag !== pair.firstEtag && pair.sent.length < MIN_BODY_BYTES)
        undoMissed304(pair);
      const own = etag?.replace(/^(".*)-baton-gzip"$/, '$1"');
      if (pair.mayBeCompressed && own === textOf(pair.direct, 'etag')) restore(pair, 'etag');
    },
  },
  {
    difference: 'With `compress`, the `Vary` of text also lists `Accept-Encoding`',
    reason: 'Caches must keep both forms apart',
    undo(pair) {
      const extended = [...(pair.direct.headers.get('vary') ?? []), 'Accept-Encoding'].join(', ');
      if (pair.compresses && textOf(pair.baton, 'vary') === extended) restore(pair, 'vary');
    },
  },
  {
    difference:
      'While traffic is split, a navigation gets the cookie `baton-revision-NAME`, unless that could affect a shared cache. Afterwards it is deleted if it names another revision',
    reason: 'A page needs the files and actions of [its own build](../functions/deploy.md)',
    undo(pair) {
      const own = pair.baton.headers
        .get('set-cookie')
        ?.filter((cookie) => !cookie.startsWith('baton-revision-'));
      // After a 304, the new cookie has replaced the stored ones, which the browser already has.
      const isOnlyNew =
        pair.baton.status === 304 || own?.join(', ') === (textOf(pair.direct, 'set-cookie') ?? '');
      if (isSplitPage(pair) && isOnlyNew) restore(pair, 'set-cookie');
    },
  },
  {
    difference: 'That navigation, if its response has no caching headers, gets `Cache-Control: private`',
    reason: 'A cache would give one visitor’s cookie to all',
    undo(pair) {
      const isAdded = textOf(pair.baton, 'cache-control') === 'private';
      if (isSplitPage(pair) && isAdded && !declares(pair, CACHING)) undoAddedRule(pair);
    },
  },
  {
    difference:
      'While traffic is split, a browser’s missing script, style sheet or hashed file comes from another revision',
    reason: 'The page may be of that build',
  },
  {
    difference:
      'Session affinity, `cors`, HSTS, previews and [restored prefixes](#restored-prefixes) set their headers',
    reason: 'You have turned them on',
  },
];
