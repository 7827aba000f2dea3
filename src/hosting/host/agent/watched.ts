/** The processes of a host, for the agent's watchdog. */
import type { HostConfig } from '../../../api/client/client.ts';
import { joinHostPort } from '../../../lib/host-port.ts';
import { dataPlaneIdsOf } from '../../../lib/ids.ts';
import { filesIn } from '../../../tls/files.ts';
import { PORTS } from '../../deployment/site.ts';
import type { ServerLogin } from '../../nats/lone-server.ts';
import { httpProbe, natsProbe } from '../../watchdog/probes.ts';
import type { Watched } from '../../watchdog/watchdog.ts';
import { nearHost } from './documents.ts';
import { adminUrlOf } from '../health.ts';
import { natsProcess } from './nats-reload.ts';
import {
  DATA_PLANES,
  processesOf,
  tlsDirectory,
  unitOf,
  type HostPaths,
  type HostProcess,
} from '../paths.ts';
import type { HostRecord } from '../record.ts';
import type { Services } from '../services/services.ts';

interface Host {
  readonly paths: HostPaths;
  readonly record: HostRecord;
  readonly services: Services;
}

export function watchedOnHost(
  { paths, record, services }: Host,
  { run, number, replica }: HostConfig,
): Watched[] {
  // Over loopback, because a host that has lost its address has no hung server.
  const nats: ServerLogin = {
    listen: joinHostPort(nearHost(record), PORTS.nats),
    routes: undefined,
    tls: filesIn(tlsDirectory(paths, 'nats')),
    systemPassword: replica?.systemPassword ?? '',
  };
  const running = processesOf(record).filter((name) => run.includes(unitOf(name)));
  return running.map((name): Watched => {
    if (name === 'nats')
      return { id: `n${number}`, find: () => natsProcess(paths), probe: (signal) => natsProbe(nats, signal) };
    // Only a replica's readiness is independent of the cluster.
    const path = name === 'control-plane' ? '/readyz' : '/healthz';
    return {
      id: idOf(name, number),
      find: () => services.processOf(name),
      probe: (signal) => httpProbe(adminUrlOf(paths, record, name) + path, signal),
    };
  });
}

function idOf(name: HostProcess, number: number): string {
  if (name === 'control-plane') return `r${number}`;
  if (name === 'worker') return `w${number}`;
  return dataPlaneIdsOf(number, DATA_PLANES.length)[DATA_PLANES.findIndex((one) => one === name)] ?? name;
}
