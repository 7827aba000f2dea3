/**
 * One leader's record of the agents, the processes that manage the hosts of `baton host`. An agent keeps
 * calling the leader for its configuration, and reports the version that it has applied. That is a version of
 * the replicated table of hosts. These calls show whether an agent is live, and whether it is stalled, which
 * means that it fails to apply a version (facts.ts). Times are monotonic.
 */
import { limits } from '../../lib/limits.ts';
import type { Fence } from '../model/fence.ts';
import type { AgentFacts } from './facts.ts';

export interface AgentReport {
  readonly appliedVersion: string;
  readonly programVersion: string;
  readonly certificateExpiresMs: number;
  readonly certificateIssuer: string;
  /** An id that differs for each start of an agent. */
  readonly run?: string;
}

/**
 * Returns a version of the table as agents see it. The epoch comes first, because `baton recover` may take
 * the table back to an earlier version.
 */
export const versionText = (epoch: Fence['epoch'], version: number): string => `${epoch}.${version}`;

function parseVersion(text: string): { readonly epoch: number; readonly version: number } {
  const [, epoch = 0, version = 0] = /^(\d{1,16})\.(\d{1,16})$/.exec(text) ?? [];
  return { epoch: Number(epoch), version: Number(version) };
}

/** Returns a negative number if `a` is older than `b`. */
export function compareVersions(a: string, b: string): number {
  const [first, second] = [parseVersion(a), parseVersion(b)];
  return first.epoch - second.epoch || first.version - second.version;
}

interface Agent {
  report: AgentReport;
  applied: number;
  /** The oldest configuration that the agent has not applied, and when it first called without it. */
  owed?: { readonly version: number; readonly sinceMs: number } | undefined;
  /** The id of the agent's start before the one that `report` is from. */
  formerRun?: string | undefined;
  /** When an agent with that earlier id last called again, which shows that two agents run. */
  duplicatedMs?: number;
  openCalls: number;
  lastMs: number;
}

export class Agents {
  readonly #epoch: number;
  readonly #sinceMs: number;
  readonly #agents = new Map<number, Agent>();

  constructor(epoch: number, nowMs: number) {
    this.#epoch = epoch;
    this.#sinceMs = nowMs;
  }

  /**
   * Records the beginning of a call from the agent of the host with this number.
   * @param wanted the version of its configuration
   * @returns the function to call when the agent's call ends
   */
  called(number: number, report: AgentReport, wanted: number, nowMs: number): (nowMs: number) => void {
    const agent = this.#agents.getOrInsert(number, { report, applied: 0, openCalls: 0, lastMs: nowMs });
    const { epoch, version } = parseVersion(report.appliedVersion);
    if (report.run !== agent.report.run) {
      if (report.run !== undefined && report.run === agent.formerRun) agent.duplicatedMs = nowMs;
      agent.formerRun = agent.report.run;
    }
    agent.report = report;
    agent.applied = epoch === this.#epoch ? version : 0;
    if (agent.applied >= (agent.owed?.version ?? 0))
      agent.owed = agent.applied < wanted ? { version: wanted, sinceMs: nowMs } : undefined;
    agent.openCalls++;
    return (endedMs) => {
      agent.openCalls--;
      agent.lastMs = endedMs;
    };
  }

  forget(number: number): void {
    this.#agents.delete(number);
  }

  reportOf(number: number): AgentReport | undefined {
    return this.#agents.get(number)?.report;
  }

  isLive(number: number, nowMs: number): boolean {
    return this.#agents.has(number) && this.#silentMs(number, nowMs) < limits.agentSilenceMs;
  }

  /**
   * Whether two agents call in turn for this host. After a mere restart, the former one does not call again.
   */
  isDuplicated(number: number, nowMs: number): boolean {
    return nowMs - (this.#agents.get(number)?.duplicatedMs ?? -Infinity) < 2 * limits.agentSilenceMs;
  }

  /**
   * Returns the facts about a host's agent.
   * @param isWorkerAlive whether the host's worker reports. The host is then running, so its agent gets more
   * time: it may be restarting, or waiting for a replica that lost power
   */
  factsOf(number: number, isWorkerAlive: boolean, nowMs: number): AgentFacts {
    const agent = this.#agents.get(number);
    const patienceMs = isWorkerAlive ? limits.agentReconnectMs : limits.agentSilenceMs;
    return {
      isAwaited: this.#silentMs(number, nowMs) < patienceMs,
      isStalled: nowMs - (agent?.owed?.sinceMs ?? nowMs) >= limits.agentApplyMs,
      applied: agent?.applied ?? 0,
      issuer: agent?.report.certificateIssuer ?? '',
    };
  }

  #silentMs(number: number, nowMs: number): number {
    const agent = this.#agents.get(number);
    if (agent === undefined) return nowMs - this.#sinceMs;
    return agent.openCalls > 0 ? 0 : nowMs - agent.lastMs;
  }
}
