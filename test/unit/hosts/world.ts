/** A table of hosts with the facts around it, for the decisions of src/core/hosts. */
import { expect } from 'vitest';
import type { AgentFacts, Decision, Facts, MemberFacts } from '../../../src/core/hosts/facts.ts';
import { laggardsOf, nextStep, type Wait } from '../../../src/core/hosts/steps.ts';
import type { DrainRow } from '../../../src/core/leader/types.ts';
import { HostTable } from '../../../src/core/metadata/host-table.ts';
import {
  replicaOf,
  workerOf,
  type Authority,
  type Host,
  type HostKeys,
  type HostsCluster,
} from '../../../src/core/model/cluster/host.ts';
import { isBatonError, type BatonError } from '../../../src/lib/errors.ts';

export const NOW: number = Date.UTC(2031, 4, 17);
export const DAY = 86_400_000;

export function keysOf(name: string, isReplica: boolean): HostKeys {
  const key = (unit: string): HostKeys['worker'] => ({ pem: 'PEM', hash: `${name}-${unit}` });
  return {
    dataPlane: key('dp'),
    worker: key('w'),
    ...(isReplica && { nats: key('n'), controlPlane: key('r') }),
  };
}

export function authority(name: string): Authority {
  return {
    cert: name,
    key: 'sealed',
    fingerprint: name,
    expiresMs: NOW + 3_650 * DAY,
    crossCertificates: [],
  };
}

export function refusalOf(decide: () => unknown): BatonError {
  try {
    decide();
  } catch (error) {
    if (isBatonError(error)) return error;
    throw error;
  }
  throw new Error('it was not refused');
}

/** Hosts are named a, b, c … and numbered from 1. All are active and up to date at first. */
export class World {
  readonly table: HostTable = new HostTable();
  readonly agents: Map<string, AgentFacts> = new Map();
  readonly drains: Map<string, Partial<DrainRow>> = new Map();
  members: MemberFacts[];
  queueWaitsFor: string | undefined;
  isQueueEvacuated = false;
  wallMs: number = NOW;

  constructor(replicas: number, workers = 0) {
    const cluster: HostsCluster = {
      authorities: { phase: 'stable', issuer: authority('first'), version: 1 },
      firstFingerprint: 'first',
      credentials: 'sealed',
      certificateLifetimeMs: 90 * DAY,
      apiNames: ['api.example'],
      callerNames: [],
    };
    const hosts = Array.from({ length: replicas + workers }, (_, i) => {
      const [address, isReplica] = [String.fromCodePoint(97 + i), i < replicas];
      const keys = keysOf(address, isReplica);
      return {
        number: i + 1,
        address,
        isReplica,
        state: 'active',
        keys,
        secretHash: `secret-${address}`,
        passwords: '',
      } as const;
    });
    this.commit({ edit: { isShared: true, cluster, hosts } });
    this.members = hosts
      .slice(0, replicas)
      .map((host) => ({ id: replicaOf(host), isVoter: true, isReachable: true }));
    this.apply();
  }

  get facts(): Facts {
    const { table, wallMs, members, queueWaitsFor, isQueueEvacuated } = this;
    return {
      table,
      wallMs,
      members,
      queueWaitsFor,
      isQueueEvacuated,
      agentOf: ({ address }) =>
        this.agents.get(address) ?? { isAwaited: true, isStalled: false, applied: 0, issuer: '' },
      drainOf: (host) => {
        const idle = {
          worker: workerOf(host),
          phase: 'none',
          left: 0,
          moving: 0,
          finishing: 0,
          waiting: [],
          killed: [],
        } as const;
        return { ...idle, ...this.drains.get(host.address) };
      },
    };
  }

  get cluster(): HostsCluster {
    if (this.table.cluster === undefined) throw new Error('no cluster');
    return this.table.cluster;
  }

  host(address: string): Host {
    const host = this.table.list().find((one) => one.address === address);
    if (host === undefined) throw new Error(`no host ${address}`);
    return host;
  }

  commit(decision: Decision | undefined): void {
    if (decision === undefined) return;
    const command = {
      requestId: { base: 0, nonce: '' },
      version: this.table.version + 1,
      edit: decision.edit,
    };
    expect(this.table.apply({ kind: 'edit-hosts', ...command }).outcome.kind).toBe('done');
  }

  /** These agents apply the present table; by default all that are live. */
  apply(...addresses: readonly string[]): void {
    const live = this.table.list().filter((host) => this.facts.agentOf(host).isAwaited);
    const issuer = this.cluster.authorities.issuer.fingerprint;
    for (const address of addresses.length > 0 ? addresses : live.map((host) => host.address))
      this.agents.set(address, { isAwaited: true, isStalled: false, applied: this.table.version, issuer });
  }

  kill(address: string): void {
    const host = this.host(address);
    this.agents.set(address, { ...this.facts.agentOf(host), isAwaited: false });
    this.drains.set(address, { phase: 'dead' });
    this.members = this.members.map((one) =>
      one.id === replicaOf(host) ? { ...one, isReachable: false } : one,
    );
  }

  /** Takes the host's steps until it must wait. */
  advance(address: string): Partial<Wait> & { readonly state: string } {
    for (;;) {
      const host = this.table.list().find((one) => one.address === address);
      if (host === undefined) return { state: 'removed' };
      const step = nextStep(this.facts, host, laggardsOf(this.facts));
      if (step === undefined || !('edit' in step)) return { state: host.state, ...step };
      this.commit(step);
    }
  }
}
