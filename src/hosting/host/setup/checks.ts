/** The checks of `init` and `join`. They change nothing. */
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { isIP, isIPv6 } from 'node:net';
import { join } from 'node:path';
import { CLUSTER_FILE } from '../../../config/cluster.ts';
import { isLoopback } from '../../../config/common.ts';
import { BatonError } from '../../../lib/errors.ts';
import { joinHostPort } from '../../../lib/host-port.ts';
import { limits } from '../../../lib/limits.ts';
import { listenProblem } from '../../../os/port-owner.ts';
import { PORTS } from '../../deployment/site.ts';
import { isPortFree, listenFailure } from '../../../os/ports.ts';
import type { Surroundings } from '../machine.ts';
import { filesOfHost, UNITS, type HostPaths } from '../paths.ts';
import type { HostRecord } from '../record.ts';
import { releasesOf } from '../releases/release.ts';
import { unitName } from '../services/systemd.ts';

const CONNECT_MS = 10_000;
/** It exists if systemd is the init system (sd_booted(3)). */
const SYSTEMD_RUNS = '/run/systemd/system';

const refusal = (message: string, hint: string, path?: string): BatonError =>
  new BatonError(path === undefined ? 'unavailable' : 'invalid-argument', message, {
    hint,
    fields: { path },
  });

export function demandSystem(
  { machine, paths }: Surroundings,
  { usesSystemd, isolation }: Pick<HostRecord, 'usesSystemd' | 'isolation'>,
): void {
  if (machine.platform !== 'linux')
    throw refusal(`a host needs Linux, and this is ${machine.platform}`, 'use baton up for a local cluster');
  if (usesSystemd && paths.dir !== undefined)
    throw refusal('--dir: systemd’s units have fixed paths', 'add --no-systemd, or omit --dir', '--dir');
  if (!machine.isRoot && (paths.dir === undefined || isolation === 'jail'))
    throw refusal(
      'setting up a host needs root',
      'run it with sudo; without root, use --no-systemd --dir DIR --isolation none',
    );
  if (usesSystemd && !machine.isExecutable(SYSTEMD_RUNS))
    throw refusal(
      'systemd is not running on this machine',
      'add --no-systemd to run the host in the foreground',
    );
}

/** Nothing is overwritten that `baton host` has not made. */
export function demandUnused(paths: HostPaths): void {
  if (paths.dir !== undefined && existsSync(join(paths.dir, CLUSTER_FILE)))
    throw refusal(`--dir: ${paths.dir} has a local cluster`, 'use another directory', '--dir');
  const units = UNITS.map((unit) => join(paths.units, unitName(unit)));
  const found = [...filesOfHost(paths), ...units, paths.current, releasesOf(paths)].find((path) =>
    existsSync(path),
  );
  if (found !== undefined)
    throw new BatonError('already-exists', `${found} exists, and baton host has not created it`, {
      hint: 'adopt a cluster with static files as deploy/systemd/README.md#adopt-baton-host describes, or remove its files first',
    });
}

/**
 * @returns the address for the host's listeners: a loopback address itself, and otherwise all of this
 *   machine's
 */
export async function listenHostFor(address: string, argument = '--address'): Promise<string> {
  const found = await lookup(address, { all: true }).catch(() => {
    throw refusal(
      `${argument}: ${address} does not resolve`,
      'use a DNS name or IP address of this host',
      argument,
    );
  });
  if (isLoopback(address)) return address;
  return found.some((one) => isIPv6(one.address)) && (await isPortFree('::', 0)) ? '::' : '0.0.0.0';
}

export async function demandFreePorts(listenHost: string, ports: readonly number[]): Promise<void> {
  const free = await Promise.all(ports.map((port) => isPortFree(listenHost, port)));
  const taken = ports.filter((_port, i) => free[i] !== true);
  if (taken.length === 0) return;
  const fix = taken.includes(PORTS.nats)
    ? '; for a packaged NATS, run systemctl disable --now nats-server'
    : '';
  const which = taken.length === 1 ? `port ${taken.join()} is` : `ports ${taken.join(', ')} are`;
  throw refusal(`${which} in use on ${listenHost}`, `stop the program that ss -ltnp lists there${fix}`);
}

/** The data plane takes such a port as soon as it is free. */
export async function warnOfPublicPorts(
  { progress }: Surroundings,
  listenHost: string,
  ports: readonly number[],
): Promise<void> {
  for (const port of ports) {
    const code = await listenFailure(listenHost, port);
    if (code !== undefined)
      progress(
        `warning: port ${port} ${listenProblem(port, code)}; until that changes, HTTPS for domains does not work on this host`,
      );
  }
}

export async function isLocalAddress(address: string): Promise<boolean> {
  for (const one of await lookup(address, { all: true })) if (await isPortFree(one.address, 0)) return true;
  return false;
}

/**
 * Reads the cluster's clock from the Date header of a replica's health check. The certificate is not
 * verified: a wrong clock would make that fail with a misleading error, and nothing secret is sent.
 * @returns this host's address on that connection, and as the replica sees it
 */
export async function demandSameClock(
  host: string,
  signal: AbortSignal,
  port: number = PORTS.http,
): Promise<{ readonly local: string; readonly seen: string | undefined }> {
  const options = { host, port, path: '/healthz', rejectUnauthorized: false, agent: false };
  const request = get({ ...options, signal: AbortSignal.any([signal, AbortSignal.timeout(CONNECT_MS)]) });
  const [response] = (await once(request, 'response').catch((cause: unknown) => {
    signal.throwIfAborted();
    const { code = '' } = cause as NodeJS.ErrnoException;
    throw refusal(
      `cannot connect to ${joinHostPort(host, port)} (${code === 'ABORT_ERR' ? 'no response' : code})`,
      `name a running replica host, and open its ports ${[PORTS.nats, PORTS.grpc, PORTS.http].join(', ')} to this host`,
    );
  })) as [IncomingMessage];
  const { localAddress = '' } = response.socket;
  request.on('error', () => undefined).destroy();
  const aheadMs = Date.now() - Date.parse(response.headers.date ?? '');
  if (Math.abs(aheadMs) > limits.hostClockSkewMs)
    throw refusal(
      `this host’s clock is ${Math.round(Math.abs(aheadMs) / 1_000)} s ${aheadMs > 0 ? 'ahead of' : 'behind'} that of ${host}`,
      'synchronize both clocks, for example with timedatectl set-ntp true',
    );
  const seen = String(response.headers['x-baton-client-address']);
  return { local: localAddress, seen: isIP(seen) === 0 ? undefined : seen };
}
