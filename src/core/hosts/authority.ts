/**
 * Replaces the certificate authority of the hosts that `baton host` manages, in three phases: all hosts trust
 * both authorities (`trusting`), all get certificates of the new one (`issuing`), and all drop the old one
 * (`dropping`). Each phase waits for every host that has been admitted, also for one that is down, which
 * would otherwise come back unable to reach the others. The leader carries out these decisions
 * (control-plane/hosts/driver.ts).
 */
import { limits } from '../../lib/limits.ts';
import type { HostsView } from '../metadata/host-table.ts';
import { isWaiting, type Authorities, type Authority, type HostsCluster } from '../model/cluster/host.ts';
import { addressesOf, type Decision, type Facts } from './facts.ts';

export function isReplacementDue({ phase, issuer }: Authorities, wallMs: number): boolean {
  return phase === 'stable' && issuer.expiresMs - wallMs < limits.authorityReserveMs;
}

/** Returns the decision that enters the phase `next`. */
function entered(
  table: HostsView,
  cluster: HostsCluster,
  next: Omit<Authorities, 'version'>,
  message: string,
): Decision {
  const authorities = { version: table.version + 1, ...next };
  return {
    edit: { isShared: next.phase !== 'stable', cluster: { ...cluster, authorities } },
    event: { kind: 'authority', subject: next.phase, message },
  };
}

/**
 * Begins the first phase. In `Authorities`, `issuer` signs the hosts' certificates, and `other` is trusted
 * beside it.
 * @param successor the new authority, with one cross-certificate: a certificate for its key that the present
 * authority has signed
 */
export function beginReplacement(table: HostsView, cluster: HostsCluster, successor: Authority): Decision {
  const { issuer } = cluster.authorities;
  const chain = [...successor.crossCertificates, ...issuer.crossCertificates];
  const other = { ...successor, crossCertificates: chain.slice(0, limits.crossCertificates) };
  return entered(table, cluster, { phase: 'trusting', issuer, other }, `hosts add ${other.fingerprint}`);
}

/** Describes the hosts that the phase waits for, or returns undefined if all have completed it. */
export function authorityWaitsFor(facts: Facts, { phase, issuer, version }: Authorities): string | undefined {
  if (phase === 'stable') return undefined;
  const behind = facts.table.list().filter((host) => {
    const agent = facts.agentOf(host);
    return !isWaiting(host) && (agent.applied < version || agent.issuer !== issuer.fingerprint);
  });
  const down = behind.filter((host) => !facts.agentOf(host).isAwaited);
  if (down.length > 0)
    return `${addressesOf(down)}, whose agent is down: start it, or remove the host with baton host remove`;
  return behind.length === 0 ? undefined : `${addressesOf(behind)} to apply the change`;
}

/**
 * Ends the present phase. Call this once {@link authorityWaitsFor} is undefined, and the processes have had
 * time to reload their files.
 */
export function nextPhase(table: HostsView, cluster: HostsCluster): Decision {
  const { phase, issuer, other = issuer } = cluster.authorities;
  if (phase === 'trusting') {
    const next = { phase: 'issuing', issuer: other, other: issuer } as const;
    return entered(table, cluster, next, `hosts get certificates of ${other.fingerprint}`);
  }
  if (phase === 'issuing') {
    const next = entered(table, cluster, { phase: 'dropping', issuer }, `hosts drop ${other.fingerprint}`);
    // A join token contains the fingerprint of an authority. Those with the old one admit no host any more,
    // so they must not be listed as valid.
    const voided = table.listTokens().filter(({ fingerprint }) => fingerprint !== issuer.fingerprint);
    return { ...next, edit: { ...next.edit, droppedTokens: voided.map(({ hash }) => hash) } };
  }
  return entered(table, cluster, { phase: 'stable', issuer }, `replaced by ${issuer.fingerprint}`);
}

/**
 * Returns when a host's certificates are renewed: after a third of their lifetime, or at once if another
 * authority issued them.
 */
export function renewalMs(
  { authorities, certificateLifetimeMs }: HostsCluster,
  certified: { readonly certificateExpiresMs: number; readonly certificateIssuer: string },
): number {
  if (certified.certificateIssuer !== authorities.issuer.fingerprint) return 0;
  return certified.certificateExpiresMs - (2 * certificateLifetimeMs) / 3;
}
