/**
 * Prints a line about the current work whenever the command has been silent for a while. A thread writes it,
 * since packaging blocks the main thread and its timers for seconds. A log gets one line for each piece of
 * work.
 */
import { Worker } from 'node:worker_threads';

const SILENCE_MS = 1_200;
/** CI services end a job that prints nothing for ten minutes. */
const LOG_REPEAT_MS = 300_000;
/** Most commands end earlier, and are spared the thread. */
const START_MS = 800;

/** It reads its messages just before it writes, so no line follows the end of the work. */
const THREAD = `
const { parentPort, receiveMessageOnPort, workerData: isTerminal } = require('node:worker_threads');
const { writeSync } = require('node:fs');
let state = {};
let ownMs = 0;
const named = new Set();
setInterval(() => {
  for (let next; (next = receiveMessageOnPort(parentPort)); ) state = next.message;
  const { work, detail, beganMs, printedMs, printed } = state;
  const nowMs = process.uptime() * 1000;
  if (work === undefined) return;
  if (printed.startsWith(work)) named.add(work);
  const silenceMs = isTerminal || !named.has(work) ? ${SILENCE_MS} : ${LOG_REPEAT_MS};
  if (nowMs - Math.max(printedMs, ownMs) < silenceMs) return;
  named.add(work);
  ownMs = nowMs;
  try {
    writeSync(2, '  ' + work + ' (' + Math.round((nowMs - beganMs) / 1000) + ' s)' + (detail && ': ' + detail) + '\\n');
  } catch {}
}, 100);`;

/** All threads share this clock. */
const nowMs = (): number => process.uptime() * 1_000;

export class Ticker {
  #state = { work: undefined as string | undefined, detail: '', beganMs: 0, printedMs: 0, printed: '' };
  /** Whether standard error is a terminal. Otherwise it is a log. */
  readonly isTerminal: boolean;
  #timer: NodeJS.Timeout | undefined;
  #thread: Worker | undefined;

  constructor(isTerminal: boolean) {
    this.isTerminal = isTerminal;
  }

  /** The texts must be printable. @param work undefined: there is none, and nothing is printed */
  show(work: string | undefined, detail = ''): void {
    const before = this.#state;
    if (work === before.work && detail === before.detail) return;
    this.#state = { ...before, work, detail, beganMs: work === before.work ? before.beganMs : nowMs() };
    if (this.#timer === undefined) this.#timer = setTimeout(() => this.start(), START_MS).unref();
    this.#send();
  }

  /** Call it before work that may block the main thread. */
  start(): void {
    if (this.#thread !== undefined) return;
    // The command works without progress lines too.
    this.#thread = new Worker(THREAD, { eval: true, execArgv: [], workerData: this.isTerminal }).on(
      'error',
      () => undefined,
    );
    this.#thread.unref();
    this.#send();
  }

  /** @param text a line that begins with the work counts as that work's line */
  onOutput(text = ''): void {
    this.#state.printed = text;
    this.#state.printedMs = nowMs();
    if (this.#state.work !== undefined) this.#send();
  }

  /** Prints nothing meanwhile, as during a question. */
  async paused<T>(wait: () => Promise<T>): Promise<T> {
    const { work, detail } = this.#state;
    this.show(undefined);
    try {
      return await wait();
    } finally {
      this.onOutput();
      this.show(work, detail);
    }
  }

  #send(): void {
    this.#thread?.postMessage(this.#state, []);
  }
}
