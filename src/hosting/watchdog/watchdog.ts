/** Kills processes that hang. Their supervisor then starts them again, as after a crash. */
import { systemClock } from '../../os/clock.ts';
import { HangJudge, OBSERVE_EVERY_MS, type Observation } from '../../lib/hang-judge.ts';
import { sleep } from '../../lib/waiting.ts';
import { watchActivity, type IdleLoop } from '../../os/process-activity.ts';
import { isAlive, type StartedProcess } from '../../os/process-identity.ts';
import { sendSignal } from '../processes.ts';
import type { Probe, ProbeResult } from './probes.ts';

/** Follows the name of the process in logs. */
export const HANGS = 'has not responded for 10 s; restarting it';

export interface Watched {
  readonly id: string;
  /** Undefined: it does not run. */
  readonly find: () => Promise<StartedProcess | undefined> | StartedProcess | undefined;
  /**
   * Called for each new process; the signal ends the probe's connection. Undefined: a Node process without a
   * port.
   */
  readonly probe?: (signal: AbortSignal) => Probe;
}

/** Until the signal aborts. @param list is called each second */
export async function killHungProcesses(
  list: () => readonly Watched[],
  onHang: (id: string) => void,
  signal: AbortSignal,
  everyMs: number = OBSERVE_EVERY_MS,
): Promise<void> {
  let watches = new Map<string, Watch>();
  for (; !signal.aborted; await sleep(systemClock, everyMs, signal)) {
    const before = watches;
    watches = new Map();
    for (const watched of list()) {
      const watch = before.get(watched.id) ?? new Watch();
      watches.set(watched.id, watch);
      if (watch.killIfHung(watched)) onHang(watched.id);
    }
    for (const [id, watch] of before) if (!watches.has(id)) watch.close();
  }
  for (const watch of watches.values()) watch.close();
}

/** One service, across its restarts. */
class Watch {
  readonly #judge = new HangJudge();
  #observer: Observer | undefined;
  #isFinding = false;
  #isClosed = false;

  killIfHung(watched: Watched): boolean {
    const observer = this.#observer;
    if (observer === undefined || !isAlive(observer.process)) {
      if (!this.#isFinding) void this.#find(watched);
      return false;
    }
    if (!this.#judge.observe(observer.observe())) return false;
    sendSignal(observer.process, 'SIGKILL');
    return true;
  }

  close(): void {
    this.#isClosed = true;
    this.#observer?.close();
  }

  async #find({ find, probe }: Watched): Promise<void> {
    this.#observer?.close();
    this.#observer = undefined;
    this.#judge.onNewProcess();
    this.#isFinding = true;
    try {
      const found = await find();
      if (found !== undefined && !this.#isClosed) this.#observer = new Observer(found, probe);
    } catch {
      // Its files cannot be read now. The next second tries again.
    } finally {
      this.#isFinding = false;
    }
  }
}

/** One process. It has one probe open at a time. */
class Observer {
  readonly process: StartedProcess;
  readonly #closing = new AbortController();
  readonly #probe: Probe | undefined;
  readonly #activity: () => Observation;
  /** Undefined: the probe is open. */
  #result: ProbeResult | undefined;

  constructor(started: StartedProcess, probe: Watched['probe']) {
    this.process = started;
    this.#probe = probe?.(this.#closing.signal);
    const idleLoop: IdleLoop = this.#probe?.idleLoop ?? 'serving';
    this.#activity = watchActivity(started.pid, idleLoop);
    this.#send();
  }

  observe(): Observation {
    const result = this.#result;
    if (result !== undefined) this.#send();
    return result === undefined || result === 'timeout' ? this.#activity() : { kind: result };
  }

  close(): void {
    this.#closing.abort();
  }

  #send(): void {
    this.#result = undefined;
    void this.#probe?.send().then((result) => (this.#result = result));
  }
}
