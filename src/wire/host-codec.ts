/**
 * The table of hosts is JSON text in commands and snapshots. Replicas store its rows as the leader wrote them
 * (ADR 44).
 */
import type { HostsSnapshot } from '../core/metadata/host-table.ts';
import type { HostsEdit } from '../core/model/cluster/host.ts';
import type { EditHosts, RequestId } from '../core/model/metadata.ts';
import { isMap } from '../lib/objects.ts';
import type * as wire from './gen/baton/v1/metadata.ts';
import { WireError } from './wire-error.ts';

const EDIT_KEYS: Readonly<Record<keyof HostsEdit, true>> = {
  isShared: true,
  cluster: true,
  hosts: true,
  removed: true,
  tokens: true,
  droppedTokens: true,
};

function objectFrom(text: string): object {
  const value: unknown = JSON.parse(text);
  if (!isMap(value)) throw new WireError('malformed', 'hosts');
  return value;
}

/** An edit is applied completely or not at all (ADR 15). */
export function editHostsFrom({ version, edit: text }: wire.EditHosts, requestId: RequestId): EditHosts {
  const edit = objectFrom(text);
  if (!Object.keys(edit).every((key) => Object.hasOwn(EDIT_KEYS, key)))
    throw new WireError('unknown-kind', 'edit of hosts');
  return { kind: 'edit-hosts', requestId, version, edit };
}

export function hostsFrom(text: string | undefined): { hosts?: HostsSnapshot } {
  return text === undefined ? {} : { hosts: objectFrom(text) as HostsSnapshot };
}
