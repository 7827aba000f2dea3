/**
 * Builds the list `problems` of a status reply, for `getStatus`. Each process reports its condition: its
 * host, its clock, and the faults that its own checks have found. This file turns those into problems with a
 * message and a hint for the repair, and adds the problems that the caller has collected elsewhere. health.ts
 * later derives further problems from the whole reply.
 */
import { MAX_SKEW_MS } from '../../../core/clock/cluster-time.ts';
import type { Fault } from '../../../core/model/messages/condition.ts';
import { olderReleaseError } from '../../../core/model/older-release.ts';
import type { ProcessInfo } from '../../../core/model/messages/process-info.ts';
import type * as api from '../../../wire/gen/baton/api/v1/api.ts';
import type { Processes } from '../views/certificate-views.ts';
import { leaderFileProblems } from './replica-problems.ts';

export const MAX_PROBLEMS = 50;
const MAX_IDS = 5;

type ReportedFault = Omit<Fault, 'kind'> & { readonly kind: string };

/** A live process that has reported its condition. */
interface Reporter {
  readonly id: string;
  readonly host: string;
  /** The present time by the process's clock. */
  readonly wallMs: number;
  readonly faults: readonly ReportedFault[];
  /** The address at which data planes connect to the process. */
  readonly listener?: string;
}

/**
 * The inputs of `findProblems`. Each field `of…` has finished problems from one source, which are added to
 * the list as they are.
 */
export interface ProblemFacts {
  readonly replicas: readonly api.Replica[];
  /** The workers and data planes, or undefined if there is no leader. */
  readonly others: Processes | undefined;
  /** The id of the leader, if its network connections are much worse than a follower's. */
  readonly badlyLinked?: string | undefined;
  readonly ofHosts: readonly api.Problem[];
  readonly ofVolumes?: readonly api.Problem[];
  readonly ofAvoided?: readonly api.Problem[];
  readonly ofHeld?: readonly api.Problem[];
  readonly ofUpkeep?: readonly api.Problem[];
  readonly ofSpread?: readonly api.Problem[];
  readonly ofMemory?: readonly api.Problem[];
  readonly ofProcesses?: readonly api.Problem[];
  /**
   * The problems of HTTPS. They are undefined if there is no leader, or if the cluster neither has nor
   * requests certificates for callers. A data plane that cannot open its public port is then no problem.
   */
  readonly ofHttps?: readonly api.Problem[] | undefined;
  /**
   * Whether the queue of asynchronous calls works for the leader. If not, the queue's own state reports the
   * cause, so the data planes' faults about the queue are omitted.
   */
  readonly isQueueWell: boolean;
  /** Returns whether the caller's token may see a function's name. */
  readonly mayShow: (functionName: string) => boolean;
}

/**
 * Returns up to `MAX_PROBLEMS` problems, with the critical ones first, and the median of the processes'
 * clocks.
 */
export function findProblems(facts: ProblemFacts): Pick<api.ClusterStatus, 'problems' | 'wallMs'> {
  const all = reportersOf(facts);
  const wallMs = all.map((one) => one.wallMs).sort((a, b) => a - b)[Math.floor((all.length - 1) / 2)];
  const problems = [
    ...clockProblems(all, wallMs ?? 0),
    ...all.filter(({ id }) => id === facts.badlyLinked).map(linksProblem),
    ...faultProblems(all, facts),
    ...leaderFileProblems(facts.replicas),
    ...facts.ofHosts,
    ...(facts.ofVolumes ?? []),
    ...(facts.ofAvoided ?? []),
    ...(facts.ofHeld ?? []),
    ...(facts.ofUpkeep ?? []),
    ...(facts.ofHttps ?? []),
    ...(facts.ofProcesses ?? []),
    ...(facts.ofMemory ?? []),
    ...(facts.ofSpread ?? []),
  ];
  // The severity `critical` sorts before `warning`.
  problems.sort((a, b) => a.severity.localeCompare(b.severity));
  return { problems: problems.slice(0, MAX_PROBLEMS), wallMs };
}

function reportersOf({ replicas, others }: ProblemFacts): Reporter[] {
  const of = (
    row: { id: string; info?: ProcessInfo | undefined; infoAgeMs: number },
    listener?: string,
  ): Reporter[] => {
    const condition = row.info?.condition;
    if (condition === undefined) return [];
    const { host, wallMs, faults } = condition;
    return [
      { id: row.id, host, wallMs: wallMs + row.infoAgeMs, faults, listener: listener ?? condition.listener },
    ];
  };
  return [
    ...replicas.flatMap(({ id, condition }) =>
      condition
        ? [{ id, ...condition, faults: condition.faults.map((one) => ({ subject: '', ...one })) }]
        : [],
    ),
    ...(others?.dataPlanes ?? []).flatMap((row) => (row.live ? of(row, `tcp:${row.peer}`) : [])),
    ...(others?.workers ?? []).flatMap((row) => (row.state === 'alive' ? of(row) : [])),
  ];
}

function groupsOf<T>(items: readonly T[], keyOf: (item: T) => string): (readonly [T, ...T[]])[] {
  const groups = new Map<string, [T, ...T[]]>();
  for (const item of items) {
    const group = groups.get(keyOf(item));
    if (group === undefined) groups.set(keyOf(item), [item]);
    else group.push(item);
  }
  return [...groups.values()];
}

function idsOf(processes: readonly { readonly id: string }[]): string {
  const ids = processes.map(({ id }) => id);
  const more = ids.length > MAX_IDS ? ` and ${ids.length - MAX_IDS} more` : '';
  return ids.slice(0, MAX_IDS).join(', ') + more;
}

const UNITS = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
] as const;

function spanText(ms: number): string {
  const [unit, size] = UNITS.find(([, length]) => ms >= 2 * length) ?? ['s', 1_000];
  return `${Math.round(ms / size)} ${unit}`;
}

function clockProblems(all: readonly Reporter[], usualMs: number): api.Problem[] {
  const wrong = all.filter(({ wallMs }) => Math.abs(wallMs - usualMs) > MAX_SKEW_MS);
  return groupsOf(wrong, ({ host, wallMs }) => `${host} ${wallMs > usualMs}`).map((group) => {
    const [{ host, wallMs }] = group;
    const skew = `${spanText(Math.abs(wallMs - usualMs))} ${wallMs > usualMs ? 'ahead of' : 'behind'}`;
    return {
      kind: 'clock',
      subject: host,
      severity: 'critical',
      message: `the clock of ${idsOf(group)} on ${host} is ${skew} the other processes`,
      hint: 'TLS, stored results and the functions there depend on it; on the host that is wrong, run timedatectl set-ntp true',
    };
  });
}

/**
 * Returns the problems for the reported faults, some of which are omitted. Processes that report the same
 * fault usually share one problem. A fault of a disk or a port has one for each process, and a fault of the
 * jails' network one for each host.
 */
function faultProblems(all: readonly Reporter[], facts: ProblemFacts): api.Problem[] {
  const byId = new Map(all.map((one) => [one.id, one]));
  const reported = all.flatMap(({ id, host, faults }) => faults.map((fault) => ({ id, host, ...fault })));
  const groups = groupsOf(reported, ({ id, host, kind, subject, place }) => {
    if (kind.includes('disk')) return id;
    if (kind === 'jail-network') return `${kind} ${host}`;
    return kind === 'port' ? `${id} ${place}` : `${kind} ${subject} ${place}`;
  });
  return groups.flatMap((group): api.Problem[] => {
    const [fault] = group;
    const { kind, subject, place, detail } = fault;
    const from = `data plane${group.length === 1 ? '' : 's'} ${idsOf(group)}`;
    if (kind.includes('disk')) return [{ subject: fault.id, ...diskProblem(fault) }];
    if (kind === 'older-release') {
      const { message, hint = '' } = olderReleaseError(place);
      return [{ kind: 'process', subject: place, severity: 'critical', message, hint }];
    }
    if (kind === 'jail-network') {
      const message = `on ${fault.host} (${idsOf(group)}), ${detail}`;
      const hint = place || 'on that host, run baton doctor and the commands that it prints';
      return [{ kind: 'connection', subject: fault.host, severity: 'critical', message, hint }];
    }
    if (kind === 'port' && facts.ofHttps !== undefined) {
      const message = `port ${place} of ${from} on ${fault.host} ${detail}`;
      const hint =
        'the data plane takes the port as soon as it can; to use another one, see docs/reference/cli.md#baton-https';
      return [{ kind, subject: fault.id, severity: 'warning', message, hint }];
    }
    if (kind === 'queue' && facts.isQueueWell) {
      const hint = 'check the key queue in its configuration, its user in nats.conf, and the firewall';
      return [
        {
          kind,
          subject: 'data planes',
          severity: 'critical',
          message: `${from} cannot use the queue: ${detail}`,
          hint,
        },
      ];
    }
    if (kind === 'issuer' && facts.mayShow(subject)) {
      const message = `${from} cannot fetch the keys of ${place}, the JWT issuer of ${subject}: ${detail}`;
      const hint = `tokens with keys that are not known yet are refused; check the issuer, and jwt in baton describe ${subject}`;
      return [{ kind, subject, severity: 'warning', message, hint }];
    }
    const target = byId.get(subject);
    // The remaining faults are failed connections to the process `subject` at the address `place`. If that
    // process is down or has another address now, the network is not at fault.
    return target?.listener === place ? [connectionProblem(from, target, fault)] : [];
  });
}

function linksProblem({ id, host }: Reporter): api.Problem {
  return {
    kind: 'connection',
    subject: id,
    severity: 'critical',
    message: `the leader ${id} on ${host} has slow or broken links, so sound processes may appear to be down`,
    hint: 'check the network of that host; the leader hands over within a minute, or with baton transfer-leadership',
  };
}

function diskProblem({
  id,
  host,
  kind,
  place,
  detail,
}: ReportedFault & Pick<Reporter, 'id' | 'host'>): api.Problem {
  const disk = `the disk of ${id} on ${host} (${place})`;
  if (kind === 'disk-failed') {
    const hint = 'check the mount, the owner of the directory, and dmesg on that host';
    return { kind: 'disk', severity: 'critical', message: `${disk} cannot be written: ${detail}`, hint };
  }
  if (kind === 'slow-disk') {
    const hint = 'check the load and the volume of that host, with iostat -x 1 and dmesg';
    return { kind: 'disk', severity: 'warning', message: `${disk} is slow or hangs`, hint };
  }
  const hint = detail.includes('inodes')
    ? `delete files on that host; for their number: df -i ${place}`
    : `make room on that host; for the sizes: df -h ${place}`;
  return kind === 'disk-full'
    ? { kind: 'disk', severity: 'critical', message: `${disk} is full${detail && `: ${detail}`}`, hint }
    : { kind: 'disk', severity: 'warning', message: `${disk} is almost full: ${detail}`, hint };
}

function connectionProblem(
  from: string,
  { id, host }: Reporter,
  { kind, place, detail }: ReportedFault,
): api.Problem {
  const address = place.slice(place.indexOf(':') + 1);
  // Without TLS, data planes connect to a range of a worker's ports, and not to a single one.
  const isRange = kind === 'worker' && place.startsWith('tcp:');
  const ports = isRange
    ? 'the range of its key ports'
    : `port ${address.slice(address.lastIndexOf(':') + 1)}`;
  const role = kind === 'worker' ? 'worker' : 'data plane';
  return {
    kind: 'connection',
    subject: id,
    severity: 'critical',
    message: `${role} ${id} on ${host} is unreachable at ${address} for ${from}: ${detail}`,
    hint: `open ${ports} in the firewalls between them, and check that the host still has this address`,
  };
}
