/**
 * The API calls for the hosts that `baton host` manages. Each export is the record of one call (see call.ts),
 * and none has an HTTP route.
 *
 * Operators make some of the calls with an API token. Hosts make those with `checksOwnCredential`. A new host
 * presents a join token, which an operator has created for it. A member presents its host secret, which it
 * generated when it joined, or the receipt that it got for its removal.
 */
import { ROOT } from '../../core/model/cluster/token.ts';
import { limits } from '../../lib/limits.ts';
import type * as api from '../../wire/gen/baton/api/v1/api.ts';
import { hostAddress, hostKeys, publicAddressField } from '../resources/host-identity.ts';
import { parseInitialHosts } from '../resources/initial-hosts.ts';
import { invalidField } from '../resources/invalid.ts';
import { hashOfHostSecret, parseJoinTokenId } from '../resources/credentials/join-token.ts';
import { forbidden } from '../resources/credentials/rights.ts';
import type { HostAction } from '../server/backend.ts';
import type { Call } from './call.ts';

const DEFAULT_TOKEN_MS = 3_600_000;
const ACTIONS: readonly HostAction[] = ['prepare-restart', 'end-restart', 'leave'];
/**
 * The ports at which the hosts of a cluster call each other. A joining host can ask the cluster to probe its
 * ports, but only these.
 */
const PROBED_PORTS = [4222, 6222, 7100, 7200, 7300, 8081];

export const initHosts: Call<'initHosts'> = {
  role: 'operate',
  action: 'create the table of hosts',
  needsAllNames: true,
  http: [],
  handle(request, { backend, by }) {
    if (by !== ROOT) throw forbidden(by, 'create the table of hosts', 'use tokens.api');
    return backend.hosts.init(parseInitialHosts(request), by);
  },
};

export const createJoinToken: Call<'createJoinToken'> = {
  role: 'operate',
  action: 'create join tokens',
  needsAllNames: true,
  http: [],
  handle({ replica, lifetimeMs, uses, ephemeralMs }, { backend, by }) {
    if (lifetimeMs > limits.joinTokenMs)
      throw invalidField('lifetimeMs', 'too long', `use at most ${limits.joinTokenMs / 86_400_000} days`);
    if (uses > limits.joinTokenUses)
      throw invalidField('uses', 'too many', `use at most ${limits.joinTokenUses}`);
    if (ephemeralMs !== undefined) demandValidEphemeral(ephemeralMs, replica);
    const token = {
      isReplica: replica,
      lifetimeMs: lifetimeMs || DEFAULT_TOKEN_MS,
      uses: uses || 1,
      ephemeralMs,
    };
    return backend.hosts.createToken(token, by);
  },
};

/**
 * Validates `ephemeralMs`, the time after which a host that joined with the token is removed automatically if
 * it stays away.
 */
function demandValidEphemeral(ephemeralMs: number, isReplica: boolean): void {
  if (isReplica)
    throw invalidField('ephemeralMs', 'only an operator removes a replica host', 'use it for worker hosts');
  if (ephemeralMs >= limits.agentReconnectMs && ephemeralMs <= limits.joinTokenMs) return;
  const range = `${limits.agentReconnectMs / 1_000}s to ${limits.joinTokenMs / 86_400_000}d`;
  throw invalidField('ephemeralMs', 'out of range', `use a time from ${range}`);
}

export const listJoinTokens: Call<'listJoinTokens'> = {
  role: 'operate',
  action: 'list join tokens',
  needsAllNames: true,
  isReadOnly: true,
  http: [],
  handle: (_request, { backend }) => backend.hosts.listTokens(),
};

export const revokeJoinToken: Call<'revokeJoinToken'> = {
  role: 'operate',
  action: 'revoke join tokens',
  needsAllNames: true,
  isRepeated: true,
  audit: (_request, reply) => ({ object: reply?.id ?? '' }),
  http: [],
  handle: ({ id }, { backend, by }) => backend.hosts.revokeToken(parseJoinTokenId(id), by),
};

export const listHosts: Call<'listHosts'> = {
  role: 'view',
  http: [],
  handle: (_request, { backend }) => backend.hosts.list(),
};

export const removeHost: Call<'removeHost'> = {
  role: 'operate',
  action: 'remove hosts',
  needsAllNames: true,
  isRepeated: true,
  http: [],
  handle: ({ address, force }, { backend, by }) =>
    backend.hosts.remove(hostAddress(address, 'address'), force, by),
};

export const rotateAuthority: Call<'rotateAuthority'> = {
  role: 'operate',
  action: 'replace the authority',
  needsAllNames: true,
  isRepeated: true,
  http: [],
  handle: (_request, { backend, by }) => backend.hosts.rotateAuthority(by),
};

function demandValidProbe({ nonce, ports }: api.PortProbe): void {
  if (!/^[\w-]{16,64}$/.test(nonce))
    throw invalidField('probe.nonce', 'not a nonce', 'send 16 to 64 letters, digits and hyphens');
  if (ports.length > PROBED_PORTS.length || !ports.every((port) => PROBED_PORTS.includes(port)))
    throw invalidField('probe.ports', 'not the ports of a host', `use ${PROBED_PORTS.join(', ')}`);
}

export const joinHost: Call<'joinHost'> = {
  role: 'view',
  checksOwnCredential: true,
  isRepeated: true,
  audit: ({ dryRun }) => (dryRun ? undefined : { token: '(join token)' }),
  http: [],
  async handle(request, { backend, options }) {
    const { token, hostSecret, replica, publicKeys, dryRun, probe } = request;
    const address = hostAddress(request.address, 'address');
    if (probe !== undefined) demandValidProbe(probe);
    const reply = await backend.hosts.join({
      token,
      // A dry run may come before the host has a secret.
      secretHash: dryRun && hostSecret === '' ? '' : hashOfHostSecret(hostSecret),
      address,
      ...publicAddressField(request.publicAddress, 'publicAddress'),
      isReplica: replica,
      isDryRun: dryRun,
      keys: dryRun && publicKeys === undefined ? undefined : hostKeys(publicKeys, replica, 'publicKeys'),
    });
    if (!dryRun || probe === undefined || options.closedPortsOf === undefined) return reply;
    return { ...reply, closedPorts: await options.closedPortsOf(address, probe.ports, probe.nonce) };
  },
};

/**
 * Exchanges a member's state with the cluster. The reply may wait for a change, for up to
 * `limits.hostSyncMs`.
 */
export const syncHost: Call<'syncHost'> = {
  role: 'view',
  checksOwnCredential: true,
  http: [],
  timeoutMs: limits.hostSyncMs + 5_000,
  isLocal: (_request, backend) => backend.leader().kind === 'none',
  handle: (request, { backend }) => backend.hosts.sync(hashOfHostSecret(request.hostSecret), request),
};

export const changeHost: Call<'changeHost'> = {
  role: 'view',
  checksOwnCredential: true,
  isRepeated: true,
  // A restart gets no row in the audit list. It changes nothing lasting, and an upgrade must be able to go
  // back to the earlier release after it.
  audit: ({ action, dataPlanes }, progress) => {
    if (action === 'set-data-planes')
      return { token: '(host)', action, detail: `${dataPlanes} on ${progress?.address}` };
    if (action === 'set-address') return { token: '(host)', action: 'set-host-address' };
    const detail = `host number ${Number.parseInt(progress?.receipt ?? '', 10)}`;
    return action === 'leave' ? { token: '(host)', action: 'remove-host', detail } : undefined;
  },
  http: [],
  handle({ hostSecret, action, force, address = '', publicAddress, dataPlanes = 0 }, { backend }) {
    if (action === 'set-data-planes') {
      if (dataPlanes < 1 || dataPlanes > limits.dataPlanesPerHost)
        throw invalidField('dataPlanes', 'out of range', `use 1 to ${limits.dataPlanesPerHost}`);
      return backend.hosts.setDataPlanes(hashOfHostSecret(hostSecret), dataPlanes);
    }
    if (action === 'set-address')
      return backend.hosts.setAddress(
        hashOfHostSecret(hostSecret),
        hostAddress(address, 'address'),
        publicAddress && hostAddress(publicAddress, 'publicAddress'),
      );
    const known = ACTIONS.find((one) => one === action);
    if (known === undefined)
      throw invalidField('action', 'unknown', `use ${ACTIONS.join(', ')}, set-address, set-data-planes`);
    return backend.hosts.change(hashOfHostSecret(hostSecret), known, force);
  },
};

/** Returns the progress of the removal that a receipt names. */
export const getRemoval: Call<'getRemoval'> = {
  role: 'view',
  checksOwnCredential: true,
  http: [],
  handle: ({ receipt }, { backend }) => backend.hosts.removal(receipt),
};
