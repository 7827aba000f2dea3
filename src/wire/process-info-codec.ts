/** A process' version, earliest certificate expiry and condition, within heartbeats and reports. */
import { FAULT_KINDS, type Condition, type ConnectionCheck } from '../core/model/messages/condition.ts';
import { CERTIFICATE_KINDS, type ProcessInfo } from '../core/model/messages/process-info.ts';
import { limits } from '../lib/limits.ts';
import { REPORTED_LIBRARIES, type Libraries, type Machine } from '../lib/machine.ts';
import type * as wire from './gen/baton/v1/bus.ts';
import type { VolumeOffer } from '../core/model/functions/volume.ts';

/** The latest time that a `Date` can hold. */
const MAX_DATE_MS = 8.64e15;
const MAX_PYTHONS = 32;

/** A value that this release cannot read is left out, and the report stays valid. */
export function infoFrom(info: wire.ProcessInfo): ProcessInfo {
  const { condition, machine, publicPorts: ports } = info;
  const known = {
    ...(machine && { machine: machineFrom(machine) }),
    ...(ports && { publicPorts: { https: ports.https, http: ports.http } }),
    ...(info.volumes && { volumes: { rows: info.volumes.rows.slice(0, limits.volumes).map(offerFrom) } }),
    ...(info.leaving === true && { leaving: true }),
    ...identityFrom(info),
  };
  if (condition === undefined || !(Math.abs(condition.wallMs) <= MAX_DATE_MS)) return known;
  return { condition: conditionFrom(condition), ...known };
}

/** Its texts become parts of commands on the deploying machine. */
function machineFrom({ platform, node, pythons, libraries }: wire.ReportedMachine): Machine | undefined {
  if (!/^\w{1,16}\/\w{1,16}$/.test(platform) || !/^[\w.-]{1,32}$/.test(node)) return undefined;
  return {
    platform,
    node,
    pythons: pythons.filter((one) => /^3\.\d\d?$/.test(one)).slice(0, MAX_PYTHONS),
    ...(libraries && { libraries: librariesFrom(libraries) }),
  };
}

function librariesFrom({ libc, missing }: wire.ReportedLibraries): Libraries | undefined {
  if (!/^(?:2\.\d{1,3}|musl)$/.test(libc)) return undefined;
  return { libc, missing: REPORTED_LIBRARIES.filter((name) => missing.includes(name)) };
}

const cutFault = (text: string): string => text.slice(0, limits.faultChars);

function offerFrom({ name, path, allowed, id, fault, freeBytes, totalBytes }: wire.VolumeOffer): VolumeOffer {
  return {
    name: cutFault(name),
    path: path.slice(0, limits.pathChars),
    allowed: allowed.slice(0, limits.volumes).map(cutFault),
    id: cutFault(id),
    fault: cutFault(fault),
    freeBytes,
    totalBytes,
  };
}

function conditionFrom({ host, wallMs, listener, faults, disk }: wire.ReportedCondition): Condition {
  return {
    host: cutFault(host),
    wallMs,
    listener: cutFault(listener),
    ...(disk && { disk }),
    faults: faults.slice(0, limits.processFaults).flatMap((fault) => {
      const kind = FAULT_KINDS.find((known) => known === fault.kind);
      const { subject, place, detail } = fault;
      return kind
        ? [{ kind, subject: cutFault(subject), place: cutFault(place), detail: cutFault(detail) }]
        : [];
    }),
  };
}

/** Checks of a kind that a later release adds are left out. */
export function checksFrom({ rows }: wire.ConnectionChecks): ConnectionCheck[] {
  return rows.flatMap(({ kind, id, address, host, zone }) =>
    kind === 'worker' || kind === 'peer'
      ? [{ kind, id, address, ...(host !== undefined && { host, zone }) }]
      : [],
  );
}

function identityFrom({ version, certificate }: wire.ProcessInfo): ProcessInfo {
  const cut = (text: string): string => text.slice(0, limits.processInfoChars);
  const kind = CERTIFICATE_KINDS.find((known) => known === certificate?.kind);
  if (certificate === undefined || kind === undefined || !(Math.abs(certificate.expiresMs) <= MAX_DATE_MS))
    return { version: cut(version) };
  const { subject, expiresMs, warnMs } = certificate;
  return { version: cut(version), certificate: { kind, subject: cut(subject), expiresMs, warnMs } };
}
