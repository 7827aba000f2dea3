/**
 * The facts that each process reports about itself, such as its version, the expiry of its certificates and
 * its own checks. `baton status` and the metrics show them. `InfoSchedule` adds them to only some of the
 * reports that a process sends to the leader, so that the others stay small.
 */
import { family } from '../../../lib/exposition.ts';
import { limits } from '../../../lib/limits.ts';
import type { Machine } from '../../../lib/machine.ts';
import type { Condition } from './condition.ts';
import type { PublicPorts } from '../cluster/https.ts';
import type { VolumeOffer } from '../functions/volume.ts';

/**
 * The kinds of certificates: the process' own, its issuers, those for callers, and those of the NATS servers.
 */
export const CERTIFICATE_KINDS = ['process', 'authority', 'caller', 'nats'] as const;
export type CertificateKind = (typeof CERTIFICATE_KINDS)[number];

/** The expiry of one certificate. Times are in milliseconds since 1970. */
export interface CertificateExpiry {
  readonly kind: CertificateKind;
  /** The certificate's common name. */
  readonly subject: string;
  readonly expiresMs: number;
  /** The time from which the renewal is overdue. */
  readonly warnMs: number;
}

export interface ProcessInfo {
  readonly version: string;
  /** The certificate that expires first, if the process has any. */
  readonly certificate?: CertificateExpiry | undefined;
  readonly condition?: Condition | undefined;
  /** The facts about the machine, which only workers report. */
  readonly machine?: Machine | undefined;
  /** The volumes of a worker that has any. Those are directories that functions can mount. */
  readonly volumes?: { readonly rows: readonly VolumeOffer[] } | undefined;
  /** The public ports of a data plane with the key `public`. */
  readonly publicPorts?: PublicPorts | undefined;
  /**
   * Whether the process runs with `--ephemeral` and is stopping. Once it has ended, it is no part of the
   * cluster.
   */
  readonly leaving?: boolean | undefined;
}

/** The functions through which a process provides its present facts. */
export interface ProcessFacts {
  readonly version: string;
  certificates(): readonly CertificateExpiry[];
  /** Returns one line if the process is not ready because of an expired certificate. */
  expiryProblem(): string | undefined;
  readonly condition?: (() => Condition) | undefined;
  /** Returns whether the disk is slow. Each change of the result goes into the next report. */
  readonly isDiskSlow?: () => boolean;
  /** Returns undefined until the machine's interpreters are known. */
  readonly machine?: () => Machine | undefined;
  readonly publicPorts?: () => PublicPorts;
  /** Returns the worker's volumes. Each new list goes into the next report. */
  readonly volumes?: () => readonly VolumeOffer[];
}

/** Returns the item that expires first. Of several that expire together, it is the first in the list. */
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
  #introducedMs = Number.NEGATIVE_INFINITY;
  #isLeaving = false;
  #wasDiskSlow = false;
  #volumes: readonly VolumeOffer[] | undefined;

  constructor(facts: ProcessFacts | undefined) {
    this.#facts = facts;
  }

  /** Puts the info into the next report. Call this for a new leader, and when the condition has changed. */
  reset(): void {
    this.#dueMs = Number.NEGATIVE_INFINITY;
  }

  /** Acts as {@link reset}, for a worker's first report to a leader. */
  introduce(nowMs: number): void {
    this.#introducedMs = nowMs;
    this.reset();
  }

  announceLeaving(): void {
    this.#isLeaving = true;
    this.reset();
  }

  /** Returns the report, with the info if that is due. */
  addTo<Report extends { readonly info?: ProcessInfo | undefined }>(report: Report, nowMs: number): Report {
    const isDiskSlow = this.#facts?.isDiskSlow?.() === true;
    const volumes = this.#facts?.volumes?.();
    if (isDiskSlow !== this.#wasDiskSlow || volumes !== this.#volumes) this.reset();
    this.#volumes = volumes;
    this.#wasDiskSlow = isDiskSlow;
    if (nowMs < this.#dueMs || this.#facts === undefined) return report;
    // A new leader that has missed the first report would take the worker's volumes for missing, so they are
    // repeated for a while. A leaving process repeats the info too, because any report may be its last.
    const isNewLeader = nowMs - this.#introducedMs < limits.processInfoMs;
    const isRepeated = this.#isLeaving || (isNewLeader && (volumes?.length ?? 0) > 0);
    if (!isRepeated) this.#dueMs = nowMs + limits.processInfoMs;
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

/** Returns the metric of the expiries in Prometheus' text format, or an empty text without certificates. */
export function expirySeries(facts: ProcessFacts | undefined): string {
  const all = facts?.certificates() ?? [];
  const samples = CERTIFICATE_KINDS.flatMap((kind) => {
    const first = earliest(all.filter((one) => one.kind === kind));
    return first === undefined ? [] : [[{ kind }, first.expiresMs / 1_000] as const];
  });
  if (samples.length === 0) return '';
  return family(
    /**
     * The earliest expiry among its certificates of this [kind](http-api.md#certificateexpiry), in seconds
     * since 1970.
     */
    'baton_certificate_expiry_timestamp_seconds',
    'gauge',
    'Earliest expiry of the certificates of a kind that this process uses',
    samples,
  );
}
