/**
 * Converts hosts, join tokens and the certificate authority to the API's messages, and finds the hosts'
 * problems for `baton status`. A host's row comes from the replicated table, and its liveness from the
 * reports of its agent to the leader.
 */
import { joinTokenId, roleOf } from '../../core/hosts/admission.ts';
import { authorityWaitsFor } from '../../core/hosts/authority.ts';
import { isRestarting } from '../../core/hosts/restart.ts';
import type { HostsView } from '../../core/metadata/host-table.ts';
import {
  dataPlanesOf,
  isEphemeral,
  isServingReplica,
  natsServerOf,
  replicaOf,
  workerOf,
  type Host,
  type JoinToken,
} from '../../core/model/cluster/host.ts';
import { durationText } from '../../lib/quantities.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import { clusterOf, type HostsTerm } from './term.ts';

export function joinTokenView(token: JoinToken): api.JoinToken {
  const { hash, uses, used, expiresMs, ephemeralMs, createdMs, createdBy } = token;
  return {
    id: joinTokenId(hash),
    role: roleOf(token),
    uses,
    used,
    expiresMs,
    ephemeralMs,
    createdMs,
    createdBy,
  };
}

/**
 * Returns the state to show. An active host is shown as `unclaimed` while the table has no secret with which
 * its agent could authenticate.
 */
export function stateOf(host: Host, wallMs: number): string {
  if (host.state !== 'active') return host.state;
  if (host.secretHash === '') return 'unclaimed';
  return isRestarting(host, wallMs) ? 'restarting' : 'active';
}

/**
 * Returns a host's message.
 * @param term the leader's state. Without it, the host is shown as not live
 */
export function hostView(host: Host, wallMs: number, term: HostsTerm | undefined): api.Host {
  const { address, number } = host;
  const report = term?.agents.reportOf(number);
  const waitsFor = term === undefined ? 'a leader' : (term.waits.get(number) ?? '');
  return {
    address,
    publicAddress: host.publicAddress,
    ephemeralMs: isEphemeral(host) ? host.ephemeralMs : undefined,
    number,
    role: roleOf(host),
    state: stateOf(host, wallMs),
    live: term?.agents.isLive(number, term.parts.clock.now()) ?? false,
    duplicated: term?.agents.isDuplicated(number, term.parts.clock.now()) || undefined,
    version: report?.programVersion ?? '',
    certificateExpiresMs: report?.certificateExpiresMs || undefined,
    processes: [
      ...(host.isReplica ? [replicaOf(host), natsServerOf(host)] : []),
      ...dataPlanesOf(host),
      workerOf(host),
    ],
    waitsFor: host.state === 'active' ? '' : waitsFor,
  };
}

/**
 * Returns the problem of a host that runs on two machines, or of an active host whose agent (the program that
 * runs its processes) is silent. Nothing else shows that, because the processes of such a host may all report
 * that they are well.
 */
export function hostProblems(host: Host, { agents, parts: { clock } }: HostsTerm): api.Problem[] {
  const { address, number } = host;
  if (agents.isDuplicated(number, clock.now())) {
    const message = `two machines run as the host ${address}, and their workers end each other`;
    return [
      {
        kind: 'host',
        subject: address,
        severity: 'critical',
        message,
        hint: 'on the copy, run baton host leave --force',
      },
    ];
  }
  if (stateOf(host, clock.wall()) !== 'active' || agents.factsOf(number, true, clock.now()).isAwaited)
    return [];
  const message = `the agent of the host ${address} does not report, so its certificates are not renewed`;
  const ifLost = isEphemeral(host)
    ? `it is removed after ${durationText(host.ephemeralMs ?? 0)}, or by`
    : 'run';
  const hint = `on that host, run systemctl restart baton-host; if the host is lost, ${ifLost} baton host remove ${address}`;
  return [{ kind: 'host', subject: address, severity: 'warning', message, hint }];
}

export function authorityView(term: HostsTerm): api.AuthorityState {
  const { authorities } = clusterOf(term.table);
  const { phase, issuer } = authorities;
  const waitsFor =
    authorityWaitsFor(term.facts(), authorities) ?? 'the processes to reload their certificates';
  return {
    fingerprint: issuer.fingerprint,
    expiresMs: issuer.expiresMs,
    phase,
    waitsFor: phase === 'stable' ? '' : waitsFor,
  };
}

/** Returns the distinct platforms of the workers that are not dead. */
export function platformsOf({ leader }: HostsTerm): string[] {
  const live = leader.workers().filter(({ state }) => state !== 'dead');
  return [...new Set(live.flatMap(({ info }) => info?.machine?.platform ?? []))].sort();
}

export const replicaAddresses = (table: HostsView, except = 0): string[] =>
  table
    .list()
    .filter((host) => isServingReplica(host) && host.number !== except)
    .map(({ address }) => address);
