/** One worker's sandboxes, from its own log: the reference for all views. */
import { textOf, type LogLine } from './process-log.ts';

export type RecordedState = 'starting' | 'ready' | 'draining';

export interface RecordedSandbox {
  readonly id: string;
  readonly function: string;
  readonly state: RecordedState;
  /** 0 where it has no process. */
  readonly pid: number;
}

export class WorkerRecord {
  /** Sandboxes that were ever started, by function. */
  readonly starts: Map<string, number> = new Map();
  /** Sandboxes that ended although their worker lives. */
  readonly ends: { readonly id: string; readonly reason: string }[] = [];
  pauses = 0;
  resumes = 0;
  readonly #sandboxes = new Map<string, RecordedSandbox>();

  /** Sandboxes end with the worker's process. */
  begin(): void {
    this.#sandboxes.clear();
  }

  hear(line: LogLine): void {
    const id = textOf(line, 'sandbox');
    if (id === '') return;
    const known = this.#sandboxes.get(id);
    switch (line.message) {
      case 'starting sandbox': {
        const name = textOf(line, 'function');
        this.starts.set(name, (this.starts.get(name) ?? 0) + 1);
        this.#sandboxes.set(id, { id, function: name, state: 'starting', pid: 0 });
        return;
      }
      case 'sandbox ready':
        if (known?.state !== 'starting') return;
        this.#sandboxes.set(id, { ...known, state: 'ready', pid: Number(line.fields['pid']) });
        return;
      case 'command accepted':
        if (known === undefined || !['drain', 'kill'].includes(textOf(line, 'command'))) return;
        this.#sandboxes.set(id, { ...known, state: 'draining' });
        return;
      case 'sandbox paused':
        this.pauses++;
        this.#sandboxes.delete(id);
        return;
      case 'sandbox resumed':
        this.resumes++;
        this.#sandboxes.set(id, {
          id,
          function: textOf(line, 'function'),
          state: 'ready',
          pid: Number(line.fields['pid']),
        });
        return;
      case 'sandbox exited':
        if (this.#sandboxes.delete(id)) this.ends.push({ id, reason: textOf(line, 'reason') });
        return;
      default:
    }
  }

  get sandboxes(): readonly RecordedSandbox[] {
    return [...this.#sandboxes.values()];
  }

  get ready(): readonly RecordedSandbox[] {
    return this.sandboxes.filter(({ state }) => state === 'ready');
  }
}
