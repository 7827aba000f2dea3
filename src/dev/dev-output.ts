/** The lines of `baton dev`: notes and errors, each once, and the unexpected exits of processes. */
import { systemClock } from '../os/clock.ts';
import type { ApiClient } from '../api/client/client.ts';
import { withDevFlag } from '../cli/connection/target.ts';
import { renderError, type Terminal } from '../cli/terminal/terminal.ts';
import { sleep } from '../lib/waiting.ts';
import { PORT_HINT } from './dev-command.ts';

const EVENTS_EVERY_MS = 150;
const IN_WORK_COPY = /(?:file:\/\/)?\/[^\s()'"]*\/[\w-]+-[0-9a-f]{16}\/copy\/[^/\n]+\//g;
/** By kind of event (docs/reference/events.md). */
const ENDS: Readonly<Record<string, string>> = {
  'sandbox-gone': 'process exited unexpectedly',
  'process-exited': 'background process exited',
  'start-failed': 'process failed to start',
  'trigger-failed': 'trigger failed',
  'trigger-resumed': 'trigger resumed',
  'tick-skipped': 'tick skipped',
  'message-refused': 'message refused',
};

/** Prints the lines that are true now, and were not before. */
export class Notes {
  readonly #terminal: Terminal;
  #printed: ReadonlySet<string> = new Set();

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
  }

  print(lines: readonly string[]): void {
    for (const line of new Set(lines)) if (!this.#printed.has(line)) this.#terminal.err(`${line}\n`);
    this.#printed = new Set(lines);
  }
}

interface Printing {
  readonly terminal: Terminal;
  readonly signal: AbortSignal;
}

interface Circumstances {
  /** An edit has not helped, so the same error is printed again. */
  readonly isEdited?: boolean | undefined;
  /** The output of the start was printed as it came. */
  readonly isOfStart?: boolean;
  readonly isDevServer?: boolean;
}

/** The present error of a function, or of the project. */
export class Problem {
  readonly #printing: Printing;
  #text: string | undefined;

  constructor(printing: Printing) {
    this.#printing = printing;
  }

  get exists(): boolean {
    return this.#text !== undefined;
  }

  print(error: unknown, { isEdited, isOfStart, isDevServer }: Circumstances = {}): void {
    const { terminal, signal } = this.#printing;
    let text = withoutWorkCopy(renderError(error)).replace(/.*/, withLocalHints);
    if (isOfStart) text = text.replace(/\n.*/s, '\n');
    if (isDevServer) text = text.replace(/(?<=, but did not listen on [^;]*; ).*/, () => PORT_HINT);
    if ((text !== this.#text || isEdited) && !signal.aborted) terminal.err(text);
    this.#text = text;
  }

  end(): void {
    this.#text = undefined;
  }
}

/**
 * Adapts the hints that are written for a cluster. Secrets come from files here, and a rollback would start
 * the edited files again.
 */
function withLocalHints(line: string): string {
  return withDevFlag(
    line
      .replace(/; to undo the change, run baton rollback .*/, '')
      .replace(/baton secret set(?=,|$)/, '.env.local'),
  );
}

/**
 * A work copy has the layout of its project, so the rest of a path in it is the path from the project's root.
 */
export function withoutWorkCopy(text: string): string {
  return text.includes('/copy/') ? text.replaceAll(IN_WORK_COPY, '') : text;
}

export function followEnds(
  client: ApiClient,
  terminal: Terminal,
  signal: AbortSignal,
  onFailedStart: (name: string) => void,
): void {
  let cursor = { after: 0, afterTerm: 0 };
  const kinds = Object.keys(ENDS);
  void repeat(signal, async () => {
    const page = await client.call('listEvents', { ...cursor, kinds, function: '', limit: undefined });
    cursor = { after: page.seq, afterTerm: page.term };
    for (const { function: name, kind, message } of page.rows) {
      terminal.err(`${name}: ${ENDS[kind] ?? kind}: ${withLocalHints(message.split('\n', 1)[0] ?? '')}\n`);
      if (kind === 'start-failed') onFailedStart(name);
    }
  });
}

async function repeat(signal: AbortSignal, work: () => Promise<void>): Promise<void> {
  while (!signal.aborted) {
    // The next call gets the events of one that has failed.
    await work().catch(() => undefined);
    await sleep(systemClock, EVENTS_EVERY_MS, signal);
  }
}
