/** The result of each damage, and their table. */
import { verdict, type Verdict } from '../verifiers/verdict.ts';
import { DAMAGES, type Damage } from './files.ts';

/**
 * `harmless`: the process works without replacing that file. `repaired`: it works, and has replaced the file.
 * `named`: it works after the command in its log or in the status. `exception`: the guarantees name it, and
 * the manual's repair works. `absent`: no file of that kind was left to damage.
 */
export type Outcome = 'harmless' | 'repaired' | 'named' | 'exception' | 'absent' | 'FAILED';

export interface Row {
  /** With the process, such as `worker/artifacts/ID`. */
  readonly kind: string;
  readonly damage: Damage;
  readonly evidence: string;
  readonly outcome: Outcome;
  /** The failure, or the command. */
  readonly detail: string;
  readonly ms: number;
}

const lineOf = ({ kind, damage, evidence, detail }: Row): string =>
  `${kind}:${damage} (${evidence}): ${detail}`;

/** One line for each kind, and then the details. */
export function tableOf(rows: readonly Row[]): string[] {
  const kinds = [...new Set(rows.map(({ kind }) => kind))].sort();
  const width = Math.max(0, ...kinds.map(({ length }) => length));
  const line = (first: string, cellOf: (damage: Damage) => string): string =>
    [first.padEnd(width), ...DAMAGES.map((damage) => cellOf(damage).padEnd(9))].join('  ').trimEnd();
  return [
    line('FILE', (damage) => damage.toUpperCase()),
    ...kinds.map((kind) =>
      line(kind, (damage) => rows.find((row) => row.kind === kind && row.damage === damage)?.outcome ?? '-'),
    ),
    ...rows.filter(({ detail }) => detail !== '').map((row) => `${row.outcome}: ${lineOf(row)}`),
  ];
}

export function judgeOutcomes(rows: readonly Row[]): Verdict {
  if (rows.every(({ outcome }) => outcome === 'absent')) return { ok: false, what: 'no file was damaged' };
  const withOutcome = (wanted: Outcome): Row[] => rows.filter(({ outcome }) => outcome === wanted);
  const counts = (['harmless', 'repaired', 'named', 'exception', 'absent'] as const).map(
    (one) => `${one} ${withOutcome(one).length}`,
  );
  return verdict(withOutcome('FAILED').map(lineOf), counts.join(', '));
}
