/**
 * Decides the next step towards the certificate of each host name, which the leader orders from an authority
 * by ACME (orders.ts carries the steps out). It checks that the name leads to this cluster, places an order,
 * and completes it. Later it asks the authority for advice on the renewal. Each step follows from the
 * replicated state and the recent checks, so any leader can continue.
 *
 * An order is the process of obtaining one certificate, and "a host is ordered" means that one is requested
 * for that name. A route leads a host name to a function. A tag names a revision, and a preview is a
 * temporary copy of a function. Both have host names of their own.
 *
 *   CO1  Only a host of a route, a tag or a preview is ordered, and only while the account is enabled.
 *   CO2  An order needs a recent check that the host leads to this cluster, unless the account skips checks.
 *   CO3  One order is placed at a time, and stored before the next, so a failover loses at most one.
 *   CO4  No request is sent during a pause (a wait that applies to all hosts), and one at a time after it.
 */
import { limits } from '../../lib/limits.ts';
import type { HttpsTable } from '../metadata/https-table.ts';
import type { AcmeAccount, Backoff, Certificate, HostOrder, HttpsEdit } from '../model/cluster/https.ts';
import { availableMs, domainBudget, hostBudget, ORDERS, TAGS, type Budget } from './budgets.ts';
import { recheckMsOf, troubleOf, type HostCheck } from './checks.ts';
import { isWaiting } from './failures.ts';
import { refusalOf } from './public-authorities.ts';
import { renewalMsOf, successorMsOf } from './renewal.ts';
import type { WantedHost, WantedHosts } from './wanted-hosts.ts';

export interface Facts {
  readonly table: Pick<
    HttpsTable,
    'account' | 'pause' | 'certificates' | 'orders' | 'budgets' | 'orderedFor'
  >;
  readonly wanted: Pick<WantedHosts, 'all' | 'get'>;
  readonly checks: ReadonlyMap<string, HostCheck>;
  readonly registeredDomain: (host: string) => string;
  readonly wallMs: number;
}

/**
 * A step to carry out. For `place`, `charges` are the rate limits that the order counts against, and
 * `replaces` is the authority's id of the certificate that it renews, or empty.
 */
export type Action =
  | { readonly kind: 'check' }
  | { readonly kind: 'place'; readonly charges: readonly Budget[]; readonly replaces: string }
  | { readonly kind: 'complete' }
  | { readonly kind: 'ask-advice'; readonly renewalId: string };

export interface Wait {
  readonly kind: 'wait';
  /**
   * With `not-due` the host has its certificate. With `upload` baton cannot obtain one, so the operator must
   * upload it.
   */
  readonly cause: 'not-due' | 'upload' | 'dns' | 'rate-limit' | 'failure';
  readonly reason: string;
  readonly untilMs: number;
  /** The time of a check that is due before `untilMs`. */
  readonly wakeMs?: number;
}

const CHECK_VALID_MS = 60_000;
/**
 * If one of a host's addresses fails and recovers repeatedly, that causes no more than one order in this
 * time.
 */
const RETRY_AFTER_REPAIR_MS = 60_000;
const CHECKS_AT_ONCE = 16;
const REQUESTS_AT_ONCE = 4;
/** One call of `sweep` removes at most this many certificates, as many orders, and as many budgets. */
const SWEEP_ROWS = 200;

const wait = (cause: Wait['cause'], reason: string, untilMs = Infinity): Wait => ({
  kind: 'wait',
  cause,
  reason,
  untilMs,
});

/** Whether the authority has refused an order of this host, and the wait is not for a rate limit. */
function isRejected(order: HostOrder | undefined): order is HostOrder & { readonly backoff: Backoff } {
  return order?.rejections !== undefined && order.backoff?.isRateLimit === false;
}

/** Decides the steps for the facts of one moment. */
export class Steps {
  readonly #facts: Facts;
  /** The hosts of tags and previews that may be ordered. */
  #admittedTags: ReadonlySet<string> | undefined;

  constructor(facts: Facts) {
    this.#facts = facts;
  }

  /** Returns the host's next step, or the reason why it waits. */
  of(wanted: WantedHost): Action | Wait {
    const { table, wallMs } = this.#facts;
    const { host } = wanted;
    const { account } = table;
    if (this.#hasUpload(host)) return wait('not-due', '', this.#uploadEndMs(host));
    const obstacle = this.#obstacleTo(wanted);
    if (obstacle !== undefined)
      return wait('upload', `${obstacle}; run baton cert set --cert FILE --key FILE`);
    if (account?.isEnabled !== true)
      return wait('upload', 'ordering is off; run baton https enable, or baton cert set');
    const order = table.orders.get(host);
    const present = table.orderedFor(host);
    // A certificate of another authority, such as a staging one, is replaced at once.
    const renewed = present?.directory === account.directory ? present : undefined;
    const isPlaced = order?.placed?.account === account.url;
    const isOpen = isPlaced || order?.isRequested === true;
    if (renewed !== undefined && !isOpen && wallMs < renewalMsOf(renewed, order?.advice, wallMs))
      return this.#untilRenewal(host, renewed);
    const waits = [this.#backoffOf(order), table.pause].filter((one) => isWaiting(one, wallMs));
    const [longest] = waits.sort((a, b) => b.untilMs - a.untilMs);
    if (longest === undefined)
      return isPlaced ? { kind: 'complete' } : this.#towardsOrder(wanted, account, renewed);
    if (longest.isRateLimit) return wait('rate-limit', longest.reason, longest.untilMs);
    const failure = wait('failure', longest.reason, longest.untilMs);
    return longest === table.pause || !isRejected(order) || account.skipsCheck
      ? failure
      : this.#watching(host, failure);
  }

  /** Returns the order's wait. The repair of an address ends the wait after a rejection early. */
  #backoffOf(order: HostOrder | undefined): Backoff | undefined {
    if (!isRejected(order)) return order?.backoff;
    const { host, backoff } = order;
    if ((this.#facts.checks.get(host)?.repairedMs ?? 0) <= backoff.sinceMs) return backoff;
    return { ...backoff, untilMs: Math.min(backoff.untilMs, backoff.sinceMs + RETRY_AFTER_REPAIR_MS) };
  }

  /**
   * Keeps checking a host while it waits after a rejection. Let's Encrypt tries only one IPv4 address
   * (Boulder, va/http.go), so one that is down may have caused the rejection.
   */
  #watching(host: string, failure: Wait): Action | Wait {
    const { checks, wallMs } = this.#facts;
    const check = checks.get(host);
    if (check === undefined) return { kind: 'check' };
    if (troubleOf(check) === '') return failure;
    if (recheckMsOf(check) <= wallMs) return { kind: 'check' };
    return { ...failure, wakeMs: Math.min(failure.untilMs, recheckMsOf(check)) };
  }

  /** Returns until when uploaded certificates make an order for the host unnecessary. */
  #uploadEndMs(host: string): number {
    const covering = this.#facts.table.certificates.covering(host);
    return Math.max(0, ...covering.filter(({ isUploaded }) => isUploaded).map(successorMsOf));
  }

  #hasUpload(host: string): boolean {
    return this.#uploadEndMs(host) > this.#facts.wallMs;
  }

  /**
   * Returns why the host's name, or the limit on tags and previews, rules out an order, or undefined if
   * neither does.
   */
  #obstacleTo({ host, isTag }: WantedHost): string | undefined {
    if (host.startsWith('*.')) return 'a wildcard cannot be ordered';
    const refusal = this.#refusalOf(host);
    if (refusal !== undefined) return refusal;
    if (!isTag || (this.#admittedTags ??= this.#admitTags()).has(host)) return undefined;
    return `over ${limits.tagCertificates} tags and previews need a certificate for *${host.slice(host.indexOf('.'))}`;
  }

  #refusalOf(host: string): string | undefined {
    return refusalOf(this.#facts.table.account?.directory ?? '', host);
  }

  /**
   * Chooses the hosts of tags and previews that may be ordered. Those that have a certificate keep their
   * place.
   */
  #admitTags(): ReadonlySet<string> {
    const { wanted, table } = this.#facts;
    const hosts = [...wanted.all()].flatMap(({ host, isTag }) =>
      isTag && !this.#hasUpload(host) && this.#refusalOf(host) === undefined ? [host] : [],
    );
    const isNew = (host: string): number => Number(table.orderedFor(host) === undefined);
    return new Set(hosts.sort((a, b) => isNew(a) - isNew(b)).slice(0, limits.tagCertificates));
  }

  #untilRenewal(host: string, certificate: Certificate): Action | Wait {
    const { table, wallMs } = this.#facts;
    const { renewalId } = certificate;
    const advice = table.orders.get(host)?.advice;
    const pausedMs = isWaiting(table.pause, wallMs) ? table.pause.untilMs : 0;
    const askMs = renewalId === '' ? Infinity : Math.max(pausedMs, advice?.askAgainMs ?? 0);
    if (askMs <= wallMs) return { kind: 'ask-advice', renewalId };
    return wait('not-due', '', Math.min(askMs, renewalMsOf(certificate, advice, wallMs)));
  }

  /**
   * Returns the next step for a host that needs a new order: a check, a wait, or the placing of the order.
   */
  #towardsOrder(wanted: WantedHost, account: AcmeAccount, renewed: Certificate | undefined): Action | Wait {
    const { table, checks, wallMs } = this.#facts;
    const { host } = wanted;
    if (table.certificates.size >= limits.certificates && table.orderedFor(host) === undefined)
      return wait(
        'failure',
        `the cluster has ${limits.certificates} certificates, which is the limit; run baton cert delete`,
      );
    const check = account.skipsCheck ? { problem: '', checkedMs: wallMs, sinceMs: wallMs } : checks.get(host);
    if (check === undefined || check.checkedMs > wallMs) return { kind: 'check' };
    if (check.problem !== '') {
      const untilMs = recheckMsOf(check);
      return untilMs <= wallMs ? { kind: 'check' } : wait('dns', check.problem, untilMs);
    }
    const budgets = this.#budgetsOf(wanted, renewed !== undefined);
    const dated = budgets.map((budget) => ({ budget, atMs: availableMs(table.budgets, budget, wallMs) }));
    const [last] = dated.sort((a, b) => b.atMs - a.atMs);
    if (last !== undefined && last.atMs > wallMs && !account.ignoresRateLimits)
      return wait('rate-limit', `the limit of ${last.budget.text} is reached`, last.atMs);
    if (wallMs - check.checkedMs > CHECK_VALID_MS) return { kind: 'check' };
    const isAdvised = table.orders.get(host)?.advice?.window !== undefined;
    const replaces = isAdvised ? (renewed?.renewalId ?? '') : '';
    return { kind: 'place', charges: account.ignoresRateLimits ? [] : budgets, replaces };
  }

  /**
   * Returns the budgets that an order is charged to, which model the authority's rate limits (budgets.ts).
   * Let's Encrypt exempts renewals from its limits on orders and domains. A renewal that a user has requested
   * early counts against the limit of its host.
   */
  #budgetsOf({ host, isTag }: WantedHost, isRenewal: boolean): Budget[] {
    const { table, registeredDomain } = this.#facts;
    const { isCharged = false, isRequested = false } = table.orders.get(host) ?? {};
    if (isRenewal) return isRequested && !isCharged ? [hostBudget(host)] : [];
    if (isCharged) return [ORDERS];
    return [ORDERS, domainBudget(registeredDomain(host)), hostBudget(host), ...(isTag ? [TAGS] : [])];
  }

  /**
   * Returns the actions to start, and the time of the next one that waits.
   * @param running the actions in progress, by host
   */
  plan(running: ReadonlyMap<string, Action>): { start: Map<string, Action>; nextMs: number } {
    const { wanted, table } = this.#facts;
    const due: { host: string; action: Action; rank: number; failedMs: number }[] = [];
    let nextMs = Infinity;
    for (const one of wanted.all()) {
      const { host } = one;
      if (running.has(host)) continue;
      const action = this.of(one);
      if (action.kind === 'wait') nextMs = Math.min(nextMs, action.wakeMs ?? action.untilMs);
      else {
        const failedMs =
          table.orders.get(host)?.backoff?.sinceMs ?? this.#facts.checks.get(host)?.checkedMs ?? 0;
        due.push({ host, action, rank: rankOf(action, one, table.orderedFor(host) !== undefined), failedMs });
      }
    }
    due.sort((a, b) => a.rank - b.rank || a.failedMs - b.failedMs);
    const start = new Map<string, Action>();
    const busy = [...running.values()];
    for (const { host, action } of due) {
      if (!this.#hasRoom(action, busy)) continue;
      start.set(host, action);
      busy.push(action);
    }
    return { start, nextMs };
  }

  #hasRoom({ kind }: Action, busy: readonly Action[]): boolean {
    const { table } = this.#facts;
    const checks = busy.filter((one) => one.kind === 'check').length;
    if (kind === 'check') return checks < CHECKS_AT_ONCE;
    // One order is placed at a time, so a failover loses at most one (CO3).
    if (kind === 'place' && busy.some((one) => one.kind === 'place')) return false;
    // After a pause, requests are sent one at a time (CO4).
    return busy.length - checks < (table.pause === undefined ? REQUESTS_AT_ONCE : 1);
  }

  /** Returns the edit that removes the rows which nothing needs any more, or undefined if there are none. */
  sweep(): HttpsEdit | undefined {
    const { table, wanted, wallMs } = this.#facts;
    const isNeeded = (host: string): boolean => wanted.get(host) !== undefined && !this.#hasUpload(host);
    const removed = table.certificates
      .all()
      .filter(
        ({ isUploaded, notAfterMs, names }) => !isUploaded && notAfterMs <= wallMs && !names.some(isNeeded),
      )
      .slice(0, SWEEP_ROWS)
      .map(({ fingerprint }) => fingerprint);
    // A route that is removed and added again must not escape its wait.
    const closed = [...table.orders.values()]
      .filter(({ host, backoff }) => !isNeeded(host) && !isWaiting(backoff, wallMs))
      .slice(0, SWEEP_ROWS)
      .map(({ host }) => host);
    const full = [...table.budgets].filter(([, fullMs]) => fullMs <= wallMs).slice(0, SWEEP_ROWS);
    if (removed.length + closed.length + full.length === 0) return undefined;
    return { removed, closed, budgets: Object.fromEntries(full.map(([name]) => [name, 0])) };
  }
}

/**
 * Ranks an action. Open orders come first, then renewals, new hosts, those of tags and previews, and advice.
 */
function rankOf({ kind }: Action, { isTag }: WantedHost, isRenewal: boolean): number {
  if (kind === 'complete') return 0;
  if (kind === 'ask-advice') return 4;
  if (isRenewal) return 1;
  return isTag ? 3 : 2;
}
