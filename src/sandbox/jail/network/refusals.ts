/**
 * Hints for a function's log when the jail refuses a connection. The firewall records each refusal. Listing
 * them costs a process, so it happens only after the count of failed connections in a sandbox's network has
 * risen.
 */
import { howToOpen, opensPort, type HostPorts } from '../../../lib/host-ports.ts';
import { limits } from '../../../lib/limits.ts';
import type { Hints } from '../../process/place.ts';
import { textOf } from '../../../os/kernel-files.ts';

const TICK_MS = 200;
/**
 * A counter is dear to read. Each sandbox has its turn once in this many ticks, or less often if there are
 * many.
 */
const TICKS_PER_ROUND = 10;
const MOST_PER_TICK = 16;
/**
 * Connections also fail for other reasons. Each listing without news doubles the pause up to this; the
 * firewall keeps a refusal longer.
 */
const MAX_PAUSE_MS = 30_000;
/** `Tcp: RtoAlgorithm RtoMin RtoMax MaxConn ActiveOpens PassiveOpens AttemptFails …` (RFC 4022). */
const ATTEMPT_FAILS = /^Tcp:(?: -?\d+){6} (\d+)/m;

export interface Refusal {
  readonly sender: string;
  /** An address, or `localhost`. */
  readonly host: string;
  readonly port: number;
}

export interface RefusalSubscriber {
  readonly address: string;
  /** A process in its network; undefined: none runs yet. */
  readonly pid: () => number | undefined;
  readonly onHint: (text: string) => void;
}

interface Watched extends RefusalSubscriber {
  readonly reported: Set<string>;
  failures: number;
  pauseMs: number;
  notBeforeMs: number;
}

export class Refusals {
  readonly #list: () => Promise<readonly Refusal[]>;
  readonly #ports: () => HostPorts;
  /** The one that was read longest ago comes first. */
  readonly #watched = new Set<Watched>();
  #isScheduled = false;

  constructor(list: () => Promise<readonly Refusal[]>, ports: () => HostPorts) {
    this.#list = () => list().catch(() => []);
    this.#ports = ports;
  }

  subscribe(subscriber: RefusalSubscriber): Hints {
    const watched: Watched = { ...subscriber, reported: new Set(), failures: 0, pauseMs: 0, notBeforeMs: 0 };
    this.#watched.add(watched);
    this.#schedule();
    return {
      flush: async () => this.#report(watched, await this.#list()),
      stop: () => void this.#watched.delete(watched),
    };
  }

  #schedule(): void {
    if (this.#isScheduled || this.#watched.size === 0) return;
    this.#isScheduled = true;
    setTimeout(() => void this.#tick(), TICK_MS).unref();
  }

  async #tick(): Promise<void> {
    const count = Math.min(MOST_PER_TICK, Math.ceil(this.#watched.size / TICKS_PER_ROUND));
    const due = [...this.#watched].slice(0, count).filter((watched) => this.#hasNewFailures(watched));
    const refusals = due.length === 0 ? [] : await this.#list();
    for (const watched of due) if (this.#watched.has(watched)) this.#report(watched, refusals);
    this.#isScheduled = false;
    this.#schedule();
  }

  #hasNewFailures(watched: Watched): boolean {
    this.#watched.delete(watched);
    this.#watched.add(watched);
    if (performance.now() < watched.notBeforeMs) return false;
    const failures = Number(ATTEMPT_FAILS.exec(textOf(`/proc/${watched.pid() ?? 0}/net/snmp`))?.[1] ?? 0);
    const hasRisen = failures > watched.failures;
    if (hasRisen) watched.failures = failures;
    return hasRisen;
  }

  #report(watched: Watched, refusals: readonly Refusal[]): void {
    const { reported, address, onHint } = watched;
    const before = reported.size;
    for (const refusal of refusals) {
      const key = `${refusal.host}:${refusal.port}`;
      if (refusal.sender !== address || reported.has(key) || reported.size >= limits.refusalHints) continue;
      reported.add(key);
      onHint(`baton: the connection to ${key} was refused: ${reasonOf(refusal, this.#ports())}`);
    }
    watched.pauseMs = reported.size > before ? 0 : Math.min(MAX_PAUSE_MS, watched.pauseMs * 2 + TICK_MS);
    watched.notBeforeMs = performance.now() + watched.pauseMs;
  }
}

function reasonOf({ host, port }: Refusal, ports: HostPorts): string {
  if (host !== 'localhost')
    return `jails cannot reach the worker’s host or its containers by address; use localhost:${port} and the worker’s hostPorts, or add the network to its hostNetworks`;
  if (opensPort(ports, port))
    return `this function does not open the host’s port; add ${port} to the function’s hostPorts`;
  if ('except' in ports)
    return 'the worker’s hostPorts excludes this port, as it does baton’s own; call functions at $BATON_URL';
  return `nothing in the jail listens there, and the host’s port is closed; ${howToOpen(port, ports.only)}`;
}
