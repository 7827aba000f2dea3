/**
 * Validates the request of `InitHosts`, the call that creates a cluster's table of the hosts that `baton
 * host` manages. The request also has the cluster's certificate authority, and its tokens and NATS passwords.
 * Errors never quote a secret.
 */
import { keyHashesOf } from '../../core/model/cluster/host.ts';
import { limits } from '../../lib/limits.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import type { InitialHost, InitialHosts } from '../server/backend.ts';
import {
  authorityText,
  certificateName,
  hostAddress,
  hostKeys,
  publicAddressField,
} from './host-identity.ts';
import { invalidField } from './invalid.ts';
import { hashOfHostSecret } from './credentials/join-token.ts';

const DAY_MS = 86_400_000;
/** The default lifetime of the certificates that the authority issues. */
const DEFAULT_LIFETIME_MS = 90 * DAY_MS;

/** Validates a secret, which may have only characters that configuration files and nats.conf accept. */
function secret(text: string | undefined, path: string): string {
  if (text !== undefined && /^[A-Za-z0-9._~+/=-]{16,256}$/.test(text)) return text;
  throw invalidField(
    path,
    'not a valid secret',
    'use 16 to 256 characters of A-Z, a-z, 0-9 and . _ ~ + / = -',
  );
}

function bounded<Item>(items: readonly Item[], most: number, path: string): readonly Item[] {
  if (items.length <= most) return items;
  throw invalidField(path, `${items.length} entries`, `send at most ${most}`);
}

function hostOf(host: api.InitialHost, path: string): InitialHost {
  const { number, replica: isReplica, passwords } = host;
  if (number < 1 || number > limits.initialHostNumber)
    throw invalidField(`${path}.number`, 'out of range', `use 1 to ${limits.initialHostNumber}`);
  return {
    number,
    address: hostAddress(host.address, `${path}.address`),
    ...publicAddressField(host.publicAddress, `${path}.publicAddress`),
    isReplica,
    keys: hostKeys(host.publicKeys, isReplica, `${path}.publicKeys`),
    secretHash: host.hostSecret === '' ? '' : hashOfHostSecret(host.hostSecret),
    passwords: {
      replica: isReplica ? secret(passwords?.replica, `${path}.passwords.replica`) : '',
      dataPlane: secret(passwords?.dataPlane, `${path}.passwords.dataPlane`),
      worker: secret(passwords?.worker, `${path}.passwords.worker`),
    },
  };
}

function demandDistinct(hosts: readonly InitialHost[]): void {
  const seen = new Set<string>();
  for (const [i, { number, address, secretHash, keys }] of hosts.entries()) {
    const values = {
      number: [`${number}`],
      address: [address],
      hostSecret: secretHash === '' ? [] : [secretHash],
      publicKeys: keyHashesOf(keys),
    };
    for (const [field, list] of Object.entries(values))
      for (const value of list) {
        if (seen.has(`${field} ${value}`))
          throw invalidField(`hosts.${i}.${field}`, 'another host has the same', 'give each host its own');
        seen.add(`${field} ${value}`);
      }
  }
}

/** @throws BatonError `invalid-argument` */
export function parseInitialHosts(request: api.InitHostsRequest): InitialHosts {
  const { tokens } = request;
  const certificateLifetimeMs = request.certificateLifetimeMs || DEFAULT_LIFETIME_MS;
  if (certificateLifetimeMs < limits.minCertificateMs || certificateLifetimeMs > limits.maxCertificateMs)
    throw invalidField(
      'certificateLifetimeMs',
      'out of range',
      `use ${limits.minCertificateMs / 1_000} s to ${limits.maxCertificateMs / DAY_MS} days`,
    );
  const secretsKeys = bounded(request.secretsKeys, limits.distributedSecretsKeys, 'secretsKeys');
  if (!secretsKeys.every((key) => /^[0-9a-f]{64}$/i.test(key)))
    throw invalidField('secretsKeys', 'not a key', 'send 64 hexadecimal digits for each key');
  const names = (path: 'apiNames' | 'callerNames'): string[] =>
    bounded(request[path], limits.certificateNames, path).map((name) => certificateName(name, path));
  const hosts = bounded(request.hosts, limits.hosts, 'hosts').map((host, i) => hostOf(host, `hosts.${i}`));
  demandDistinct(hosts);
  return {
    authority: authorityText(request.authorityCert, request.authorityKey),
    credentials: {
      tokens: {
        api: secret(tokens?.api, 'tokens.api'),
        replica: secret(tokens?.replica, 'tokens.replica'),
        worker: secret(tokens?.worker, 'tokens.worker'),
        dataPlane: secret(tokens?.dataPlane, 'tokens.dataPlane'),
      },
      systemPassword: secret(request.systemPassword, 'systemPassword'),
      routePassword: secret(request.routePassword, 'routePassword'),
      secretsKeys: secretsKeys.map((key) => key.toLowerCase()),
    },
    certificateLifetimeMs,
    apiNames: names('apiNames'),
    callerNames: names('callerNames'),
    hosts: hosts.toSorted((a, b) => a.number - b.number),
  };
}
