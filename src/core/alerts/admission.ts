/**
 * Bounds the number of alerts that one receiver, such as a chat's webhook, gets. tracker.ts calls it. A
 * finding is one problem of the cluster, and is identified by its kind and its subject, the thing that it
 * concerns. The first findings get alerts of their own. Beyond the limits, the other findings of each kind
 * share one alert.
 */
import { limits } from '../../lib/limits.ts';
import type { Finding } from '../model/cluster/upkeep.ts';

/** The subject of the shared alert. */
export const OTHERS = '(others)';

type Identity = Pick<Finding, 'kind' | 'subject'>;

export const keyOf = ({ kind, subject }: Identity): string => `${kind}/${subject}`;

/**
 * Returns the findings to track, by key. A problem never moves into or out of the shared alert, because the
 * receiver would take that for the end of the problem.
 * @param findings the present problems, with each key at most once
 * @param tracked the alerts that exist already
 */
export function admit(findings: readonly Finding[], tracked: readonly Identity[]): Map<string, Finding> {
  const keys = new Set(tracked.map(keyOf));
  const namedKinds = tracked.filter(({ subject }) => subject !== OTHERS).map(({ kind }) => kind);
  const hasRoom = (kind: string): boolean =>
    !keys.has(keyOf({ kind, subject: OTHERS })) &&
    namedKinds.length < limits.namedAlerts &&
    namedKinds.filter((one) => one === kind).length < limits.namedAlertsOfKind;
  const admitted = new Map<string, Finding>();
  const others = new Map<string, [Finding, ...Finding[]]>();
  for (const finding of findings) {
    const key = keyOf(finding);
    const shared = others.get(finding.kind);
    if (keys.has(key)) admitted.set(key, finding);
    else if (shared !== undefined) shared.push(finding);
    else if (hasRoom(finding.kind)) {
      admitted.set(key, finding);
      namedKinds.push(finding.kind);
    } else others.set(finding.kind, [finding]);
  }
  for (const shared of [...others.values()].map(summaryOf)) admitted.set(keyOf(shared), shared);
  return admitted;
}

/**
 * Builds the shared alert from one example, preferably a critical one. An alert is sent again when its
 * `level` rises, so the level is the number of problems. A notice, which reports an event, gets the highest
 * of their levels instead.
 */
function summaryOf(all: readonly [Finding, ...Finding[]]): Finding {
  const highest = all.reduce((best, one) => ((one.level ?? 0) > (best.level ?? 0) ? one : best));
  const example = all.find(({ severity }) => severity === 'critical') ?? highest;
  return {
    ...example,
    subject: OTHERS,
    message:
      all.length === 1 ? example.message : `${example.message} (and ${all.length - 1} more of this kind)`,
    relearnMs: all.reduce((most, { relearnMs }) => Math.max(most, relearnMs), 0),
    level: example.isNotice ? (highest.level ?? 0) : all.length,
  };
}
