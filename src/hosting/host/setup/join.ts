/** `baton host join`: adds this host to a cluster. */
import { systemClock } from '../../../os/clock.ts';
import { fetchAuthority } from '../../../api/client/authority.ts';
import type { JoinHostReply, JoinHostRequest } from '../../../api/client/client.ts';
import { parseJoinToken } from '../../../api/client/credentials.ts';
import { isLoopback } from '../../../config/common.ts';
import { BatonError, isBatonError } from '../../../lib/errors.ts';
import { Obstacle, until } from '../../../lib/waiting.ts';
import { OWN_PLATFORM } from '../../../os/machine.ts';
import { fingerprintOf } from '../../../tls/certificate.ts';
import { certificatesIn } from '../../../tls/files.ts';
import { adoptingNext, isAdoptable } from './adopt.ts';
import { demandSameClock, demandUnused } from './checks.ts';
import { clientFor, grpcAt } from '../cluster-link.ts';
import { publicKeysOf } from '../keys.ts';
import type { Surroundings } from '../machine.ts';
import { demandRecentReplica } from '../releases/older-hosts.ts';
import { demandReachedByCluster, demandReachingCluster } from './reachability.ts';
import { receivedFile, updateRecord, type HostRecord } from '../record.ts';
import { alreadySetUp, setUp, type Enrolment } from './setup.ts';

/** The leader needs up to 25 s to find that a host is dead. */
const VACANCY_MS = 40_000;

export interface JoinOptions extends Pick<HostRecord, 'usesSystemd' | 'isolation' | 'isReplica'> {
  /** The address of a replica host. */
  readonly server: string;
  readonly token: string;
  readonly dataPlanes?: number | undefined;
  /** Undefined: this host's address on its connection to the server. */
  readonly address: string | undefined;
  readonly publicAddress?: string | undefined;
}

export async function joinHost(at: Surroundings, options: JoinOptions): Promise<HostRecord> {
  const { paths, signal } = at;
  const { server, token, usesSystemd, isolation, isReplica } = options;
  const { fingerprint } = parseJoinToken(token);
  const isAdopted = isAdoptable(paths);
  const request = (record: HostRecord, dryRun: boolean): Promise<JoinHostReply> => {
    const publicKeys = dryRun && !isAdopted ? undefined : publicKeysOf(paths, record);
    return onceVacant(at, () => callJoin(options, record, { publicKeys, dryRun }));
  };
  let seen: string | undefined;
  const joining = (given: string | undefined): Enrolment => ({
    locate: async (before) => {
      if (before === undefined && !isAdopted) demandUnused(paths);
      const own = await demandSameClock(server, signal);
      seen = own.seen;
      const { pem } = await fetchAuthority(grpcAt(server), fingerprint);
      const client = clientFor([server], pem);
      await demandRecentReplica(client).finally(() => client.close());
      const address = given ?? before?.address ?? own.local;
      demandReachable(address, server);
      return { address, replicas: [server], authority: pem };
    },
    check: async (planned, demandPorts) => {
      const { replicas } = await request(planned, true);
      await demandPorts();
      if (isAdopted) return;
      await demandReachedByCluster(planned, seen, (address, probe) =>
        callJoin(options, planned, { address, probe, dryRun: true }),
      );
      await demandReachingCluster(replicas);
    },
    enrol: async (prepared) => {
      const { cluster, replicas } = await request(prepared, false);
      updateRecord(paths, { replicas: [...new Set([server, ...replicas])] });
      at.progress(`joining the cluster ${cluster} as ${prepared.address} …`);
    },
  });
  const kind = { origin: 'join', usesSystemd, isolation, isReplica, isAdopted } as const;
  const { address, publicAddress, dataPlanes } = options;
  const enrolment = isAdopted
    ? adoptingNext(at, kind, { address, joining, dryRun: (planned) => request(planned, true) })
    : joining(address);
  const record = await setUp(at, kind, { address, publicAddress, dataPlanes }, enrolment);
  const config = receivedFile.read(paths)?.config;
  const trusted = certificatesIn(record.authority + (config?.authorities ?? '')).map(fingerprintOf);
  if (!trusted.includes(fingerprint))
    throw alreadySetUp(paths, `for another cluster${config === undefined ? '' : `, ${config.cluster}`}`);
  return record;
}

/** The replacement of an ephemeral host may boot before the leader knows that its predecessor is dead. */
function onceVacant(
  { progress, signal }: Surroundings,
  join: () => Promise<JoinHostReply>,
): Promise<JoinHostReply> {
  const endMs = systemClock.now() + VACANCY_MS;
  const wait = (error: unknown): Obstacle => {
    if (!isBatonError(error) || error.fields['reason'] !== 'ephemeral' || systemClock.now() >= endMs)
      throw error;
    return new Obstacle('an ephemeral host has this address; waiting until it counts as dead …');
  };
  return until(systemClock, () => join().catch(wait), { everyMs: 1_000, progress, signal });
}

function callJoin(
  { server, token }: Pick<JoinOptions, 'server' | 'token'>,
  { secret, address, publicAddress, isReplica, authority }: HostRecord,
  fields: Pick<JoinHostRequest, 'dryRun'> & Partial<JoinHostRequest>,
): Promise<JoinHostReply> {
  const client = clientFor([server], authority);
  const request = {
    token,
    hostSecret: secret,
    address,
    publicAddress,
    replica: isReplica,
    publicKeys: undefined,
    ...fields,
  };
  return client.call('joinHost', request).finally(() => client.close());
}

/**
 * For a host that has joined and serves. Undefined: all workers have one processor, or the cluster does not
 * say.
 */
export async function processorWarning(
  options: Pick<JoinOptions, 'server' | 'token'>,
  record: HostRecord,
): Promise<string | undefined> {
  const reply = await callJoin(options, record, { dryRun: true }).catch(() => undefined);
  // This host's worker may not have reported yet.
  const platforms = [...new Set([...(reply?.platforms ?? []), OWN_PLATFORM])].sort();
  if (platforms.length === 1) return undefined;
  return `warning: the workers now have different processors (${platforms.join(', ')}); images and projects with machine code need worker labels and a selector, as docs/operate/hosts.md#add-worker-hosts describes`;
}

function demandReachable(address: string, server: string): void {
  if (isLoopback(address) === isLoopback(server)) return;
  throw new BatonError('invalid-argument', `--address: ${address} and ${server} cannot reach each other`, {
    fields: { path: '--address' },
    hint: 'use loopback addresses for all hosts, on one machine, or for none',
  });
}
