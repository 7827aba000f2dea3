/**
 * Fetches and caches the key sets of JWT issuers: the public keys with which jwt-check.ts verifies tokens.
 * They are also saved to a file. Failed fetches appear as faults in the data plane's reports.
 *
 *   KS1  Callers cannot make a data plane fetch a key set more often than `FETCHES` allows.
 *   KS2  A failed fetch leaves the last key set in use, also after a restart.
 */
import { keySetUrl, type IssuerUsers } from '../../core/access/issuer-users.ts';
import { RecentMap } from '../../core/access/recent-map.ts';
import type { JwtRule } from '../../core/model/functions/access.ts';
import type { Fault } from '../../core/model/messages/condition.ts';
import { explain, isBatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import type { JwtPort, KeySet } from '../../ports/jwt.ts';
import type { Clock, Logger } from '../../ports/system.ts';
import type { TableFile } from '../../ports/table-file.ts';

/** A key set may be fetched this many times in a burst, and then once per `limits.keySetPauseMs` (KS1). */
const FETCHES = 3;

export interface KeySetsOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly jwt: JwtPort;
  readonly file: TableFile | undefined;
  readonly onFetch: (result: 'ok' | 'failed') => void;
}

/** The key set of one issuer, and the state of its fetches. */
export interface Source {
  /**
   * The key set, which stays the same object until the issuer changes its keys. It is undefined until one is
   * fetched or loaded.
   */
  keySet: KeySet | undefined;
  /** The time from which a use of the key set starts a new fetch. */
  refreshAtMs: number;
  /** The time at which a whole burst of `FETCHES` is allowed again (KS1). */
  restedAtMs: number;
  fetching: Promise<void> | undefined;
  /** The reason why the last fetch failed, in words that callers may see. It is undefined after a success. */
  failure: string | undefined;
}

export class KeySets {
  readonly #options: KeySetsOptions;
  readonly #sources = new RecentMap<string, Source>(limits.keySets);
  /** The reason of each last fetch that failed, by URL. */
  readonly #failures = new Map<string, string>();
  #saving: Promise<void> = Promise.resolve();

  constructor(options: KeySetsOptions) {
    this.#options = options;
  }

  /** Loads the key sets that an earlier process has saved (KS2). A damaged file is ignored. */
  async load(): Promise<void> {
    const { file, logger } = this.#options;
    try {
      const stored = await file?.load();
      if (stored === undefined) return;
      for (const [url, json] of JSON.parse(new TextDecoder().decode(stored.bytes)) as [string, string][])
        this.#at(url).keySet = { json };
    } catch (error) {
      logger.warn({ error: explain(error) }, 'the file of JWT key sets is ignored');
    }
  }

  /** Returns the source for the rule's issuer, and refreshes its key set in the background if that is due. */
  of(rule: JwtRule): Source {
    const source = this.#at(keySetUrl(rule));
    if (this.#options.clock.now() >= source.refreshAtMs) void this.refresh(source, rule);
    return source;
  }

  /**
   * Returns a fault for each issuer that a function uses and whose last fetch failed. The key sets of those
   * issuers are fetched again when that is due, so that a fault ends without a new request.
   */
  faults(users: IssuerUsers): Fault[] {
    const faults: Fault[] = [];
    for (const [url, detail] of this.#failures) {
      const fn = users.first(url);
      const rule = fn?.settings?.jwt;
      if (fn === undefined || rule === undefined) this.#failures.delete(url);
      else {
        faults.push({ kind: 'issuer', subject: fn.name, place: rule.issuer, detail });
        this.of(rule);
      }
    }
    return faults;
  }

  /**
   * Fetches the key set, or joins a running fetch. It resolves at once if KS1 forbids a fetch, and never
   * rejects.
   */
  refresh(source: Source, rule: JwtRule): Promise<void> {
    if (source.fetching !== undefined) return source.fetching;
    const now = this.#options.clock.now();
    // Each fetch moves `restedAtMs` one pause further. A fetch is refused if that time would be more than
    // `FETCHES` pauses ahead.
    const restedAtMs = Math.max(source.restedAtMs, now) + limits.keySetPauseMs;
    if (restedAtMs - now > FETCHES * limits.keySetPauseMs) return Promise.resolve();
    source.restedAtMs = restedAtMs;
    source.fetching = this.#fetch(source, rule).finally(() => (source.fetching = undefined));
    return source.fetching;
  }

  async #fetch(source: Source, rule: JwtRule): Promise<void> {
    const { jwt, clock, logger, onFetch } = this.#options;
    try {
      const keySet = await jwt.fetchKeySet(rule);
      source.refreshAtMs = clock.now() + limits.keySetAgeMs;
      source.failure = undefined;
      this.#failures.delete(keySetUrl(rule));
      onFetch('ok');
      if (keySet.json === source.keySet?.json) return;
      source.keySet = keySet;
      await (this.#saving = this.#saving.then(() => this.#save()));
    } catch (error) {
      source.refreshAtMs = clock.now() + limits.keySetPauseMs;
      source.failure = isBatonError(error) ? error.message : 'its response broke off or is invalid';
      this.#failures.set(keySetUrl(rule), source.failure);
      onFetch('failed');
      logger.warn({ issuer: rule.issuer, error: explain(error) }, 'cannot fetch the key set of a JWT issuer');
    }
  }

  async #save(): Promise<void> {
    const { file, logger } = this.#options;
    const rows = this.#sources.entries().flatMap(([url, { keySet }]) => (keySet ? [[url, keySet.json]] : []));
    try {
      await file?.save([new TextEncoder().encode(JSON.stringify(rows))], 0);
    } catch (error) {
      logger.warn({ error: explain(error) }, 'cannot write the file of JWT key sets');
    }
  }

  #at(url: string): Source {
    let source = this.#sources.get(url);
    if (source === undefined) {
      const never = Number.NEGATIVE_INFINITY;
      source = {
        keySet: undefined,
        refreshAtMs: never,
        restedAtMs: never,
        fetching: undefined,
        failure: undefined,
      };
      this.#sources.set(url, source);
    }
    return source;
  }
}
