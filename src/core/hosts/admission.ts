/**
 * Decides on join tokens, on the joins of hosts, and on changes of their addresses and data planes, for the
 * API calls of `baton host`. Each decision is an edit of the replicated table of hosts, and refusals are
 * thrown as BatonErrors. An edit with `isShared` changes the configuration of all hosts.
 *
 * An applicant is a machine that asks to join. It shows a join token, and its secret identifies it from then
 * on. Each host runs an agent, which manages its processes. A row without a secret belongs to an existing
 * host that has no agent yet, and a matching applicant adopts that row.
 */
import { BatonError } from '../../lib/errors.ts';
import { limits } from '../../lib/limits.ts';
import type { HostsView } from '../metadata/host-table.ts';
import {
  isEphemeral,
  isLeaving,
  keyHashesOf,
  type Host,
  type HostKeys,
  type JoinToken,
} from '../model/cluster/host.ts';
import { addressesOf, type Decision } from './facts.ts';

export interface Applicant {
  readonly address: string;
  readonly publicAddress?: string;
  readonly isReplica: boolean;
  readonly secretHash: string;
}

export interface ShownToken {
  readonly hash: string;
  /** The fingerprint of the cluster's certificate authority, as the token states it. */
  readonly fingerprint: string;
}

export const roleOf = ({ isReplica }: { readonly isReplica: boolean }): string =>
  isReplica ? 'replica' : 'worker';

const dateOf = (ms: number): string => `${new Date(ms).toISOString().slice(0, 19).replace('T', ' ')} UTC`;

function refused(reason: string, message: string, hint: string): BatonError {
  return new BatonError('unauthorized', message, { fields: { reason }, hint });
}

/** Returns the name of a token in lists and events, from the token's hash. */
export const joinTokenId = (hash: string): string => hash.slice(0, 12);

export function isSpent({ expiresMs, used, uses }: JoinToken, wallMs: number): boolean {
  return expiresMs <= wallMs || used >= uses;
}

/**
 * Adds a join token. Tokens that are used up or expired stay until their room is needed, so that a join with
 * one of them is refused with the right reason.
 */
export function decideToken(table: HostsView, token: JoinToken, wallMs: number): Decision {
  const all = table.listTokens();
  const isFull = all.length >= limits.joinTokens;
  const spent = all.find((one) => isSpent(one, wallMs));
  if (isFull && spent === undefined)
    throw new BatonError('no-capacity', `${limits.joinTokens} join tokens are valid, which is the limit`, {
      hint: 'revoke some with baton host token revoke; with --uses, one token admits many hosts',
    });
  const message = `for ${token.uses} ${roleOf(token)} ${token.uses === 1 ? 'host' : 'hosts'}, until ${dateOf(token.expiresMs)}; its id is ${joinTokenId(token.hash)}`;
  return {
    edit: { tokens: [token], droppedTokens: isFull && spent !== undefined ? [spent.hash] : [] },
    event: { kind: 'join-token-created', subject: roleOf(token), message },
  };
}

/** @throws BatonError `not-found` */
export function tokenWithId(table: HostsView, id: string): JoinToken {
  const token = table.listTokens().find(({ hash }) => joinTokenId(hash) === id);
  if (token !== undefined) return token;
  throw new BatonError('not-found', `no join token ${id}`, {
    hint: 'run baton host token list to list the valid ones',
  });
}

/** Revokes a join token, or returns undefined if it is revoked already. */
export function decideRevocation(token: JoinToken): Decision | undefined {
  if (token.isRevoked === true) return undefined;
  const message = `${joinTokenId(token.hash)}, after ${token.used} of ${token.uses} uses`;
  return {
    edit: { tokens: [{ ...token, uses: token.used, isRevoked: true }] },
    event: { kind: 'join-token-revoked', subject: roleOf(token), message },
  };
}

/**
 * Returns the host with this secret, or undefined if the secret is unknown.
 * @throws BatonError `unauthorized` for a removed host
 */
export function hostWithSecret(table: HostsView, secretHash: string): Host | undefined {
  const number = table.numberOf(secretHash);
  if (number === undefined) return undefined;
  const removed = table.removed(number);
  if (removed === undefined) return table.get(number);
  throw refused(
    'removed',
    `host ${removed.address} was removed from the cluster`,
    'run baton host leave on it; it can then join again with a new token',
  );
}

export function unknownHost(): BatonError {
  return refused(
    'unknown',
    'this host is not a member of the cluster',
    'run baton host leave --force on it, then join again with a new token',
  );
}

/** Returns the host that an earlier call with the same secret has created, so that a join can be repeated. */
export function joinedBefore(
  table: HostsView,
  applicant: Applicant,
  keys: HostKeys | undefined,
): Host | undefined {
  const host = hostWithSecret(table, applicant.secretHash);
  if (host === undefined) return undefined;
  if (isLeaving(host))
    throw new BatonError('conflict', `host ${host.address} is being removed`, {
      hint: 'run baton host leave on it; it can then join again with a new token',
    });
  const isSamePlace = host.address === applicant.address && host.publicAddress === applicant.publicAddress;
  if (isSamePlace && isSame(host, applicant, keys)) return host;
  throw new BatonError(
    'conflict',
    `this host has already joined as the ${roleOf(host)} host ${host.address}`,
    { hint: 'repeat the first command, or run baton host leave before you join differently' },
  );
}

function isSame(host: Host, { isReplica }: Applicant, keys: HostKeys | undefined): boolean {
  const hasSameKeys = keys === undefined || keyHashesOf(keys).join() === keyHashesOf(host.keys).join();
  return host.isReplica === isReplica && hasSameKeys;
}

/**
 * Returns the stored token if it admits the applicant, and otherwise throws `unauthorized` with the reason.
 */
export function validToken(
  table: HostsView,
  shown: ShownToken,
  { isReplica }: Applicant,
  wallMs: number,
): JoinToken {
  const another = `run baton host token${isReplica ? ' --replica' : ''} on a replica host for a new one`;
  const { issuer, other } = table.cluster?.authorities ?? {};
  if (shown.fingerprint !== issuer?.fingerprint && shown.fingerprint !== other?.fingerprint)
    throw refused('wrong-authority', 'the join token is for another authority than this cluster’s', another);
  const token = table.token(shown.hash);
  if (token === undefined) throw refused('unknown', 'the join token is unknown to this cluster', another);
  if (token.isRevoked === true) throw refused('revoked', 'the join token was revoked', another);
  if (token.used >= token.uses)
    throw refused(
      'used-up',
      `the join token is used up: it admitted ${token.uses} ${token.uses === 1 ? 'host' : 'hosts'}`,
      another,
    );
  if (token.expiresMs <= wallMs)
    throw refused('expired', `the join token expired on ${dateOf(token.expiresMs)}`, another);
  if (token.isReplica !== isReplica)
    throw refused(
      'wrong-role',
      `the join token is for a ${roleOf(token)} host, not a ${roleOf({ isReplica })} host`,
      `${isReplica ? 'omit' : 'pass'} --replica, or ${another}`,
    );
  return token;
}

/**
 * Refuses a change while a replica host has no agent, because that host would not apply it.
 * @param action the text that completes "cannot …"
 */
export function demandAdoptedReplicas(table: HostsView, action: string): void {
  const unadopted = table.list().filter(({ isReplica, secretHash }) => isReplica && secretHash === '');
  if (unadopted.length === 0) return;
  throw new BatonError('conflict', `cannot ${action}: no agent runs on ${addressesOf(unadopted)} yet`, {
    hint: 'first adopt or remove every replica host (deploy/systemd/README.md#adopt-baton-host)',
  });
}

/**
 * Checks that the applicant may join.
 * @param keys its keys, or undefined in a dry run
 * @param replaced a host that counts as removed
 * @returns the row that the applicant adopts, or undefined if it gets a new one
 */
export function placeFor(
  table: HostsView,
  applicant: Applicant,
  keys: HostKeys | undefined,
  replaced?: Host,
): Host | undefined {
  const { address } = applicant;
  const hosts = table.list().filter((host) => host !== replaced);
  const present = hosts.find((host) => host.address === address);
  if (present?.secretHash === '' && !isLeaving(present) && isSame(present, applicant, keys)) return present;
  if (present !== undefined)
    throw new BatonError('already-exists', `${address} is already a member, as a ${roleOf(present)} host`, {
      fields: { path: 'address', ...(isEphemeral(present) && { reason: 'ephemeral' }) },
      hint: `to replace it, first run baton host remove ${address}; otherwise pass another --address`,
    });
  demandAdoptedReplicas(table, `add ${address}`);
  demandOwnName(table, address, '--address');
  const own = keys === undefined ? [] : keyHashesOf(keys);
  const holder = hosts.find((host) => keyHashesOf(host.keys).some((hash) => own.includes(hash)));
  if (holder !== undefined)
    throw new BatonError('already-exists', `${address} has a key of host ${holder.address}`, {
      fields: { path: 'publicKeys' },
      hint: 'if its disk is a copy of that host’s, delete the copied files of baton and join again',
    });
  demandRoom(hosts, applicant);
  return undefined;
}

/** Refuses an address that is one of the names under which the whole cluster is reached. */
function demandOwnName({ cluster }: HostsView, address: string, argument: string): void {
  if (cluster === undefined || ![...cluster.apiNames, ...cluster.callerNames].includes(address)) return;
  throw new BatonError('already-exists', `${address} is a name of the whole cluster`, {
    fields: { path: 'address' },
    hint: `pass the host’s own name or IP address to ${argument}`,
  });
}

/**
 * Changes a host's addresses.
 * @param publicAddress by default the present one; an empty text removes it
 * @returns undefined if the host has these addresses already
 * @throws BatonError `conflict` or `already-exists`
 */
export function decideAddress(
  table: HostsView,
  host: Host,
  address: string,
  publicAddress: string = host.publicAddress ?? '',
): Decision | undefined {
  const { publicAddress: before = '', ...row } = host;
  if (host.address === address && before === publicAddress) return undefined;
  if (host.state !== 'active')
    throw new BatonError('conflict', `cannot change the address of ${host.address}: it is ${host.state}`, {
      hint: 'run baton host leave on it, and join again at the new address',
    });
  if (table.list().some((other) => other.address === address && other.number !== host.number))
    throw new BatonError('already-exists', `${address} is the address of another host`, {
      fields: { path: 'address' },
      hint: `first change that host’s address, or run baton host remove ${address}`,
    });
  demandOwnName(table, address, 'baton host set-address');
  demandAdoptedReplicas(table, `change the address of ${host.address}`);
  const message =
    host.address === address
      ? `its public address was ${before || 'not set'}`
      : `its address was ${host.address}`;
  return {
    edit: { isShared: true, hosts: [{ ...row, address, ...(publicAddress !== '' && { publicAddress }) }] },
    event: { kind: 'host-moved', subject: address, message },
  };
}

/**
 * Changes the number of a host's data planes, or returns undefined if it has this number already.
 * @throws BatonError `conflict`
 */
export function decideDataPlanes(table: HostsView, host: Host, dataPlanes: number): Decision | undefined {
  if (dataPlanes === (host.dataPlanes ?? 1)) return undefined;
  const action = `change the data planes of ${host.address}`;
  if (host.state !== 'active')
    throw new BatonError('conflict', `cannot ${action}: it is ${host.state}`, {
      hint: 'wait until baton host list shows it as active',
    });
  demandAdoptedReplicas(table, action);
  // The edit concerns all hosts, because every NATS server needs a user for each data plane.
  return { edit: { isShared: true, hosts: [{ ...host, dataPlanes }] } };
}

function demandRoom(hosts: readonly Host[], { isReplica }: Applicant): void {
  if (hosts.length >= limits.hosts)
    throw new BatonError('no-capacity', `the cluster has ${limits.hosts} hosts, which is the limit`, {
      hint: 'first remove one with baton host remove',
    });
  if (isReplica && hosts.filter((host) => host.isReplica).length >= limits.replicas)
    throw new BatonError('no-capacity', `the cluster has ${limits.replicas} replicas, which is the limit`, {
      hint: 'join without --replica, or first remove a replica host',
    });
}

/**
 * Admits an applicant, and counts the use of its token.
 * @param passwordsOf creates the NATS passwords of a new host
 */
export function decideJoin(
  table: HostsView,
  applicant: Applicant & { readonly keys: HostKeys },
  token: JoinToken,
  passwordsOf: (number: number) => Host['passwords'],
): Decision {
  const { address, publicAddress, isReplica, secretHash, keys } = applicant;
  const outside = publicAddress === undefined ? {} : { publicAddress };
  const tokens = [{ ...token, used: token.used + 1 }];
  const adopted = placeFor(table, applicant, keys);
  if (adopted !== undefined)
    return {
      edit: { tokens, hosts: [{ ...adopted, ...outside, secretHash }] },
      event: { kind: 'host-joined', subject: address, message: `adopted as host ${adopted.number}` },
    };
  const number = table.lastNumber + 1;
  // Replica hosts join one at a time, so they first wait for their turn (steps.ts).
  const state = isReplica ? 'queued' : 'admitting';
  const host = {
    number,
    address,
    ...outside,
    isReplica,
    state,
    keys,
    secretHash,
    passwords: passwordsOf(number),
    ...(token.ephemeralMs !== undefined && { ephemeralMs: token.ephemeralMs }),
  } as const;
  return {
    edit: { isShared: !isReplica, tokens, hosts: [host] },
    event: { kind: 'host-joining', subject: address, message: `as ${roleOf(host)} host ${number}` },
  };
}
