/** The version of a process and the expiry of its certificates, as `baton status` and the metrics show them. */
import { family } from '../../lib/exposition.ts';
import { limits } from '../../lib/limits.ts';
import type { Machine } from '../../lib/machine.ts';
import type { Condition } from './condition.ts';
import type { PublicPorts } from './https.ts';
import type { VolumeOffer } from './volume.ts';

/** The process' own certificate, its issuers, those for callers, and those of the NATS servers. */
export const CERTIFICATE_KINDS = ['process', 'authority', 'caller', 'nats'] as const;
export type CertificateKind = (typeof CERTIFICATE_KINDS)[number];

/** Times are in ms since 1970. */
export interface CertificateExpiry {
  readonly kind: CertificateKind;
  /** The common name. */
  readonly subject: string;
  readonly expiresMs: number;
  /** From then on, renewal is overdue. */
  readonly warnMs: number;
}

export interface ProcessInfo {
  readonly version: string;
  /** The one that expires first. Undefined: the process has none. */
  readonly certificate?: CertificateExpiry | undefined;
  readonly condition?: Condition | undefined;
  /** Only workers report it. */
  readonly machine?: Machine | undefined;
  /** Only workers that have any report them. */
  readonly volumes?: { readonly rows: readonly VolumeOffer[] } | undefined;
  /** Only data planes with the key `public` report it. */
  readonly publicPorts?: PublicPorts | undefined;
  /** It runs with `--ephemeral` and is stopping: once it has ended, it is no part of the cluster. */
  readonly leaving?: boolean | undefined;
}

export interface ProcessFacts {
  readonly version: string;
  certificates(): readonly CertificateExpiry[];
  /** One line if the process is not ready because of an expired certificate. */
  expiryProblem(): string | undefined;
  readonly condition?: (() => Condition) | undefined;
  /** The next report has each change of this. */
  readonly isDiskSlow?: () => boolean;
  /** It returns undefined until the interpreters are known. */
  readonly machine?: () => Machine | undefined;
  readonly publicPorts?: () => PublicPorts;
  /** The next report has each new list. */
  readonly volumes?: () => readonly VolumeOffer[];
}

/** Of several that expire together, the first in the list. */
export function earliest<T extends { readonly expiresMs: number }>(
  all: readonly (T | undefined)[],
): T | undefined {
  let first: T | undefined;
  for (const one of all) if (one !== undefined && one.expiresMs < (first?.expiresMs ?? Infinity)) first = one;
  return first;
}

/** Adds the info to one report every few seconds, so that the others stay small. */
export class InfoSchedule {
  readonly #facts: ProcessFacts | undefined;
  #dueMs = Number.NEGATIVE_INFINITY;
  #isLeaving = false;
  #wasDiskSlow = false;
  #volumes: readonly VolumeOffer[] | undefined;

  constructor(facts: ProcessFacts | undefined) {
    this.#facts = facts;
  }

  /** The next report has the info. Call this for a new leader, and when the condition has changed. */
  reset(): void {
    this.#dueMs = Number.NEGATIVE_INFINITY;
  }

  announceLeaving(): void {
    this.#isLeaving = true;
    this.reset();
  }

  addTo<Report extends { readonly info?: ProcessInfo | undefined }>(report: Report, nowMs: number): Report {
    const isDiskSlow = this.#facts?.isDiskSlow?.() === true;
    const volumes = this.#facts?.volumes?.();
    if (isDiskSlow !== this.#wasDiskSlow || volumes !== this.#volumes) this.reset();
    this.#volumes = volumes;
    this.#wasDiskSlow = isDiskSlow;
    if (nowMs < this.#dueMs || this.#facts === undefined) return report;
    // A leaving process repeats it in each report, because any one may be its last.
    if (!this.#isLeaving) this.#dueMs = nowMs + limits.processInfoMs;
    const { version, condition } = this.#facts;
    const machine = this.#facts.machine?.();
    const publicPorts = this.#facts.publicPorts?.();
    const info = {
      version,
      certificate: earliest(this.#facts.certificates()),
      ...(machine && { machine }),
      ...(volumes !== undefined && volumes.length > 0 && { volumes: { rows: volumes } }),
      ...(publicPorts && { publicPorts }),
      ...(this.#isLeaving && { leaving: true }),
    };
    return { info: condition === undefined ? info : { condition: condition(), ...info }, ...report };
  }
}

/** In Prometheus' text format; empty without certificates. */
export function expirySeries(facts: ProcessFacts | undefined): string {
  const all = facts?.certificates() ?? [];
  const samples = CERTIFICATE_KINDS.flatMap((kind) => {
    const first = earliest(all.filter((one) => one.kind === kind));
    return first === undefined ? [] : [[{ kind }, first.expiresMs / 1_000] as const];
  });
  if (samples.length === 0) return '';
  return family(
    /** The earliest expiry among its certificates of this [kind](http-api.md#certificateexpiry), in seconds since 1970. */
    'baton_certificate_expiry_timestamp_seconds',
    'gauge',
    'Earliest expiry of the certificates of a kind that this process uses',
    samples,
  );
}
