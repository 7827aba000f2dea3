/**
 * Keeps the long polls of the hosts' agents open at one leader, for sync.ts. An agent is the program that
 * runs a host's processes, and it polls for their configuration. A poll ends when its host's configuration
 * changes, or its time is up. Each host, identified by its number, has at most one: a newer poll supersedes
 * the older.
 */
import { configVersionOf } from '../../core/hosts/layout.ts';
import type { HostsView } from '../../core/metadata/host-table.ts';
import type { Host } from '../../core/model/cluster/host.ts';
import type { Clock } from '../../ports/system.ts';

/**
 * The time between two configurations for one host is at least this, multiplied by the number of hosts,
 * unless the poll's time is up earlier. When many hosts join at once, one reply then covers several joins.
 */
const PACE_MS_PER_HOST = 3;

interface Poll {
  /** The poll ends when the host's configuration has a higher version than this. */
  readonly version: number;
  readonly end: (isSuperseded: boolean) => void;
}

export class Polls {
  readonly #clock: Clock;
  readonly #open = new Map<number, Poll>();
  /** The time at which each host last got a configuration. */
  readonly #sentMs = new Map<number, number>();
  #isClosed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Resolves when the host's configuration has changed and may be sent, or after `waitMs`.
   * @param isChanged whether it has changed already
   * @returns false if the poll was superseded, or ended by {@link endAll}
   */
  async wait(table: HostsView, host: Host, isChanged: boolean, waitMs: number): Promise<boolean> {
    const { number } = host;
    const deadline = this.#clock.now() + waitMs;
    this.#open.get(number)?.end(true);
    if (!isChanged && (await this.#hold(number, configVersionOf(table, host), deadline))) return false;
    const pacedMs = (this.#sentMs.get(number) ?? -Infinity) + PACE_MS_PER_HOST * table.size;
    return !(await this.#hold(number, Infinity, Math.min(pacedMs, deadline)));
  }

  /** Waits until the time or a higher version, and returns whether the poll was superseded. */
  #hold(number: number, version: number, untilMs: number): Promise<boolean> {
    if (this.#isClosed) return Promise.resolve(true);
    const waitMs = untilMs - this.#clock.now();
    if (waitMs <= 0) return Promise.resolve(false);
    this.#open.get(number)?.end(true);
    return new Promise((resolve) => {
      const end = (isSuperseded: boolean): void => {
        timer.cancel();
        this.#open.delete(number);
        resolve(isSuperseded);
      };
      const timer = this.#clock.after(waitMs, () => end(false));
      this.#open.set(number, { version, end });
    });
  }

  sent(number: number): void {
    this.#sentMs.set(number, this.#clock.now());
  }

  forget(number: number): void {
    this.#sentMs.delete(number);
  }

  endChanged(table: HostsView): void {
    for (const [number, { version, end }] of this.#open) {
      const host = table.get(number);
      if (host === undefined || configVersionOf(table, host) > version) end(false);
    }
  }

  /** Ends the open polls, and makes later ones end at once. */
  close(): void {
    this.#isClosed = true;
    this.endAll();
  }

  endAll(): void {
    for (const { end } of this.#open.values()) end(true);
  }
}
