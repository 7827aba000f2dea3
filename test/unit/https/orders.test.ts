/** Order scheduling: the decisions of src/core/https over the replicated table. */
import { describe, expect, it } from 'vitest';
import { charged } from '../../../src/core/https/budgets.ts';
import { afterCheck, type HostCheck } from '../../../src/core/https/checks.ts';
import { earlyRenewal } from '../../../src/core/https/early-renewal.ts';
import { afterFailure, pollIntervalMs, type AcmeFailure } from '../../../src/core/https/failures.ts';
import { renewalMsOf } from '../../../src/core/https/renewal.ts';
import { certificateRows, servedRows } from '../../../src/core/https/states.ts';
import { Steps, type Action, type Facts } from '../../../src/core/https/steps.ts';
import { closedName, replacedBy } from '../../../src/core/https/uploads.ts';
import { WantedHosts } from '../../../src/core/https/wanted-hosts.ts';
import { HttpsTable } from '../../../src/core/metadata/https-table.ts';
import { NO_REQUEST } from '../../../src/core/metadata/table.ts';
import { Tables } from '../../../src/core/metadata/tables.ts';
import type { HostRoute } from '../../../src/core/model/functions/host-route.ts';
import type { HttpsEdit } from '../../../src/core/model/cluster/https.ts';
import { functionName, functionUid, revisionId } from '../../../src/lib/ids.ts';
import { limits } from '../../../src/lib/limits.ts';
import { put } from '../metadata/commands.ts';
import { ACCOUNT, certificateOf, DAY_MS, START_MS } from './fixtures.ts';

const HOUR_MS = 3_600_000;
const SHOP = 'shop.example.com';
const registeredDomain = (host: string): string => host.split('.').slice(-2).join('.');
const range = (length: number): number[] => Array.from({ length }, (_, i) => i);
const editOf = (edit: HttpsEdit) => ({ kind: 'edit-https', requestId: NO_REQUEST, edit }) as const;

class World {
  table = new HttpsTable();
  readonly wanted = new WantedHosts(['fn.example.net'], []);
  readonly checks = new Map<string, HostCheck>();
  readonly placed: { host: string; atMs: number }[] = [];
  wallMs = START_MS;
  /** Of every check. */
  warning: string | undefined;

  constructor(routes: readonly HostRoute[], tags: readonly string[] = []) {
    this.edit({ account: ACCOUNT });
    const named = tags.map((name) => ({ name, revision: revisionId(1) }));
    this.wanted.put(functionUid(1), { name: functionName('shop'), tags: named, settings: { routes } });
  }

  get facts(): Facts {
    const { table, wanted, checks, wallMs } = this;
    return { table, wanted, checks, wallMs, registeredDomain };
  }

  edit(edit: HttpsEdit): void {
    this.table.apply(editOf(edit));
  }

  due(running = new Map<string, Action>()): string[] {
    return [...new Steps(this.facts).plan(running).start].map(([host, { kind }]) => `${kind} ${host}`);
  }

  rows(): string[] {
    return certificateRows(this.facts).map(({ names, state }) => `${names[0]} ${state}`);
  }

  /** A new leader has only the replicated state. */
  failOver(): void {
    const snapshot = this.table.snapshot();
    this.table = new HttpsTable();
    this.table.restore(snapshot);
    this.checks.clear();
  }

  /** Every check passes, and the authority responds at once. */
  run(durationMs: number, failureOf: (host: string) => AcmeFailure | undefined = () => undefined): void {
    for (const endMs = this.wallMs + durationMs; this.wallMs < endMs;) {
      const { start, nextMs } = new Steps(this.facts).plan(new Map());
      for (const [host, action] of start) this.#perform(host, action, failureOf(host));
      if (start.size === 0) this.wallMs = Math.min(nextMs, endMs);
    }
  }

  #perform(host: string, action: Action, failure: AcmeFailure | undefined): void {
    const { table, wallMs } = this;
    if (action.kind !== 'place')
      return void this.checks.set(
        host,
        afterCheck(this.checks.get(host), { problem: '', warning: this.warning }, wallMs),
      );
    this.placed.push({ host, atMs: wallMs - START_MS });
    const order = { ...table.orders.get(host), host, isCharged: true };
    this.edit({ budgets: charged(table.budgets, action.charges, wallMs) });
    const failed = { account: ACCOUNT, pause: table.pause, order, domain: registeredDomain(host) };
    if (failure !== undefined) return this.edit(afterFailure(failed, failure, wallMs));
    const removed = [table.orderedFor(host)?.fingerprint ?? ''];
    this.edit({ certificates: [certificateOf(host, wallMs)], removed, closed: [host], pause: null });
  }
}

describe('an order', () => {
  it('is only for exact public hosts that need HTTPS, and only while ordering is on', () => {
    const world = new World([
      SHOP,
      `${SHOP}/api`,
      '*.example.org',
      'a.localhost',
      { route: 'b.example.com', http: true },
    ]);
    expect(world.due()).toEqual([`check ${SHOP}`]);
    expect(world.rows()).toEqual([`${SHOP} ordering`, '*.example.org needs-upload']);
    world.edit({ account: { ...ACCOUNT, isEnabled: false } });
    expect(world.due()).toEqual([]);
  });

  it('waits for DNS, and checks less often the longer it waits', () => {
    const world = new World([SHOP]);
    const nextAfter = (waitedMs: number): number => {
      world.checks.set(SHOP, { problem: 'no address', checkedMs: START_MS, sinceMs: START_MS - waitedMs });
      return new Steps(world.facts).plan(new Map()).nextMs - START_MS;
    };
    expect([0, 80_000, DAY_MS].map(nextAfter)).toEqual([2_000, 10_000, 300_000]);
    expect(world.rows()).toEqual([`${SHOP} waiting-for-dns`]);
  });

  it('is placed one at a time, and continued by the next leader', () => {
    const world = new World([SHOP, 'b.example.com']);
    world.edit({ account: { ...ACCOUNT, skipsCheck: true } });
    expect(world.due()).toEqual([`place ${SHOP}`]);
    expect(world.due(new Map([[SHOP, { kind: 'place', charges: [], replaces: '' }]]))).toEqual([]);
    world.edit({ orders: [{ host: SHOP, placed: { url: 'u', account: ACCOUNT.url, key: ACCOUNT.key } }] });
    world.failOver();
    expect(world.due()).toEqual([`complete ${SHOP}`, 'place b.example.com']);
  });

  it('waits while an uploaded certificate covers the host, and is placed before that expires', () => {
    const world = new World([SHOP]);
    world.edit({ certificates: [certificateOf('*.example.com', START_MS, { isUploaded: true })] });
    world.run(80 * DAY_MS);
    expect(world.rows()).toEqual(['*.example.com expiring']);
    world.run(9 * DAY_MS);
    expect(world.placed).toEqual([{ host: SHOP, atMs: 82.5 * DAY_MS }]);
    expect(world.rows()).toEqual(['*.example.com expiring', `${SHOP} unused`]);
    expect(certificateRows(world.facts)[1]?.reason).toContain('an uploaded certificate is served');
    world.run(DAY_MS);
    expect(world.rows()).toEqual(['*.example.com expired', `${SHOP} valid`]);
  });

  it('is not needed if another uploaded certificate outlasts the one that is served', () => {
    const world = new World([SHOP]);
    const wildcard = certificateOf('*.example.com', START_MS + 30 * DAY_MS, { isUploaded: true });
    world.edit({ certificates: [certificateOf(SHOP, START_MS, { isUploaded: true }), wildcard] });
    world.run(100 * DAY_MS);
    expect(world.placed).toEqual([]);
  });

  it.each([
    [
      'https://acme-v02.api.letsencrypt.org/directory',
      ['shop--ab.fn.example.net', 'xn--bcher-kva.example.com'],
    ],
    [
      'https://ca.corp.example/acme',
      [
        'db.internal',
        'nas.local',
        'shop--ab.fn.example.net',
        'ui--next.example.com',
        'xn--bcher-kva.example.com',
      ],
    ],
  ])('at %s is only for names that it may certify', (directory, ordered) => {
    const world = new World(
      ['db.internal', 'nas.local', 'ui--next.example.com', 'xn--bcher-kva.example.com'],
      ['ab'],
    );
    world.edit({ account: { ...ACCOUNT, directory } });
    expect(world.due().sort()).toEqual(ordered.map((host) => `check ${host}`));
    expect(world.rows().filter((row) => row.endsWith('needs-upload'))).toHaveLength(5 - ordered.length);
  });

  it('is polled as the authority asks, unless that would park it', () => {
    expect([undefined, 3_000, 60_000, DAY_MS].map(pollIntervalMs)).toEqual([0, 3_000, 60_000, 10_000]);
  });

  it('replaces the certificate of another authority at once', () => {
    const world = new World([SHOP]);
    world.edit({ certificates: [certificateOf(SHOP, START_MS - 1, { directory: 'https://staging.test' })] });
    world.run(1);
    expect(world.placed).toHaveLength(1);
  });
});

describe('rate limits', () => {
  it('let 500 hosts of one domain have 50 certificates at once, and one more every 202 minutes, across a failover', () => {
    const world = new World(range(500).map((i) => `s${i}.example.com`));
    world.run(HOUR_MS);
    world.failOver();
    world.run(2 * HOUR_MS);
    expect(world.placed).toHaveLength(50);
    expect(certificateRows(world.facts)[0]?.reason).toContain('50 new certificates a week under example.com');
    world.run(HOUR_MS);
    expect(world.placed).toHaveLength(51);
  });

  it('let 500 domains have 300 orders at once, and one more every 36 seconds', () => {
    const world = new World(range(500).map((i) => `shop.example-${i}.com`));
    world.run(35_000);
    expect(world.placed).toHaveLength(300);
    world.run(38_000);
    expect(world.placed).toHaveLength(302);
  });

  it('do not delay renewals, and can be turned off', () => {
    const world = new World(range(60).map((i) => `s${i}.example.com`));
    world.edit({ account: { ...ACCOUNT, ignoresRateLimits: true } });
    world.run(1);
    world.edit({ account: ACCOUNT });
    world.run(60 * DAY_MS);
    expect(world.placed).toHaveLength(120);
  });

  it('leave production its certificates, however many routes previews have', () => {
    const world = new World([]);
    const preview = { name: 'pr-1', expiresMs: 0 };
    const routes = range(60).map((i) => `pr-1.t${i}.example.com`);
    world.wanted.put(functionUid(2), {
      name: functionName('web--pr-1'),
      tags: [],
      settings: { preview, routes },
    });
    world.run(HOUR_MS);
    expect(world.placed).toHaveLength(limits.tagCertificates);
    // A host that production shares with a preview is production's.
    const own = [SHOP, 'pr-1.t59.example.com/own'];
    world.wanted.put(functionUid(3), { name: functionName('web'), tags: [], settings: { routes: own } });
    world.wanted.put(functionUid(2), {
      name: functionName('web--pr-1'),
      tags: [],
      settings: { preview, routes },
    });
    world.run(60_000);
    expect(world.rows()).toEqual(expect.arrayContaining([`${SHOP} valid`, 'pr-1.t59.example.com valid']));
  });

  it('bound the certificates of tags', () => {
    const world = new World(
      [],
      range(25).map((i) => `t${i}`),
    );
    world.run(30 * DAY_MS);
    expect(world.placed).toHaveLength(limits.tagCertificates);
    expect(world.rows()).toContain('shop--t24.fn.example.net needs-upload');
  });
});

describe('after a failure', () => {
  const hosts = [SHOP, 'a.example.com', 'b.example.org'];

  it('of one host, it has five orders in the first hour, and the others go on', () => {
    const world = new World(hosts);
    world.run(HOUR_MS, (host) => (host === SHOP ? { kind: 'rejected', reason: 'CAA' } : undefined));
    expect(world.placed.filter(({ host }) => host === SHOP)).toHaveLength(5);
    expect(world.rows()).toEqual([`${SHOP} failed`, 'a.example.com valid', 'b.example.org valid']);
  });

  it('of the authority, all hosts share one growing wait, and recover', () => {
    const world = new World(hosts);
    world.run(HOUR_MS, () => ({ kind: 'outage', reason: 'down' }));
    expect(world.placed).toHaveLength(14);
    world.run(HOUR_MS / 6);
    expect(world.rows()).toEqual(expect.arrayContaining(hosts.map((host) => `${host} valid`)));
  });

  it.each([
    ['too many new orders', 0],
    ['too many certificates (50) already issued for "example.com"', 1],
    [`too many failed authorizations (5) for "${SHOP}"`, 2],
  ])('"%s", Retry-After holds across a failover, and %i other hosts go on', (reason, others) => {
    const world = new World(hosts);
    world.run(1, (host) =>
      host === SHOP ? { kind: 'rate-limit', reason, retryAfterMs: HOUR_MS } : undefined,
    );
    world.failOver();
    world.run(HOUR_MS - 1);
    expect(world.placed).toHaveLength(1 + others);
    world.run(DAY_MS);
    expect(world.table.certificates.size).toBe(3);
  });

  it('of a host with an address that is down, it names the address, and is repeated when that responds', () => {
    const world = new World([SHOP]);
    world.warning = '192.0.2.3 does not respond';
    world.run(5 * HOUR_MS, () => ({ kind: 'rejected', reason: 'timeout' }));
    world.failOver();
    world.run(HOUR_MS);
    expect(certificateRows(world.facts)).toMatchObject([
      { state: 'failed', reason: 'timeout; 192.0.2.3 does not respond' },
    ]);
    world.warning = undefined;
    world.run(300_000);
    expect(world.rows()).toEqual([`${SHOP} valid`]);
  });

  it('because the account is deactivated, all hosts wait and name the repair', () => {
    const world = new World(hosts);
    world.run(1, () => ({ kind: 'deactivated', reason: 'closed' }));
    expect(world.placed).toHaveLength(1);
    for (const { reason } of certificateRows(world.facts))
      expect(reason).toContain('run baton https enable again');
  });

  it('a wait that was set by a clock far ahead does not count', () => {
    const world = new World([SHOP]);
    world.wallMs += 400 * DAY_MS;
    world.run(1, () => ({ kind: 'outage', reason: 'down' }));
    world.wallMs = START_MS;
    world.run(1);
    expect(world.rows()).toEqual([`${SHOP} valid`]);
  });
});

describe('a renewal', () => {
  const certificate = certificateOf(SHOP);
  const dayOf = (start: number, end: number): number => {
    const window = { startMs: START_MS + start * DAY_MS, endMs: START_MS + end * DAY_MS };
    return (renewalMsOf(certificate, { window, askAgainMs: 0 }, START_MS) - START_MS) / DAY_MS;
  };

  it('is due with a third left, or within the advised window, but never in a loop or too late', () => {
    expect(renewalMsOf(certificate, undefined, START_MS)).toBe(START_MS + 60 * DAY_MS);
    const byWrongClock = { ...certificate, storedMs: START_MS + 400 * DAY_MS };
    expect(renewalMsOf(byWrongClock, undefined, START_MS)).toBe(START_MS + 60 * DAY_MS);
    expect(Math.floor(dayOf(10, 11))).toBe(10);
    expect([dayOf(-2, -1), dayOf(100, 101)]).toEqual([1 / 24, 75]);
  });

  it('that fails keeps the certificate, and shows from the first failure on', () => {
    const world = new World([SHOP]);
    world.edit({ certificates: [certificate] });
    world.run(60 * DAY_MS + 1, () => ({ kind: 'rejected', reason: 'CAA' }));
    expect(certificateRows(world.facts)).toMatchObject([
      { certificate, state: 'renewal-failing', reason: 'CAA' },
    ]);
  });

  it('on request keeps the certificate until its successor is there, also across a failover', () => {
    const world = new World([SHOP]);
    world.edit({ certificates: [certificate] });
    world.edit(earlyRenewal(world.facts, SHOP));
    expect(certificateRows(world.facts)).toMatchObject([
      { certificate, state: 'valid', reason: 'its successor is being ordered' },
    ]);
    world.run(HOUR_MS, () => ({ kind: 'outage', reason: 'down' }));
    expect(certificateRows(world.facts)).toMatchObject([{ certificate, state: 'renewal-failing' }]);
    world.failOver();
    world.placed.length = 0;
    world.run(DAY_MS);
    expect(world.placed).toHaveLength(1);
    expect(world.table.orderedFor(SHOP)?.storedMs).toBeGreaterThan(START_MS);
  });

  it('on request counts against the limit of the host', () => {
    const world = new World([SHOP]);
    for (const _ of range(7)) {
      world.edit(earlyRenewal(world.facts, SHOP));
      world.run(1);
    }
    expect(world.placed).toHaveLength(5);
    expect(certificateRows(world.facts)[0]?.reason).toContain('5 certificates a week');
  });

  it.each([
    ['a.example.org', 'get an uploaded certificate'],
    ['*.example.com', 'a wildcard cannot be ordered'],
    ['other.example.net', 'no route needs'],
  ])('on request is refused for %s', (host, message) => {
    const world = new World(['a.example.org', '*.example.com']);
    world.edit({ certificates: [certificateOf('*.example.org', START_MS, { isUploaded: true })] });
    expect(() => earlyRenewal(world.facts, host)).toThrow(message);
  });

  it('ends with the route, and the certificate is removed when it expires', () => {
    const world = new World([SHOP]);
    world.run(1);
    world.wanted.put(functionUid(1), undefined);
    world.run(89 * DAY_MS);
    expect([world.rows(), new Steps(world.facts).sweep()?.removed]).toEqual([[`${SHOP} unused`], []]);
    world.run(DAY_MS);
    world.edit(new Steps(world.facts).sweep() ?? {});
    expect(world.table.snapshot()).toEqual({ https: [{ account: ACCOUNT }] });
  });
});

describe('an upload', () => {
  const uploaded = (names: string[], prefix = '') =>
    certificateOf(names.join(), START_MS, { names, prefix, isUploaded: true });

  it('replaces uploaded certificates whose names it all has', () => {
    const tables = new Tables();
    const [one, wider] = [uploaded([SHOP]), uploaded([SHOP, 'b.example.com'])];
    tables.https.apply(editOf({ certificates: [one, wider, certificateOf(SHOP)] }));
    expect(replacedBy(tables, ['c.example.com', SHOP])).toEqual([one]);
  });

  it('is unused if another one outlasts it, and callers get the next best certificate without it', () => {
    const world = new World([SHOP, 'b.example.com']);
    const [short, wider] = [
      uploaded([SHOP]),
      { ...uploaded(['c.example.com', SHOP]), notAfterMs: START_MS + 99 * DAY_MS },
    ];
    const ordered = certificateOf(SHOP);
    world.edit({ certificates: [short, wider, ordered] });
    const served = (): unknown[] =>
      servedRows(world.facts, ['*.example.com']).map(({ hosts, certificate }) => [hosts.join(), certificate]);
    expect(certificateRows(world.facts).find((row) => row.certificate === short)?.state).toBe('unused');
    expect(served()).toEqual([
      ['*.example.com', undefined],
      ['b.example.com', undefined],
      [SHOP, wider],
    ]);
    world.edit({ removed: [short.fingerprint, wider.fingerprint] });
    expect(served()).toContainEqual([SHOP, ordered]);
  });

  it('with a prefix cannot take the names of other functions, of other uploads, or of the cluster', () => {
    const tables = new Tables();
    tables.functions.apply({ ...put('b-shop'), settings: { routes: [SHOP] } }, 1, limits);
    tables.https.apply(
      editOf({
        certificates: [uploaded(['*.b.org'], 'b-'), uploaded(['x.c.org']), uploaded(['a.org'], 'a-')],
      }),
    );
    const closed = [SHOP, '*.example.com', 'x.b.org', '*.c.org', '*.fn.net', 'x.fn.net', 'fn.net'];
    const isClosed = (name: string, prefix = 'a-'): boolean =>
      closedName(tables, [name], prefix, ['fn.net']) !== undefined;
    expect([...closed, 'a.example.com', 'a.org'].filter((name) => isClosed(name))).toEqual(closed);
    expect(closed.filter((name) => isClosed(name, ''))).toEqual([]);
  });

  it('is refused at the limit, unless it replaces one', () => {
    const table = new HttpsTable();
    const all = range(limits.certificates).map((i) =>
      certificateOf(`s${i}.example.com`, START_MS, { fingerprint: `${i}` }),
    );
    table.apply(editOf({ certificates: all }));
    const certificates = [uploaded([SHOP])];
    expect(table.apply(editOf({ certificates })).outcome.kind).toBe('too-many-certificates');
    expect(table.apply(editOf({ certificates, removed: ['0'] })).outcome.kind).toBe('done');
  });
});
