/** `baton host join`: adds this host to a cluster. */
import { fetchAuthority } from '../../src/api/client/authority.ts';
import type { JoinHostReply } from '../../src/api/client/client.ts';
import { parseJoinToken } from '../../src/api/client/credentials.ts';
import { isLoopback } from '../../src/config/common.ts';
import { BatonError } from '../../src/lib/errors.ts';
import { fingerprintOf } from '../../src/tls/certificate.ts';
import { certificatesIn } from '../../src/tls/files.ts';
import { adoptingNext, isAdoptable } from './adopt.ts';
import { demandSameClock, demandUnused } from './checks.ts';
import { clientFor, grpcAt } from './cluster-link.ts';
import { publicKeysOf } from './keys.ts';
import type { Surroundings } from './machine.ts';
import { receivedFile, updateRecord, type HostRecord } from './record.ts';
import { alreadySetUp, setUp, type Enrolment } from './setup.ts';

export interface JoinOptions extends Pick<HostRecord, 'usesSystemd' | 'isolation' | 'isReplica'> {
  /** The address of a replica host. */
  readonly server: string;
  readonly token: string;
  readonly dataPlanes?: number | undefined;
  /** Undefined: this host's address on its connection to the server. */
  readonly address: string | undefined;
}

export async function joinHost(at: Surroundings, options: JoinOptions): Promise<HostRecord> {
  const { paths, signal } = at;
  const { server, token, usesSystemd, isolation, isReplica } = options;
  const { fingerprint } = parseJoinToken(token);
  const isAdopted = isAdoptable(paths);
  const request = async (record: HostRecord, dryRun: boolean): Promise<JoinHostReply> => {
    const client = clientFor([server], record.authority);
    const publicKeys = dryRun && !isAdopted ? undefined : publicKeysOf(paths, record);
    const fields = { token, hostSecret: record.secret, address: record.address, replica: isReplica };
    return client.call('joinHost', { ...fields, publicKeys, dryRun }).finally(() => client.close());
  };
  const joining = (given: string | undefined): Enrolment => ({
    locate: async (before) => {
      if (before === undefined && !isAdopted) demandUnused(paths);
      const local = await demandSameClock(server, signal);
      const { pem } = await fetchAuthority(grpcAt(server), fingerprint);
      const address = given ?? before?.address ?? local;
      demandReachable(address, server);
      return { address, replicas: [server], authority: pem };
    },
    check: async (planned, demandPorts) => {
      await request(planned, true);
      await demandPorts();
    },
    enrol: async (prepared) => {
      const { cluster, replicas } = await request(prepared, false);
      updateRecord(paths, { replicas: [...new Set([server, ...replicas])] });
      at.progress(`joining the cluster ${cluster} as ${prepared.address} …`);
    },
  });
  const kind = { origin: 'join', usesSystemd, isolation, isReplica, isAdopted } as const;
  const { address, dataPlanes } = options;
  const enrolment = isAdopted
    ? adoptingNext(at, kind, { address, joining, dryRun: (planned) => request(planned, true) })
    : joining(address);
  const record = await setUp(at, kind, { address, dataPlanes }, enrolment);
  const config = receivedFile.read(paths)?.config;
  const trusted = certificatesIn(record.authority + (config?.authorities ?? '')).map(fingerprintOf);
  if (!trusted.includes(fingerprint))
    throw alreadySetUp(paths, `for another cluster${config === undefined ? '' : `, ${config.cluster}`}`);
  return record;
}

function demandReachable(address: string, server: string): void {
  if (isLoopback(address) === isLoopback(server)) return;
  throw new BatonError('invalid-argument', `--address: ${address} and ${server} cannot reach each other`, {
    fields: { path: '--address' },
    hint: 'use loopback addresses for all hosts, on one machine, or for none',
  });
}
