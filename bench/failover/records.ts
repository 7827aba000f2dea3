/**
 * Events from the logs of the processes: leaders, how each term began, and under which fence data planes and
 * workers acted. All times are of the machine's monotonic clock.
 */
import { ProcessLog, textOf, type LogLine } from '../../chaos/histories/process-log.ts';
import { FenceWitness } from '../../chaos/verifiers/fence.ts';
import type { MemberKind } from '../../src/hosting/local/members.ts';
import type { Testbed } from '../../cluster/testbed/testbed.ts';

export interface TermTimeline {
  readonly replica: string;
  readonly term: number;
  readonly cause: string;
  readonly campaigns: number;
  /** The first sandbox that was created in the term. */
  readonly sandbox: string;
  readonly atMs: Readonly<Record<string, number>>;
}

/** What a data plane logged about a term. */
interface Hearing {
  heardMs: number;
  /** The first new sandbox under it. */
  sandbox: string;
  sandboxMs: number;
}

export interface TermSeen {
  readonly term: number;
  /** When a replica first logged this term. */
  readonly atMs: number;
}

export class Records {
  readonly fences: FenceWitness = new FenceWitness();
  readonly #logs: readonly (readonly [string, ProcessLog])[];
  readonly #leading = new Map<number, TermTimeline>();
  readonly #timelines = new Map<number, TermTimeline>();
  readonly #terms = new Map<number, number>();
  readonly #hearings = new Map<string, Hearing>();
  readonly #roles = new Map<string, { readonly role: string; readonly term: number }>();

  /** @param kinds of the processes whose logs are read */
  constructor(cluster: Testbed, kinds: readonly MemberKind[] = ['replica', 'data-plane', 'worker']) {
    this.#logs = kinds
      .flatMap((kind) => cluster.ids(kind))
      .map((id) => [id, new ProcessLog(cluster.logPath(id))]);
  }

  read(): void {
    for (const [id, log] of this.#logs) for (const line of log.read()) this.#note(id, line);
  }

  #note(id: string, line: LogLine): void {
    const term = numberOf(line, 'term');
    switch (line.message) {
      case 'raft':
        this.#terms.set(term, Math.min(this.#terms.get(term) ?? Infinity, numberOf(line, 'atMs')));
        this.#roles.set(id, { role: textOf(line, 'role'), term });
        return;
      case 'leading: first entry of this term applied':
        this.#leading.set(term, timelineOf(id, line));
        return;
      case 'the first cold start of this term':
        this.#timelines.set(term, timelineOf(id, line));
        return;
      case 'fence accepted':
        this.#hearing(id, term).heardMs = numberOf(line, 'atMs');
        return this.#acted(id, line);
      case 'the first new sandbox of this term':
        Object.assign(this.#hearing(id, term), {
          sandbox: textOf(line, 'sandbox'),
          sandboxMs: numberOf(line, 'atMs'),
        });
        return;
      case 'command accepted':
        return this.#acted(id, line);
      default:
    }
  }

  #acted(id: string, line: LogLine): void {
    this.fences.see(id, { epoch: numberOf(line, 'epoch'), term: numberOf(line, 'term') });
  }

  #hearing(dataPlane: string, term: number): Hearing {
    const key = `${dataPlane} ${term}`;
    const known = this.#hearings.get(key) ?? { heardMs: 0, sandbox: '', sandboxMs: 0 };
    this.#hearings.set(key, known);
    return known;
  }

  /** The highest term above this one that has a leader. */
  leadingAbove(term: number): TermTimeline | undefined {
    const terms = [...this.#leading.keys()].filter((led) => led > term);
    return terms.length === 0 ? undefined : this.#leading.get(Math.max(...terms));
  }

  /** Undefined if the term had no leader. */
  leadership(term: number): TermTimeline | undefined {
    return this.#leading.get(term);
  }

  /** With the first cold start; undefined before there was one. */
  timeline(term: number): TermTimeline | undefined {
    return this.#timelines.get(term);
  }

  heard(dataPlane: string, term: number): Hearing | undefined {
    return this.#hearings.get(`${dataPlane} ${term}`);
  }

  /** The replica's last status. */
  role(replica: string): { readonly role: string; readonly term: number } | undefined {
    return this.#roles.get(replica);
  }

  /** Terms with a leader, and when each began; in order. */
  get leaderships(): readonly TermSeen[] {
    return [...this.#leading]
      .map(([term, { atMs }]) => ({ term, atMs: atMs['no-op'] ?? 0 }))
      .toSorted((a, b) => a.term - b.term);
  }

  get terms(): readonly TermSeen[] {
    return [...this.#terms].map(([term, atMs]) => ({ term, atMs })).sort((a, b) => a.term - b.term);
  }
}

function timelineOf(replica: string, line: LogLine): TermTimeline {
  return {
    replica,
    term: numberOf(line, 'term'),
    cause: textOf(line, 'cause'),
    campaigns: numberOf(line, 'campaigns'),
    sandbox: textOf(line, 'sandbox'),
    atMs: (line.fields['atMs'] ?? {}) as Record<string, number>,
  };
}

function numberOf({ fields }: LogLine, name: string): number {
  const value = fields[name];
  return typeof value === 'number' ? value : 0;
}
