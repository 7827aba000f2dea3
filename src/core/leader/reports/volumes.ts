/**
 * Tracks the volumes that workers offer. A volume is a named directory on a worker's host that sandboxes can
 * mount. Its data has an id, and a revision that is bound to that id never starts on other data under the
 * same name.
 *
 * workers.ts calls `noteVolumes` when a heartbeat lists the worker's offers. The result is the field
 * `volumes` of each worker's record, by which placement filters.
 *
 *   VO1  A revision starts only on a worker that offers it all of its volumes, with the ids to which it is
 *        bound.
 *   VO2  While workers report different ids for a name, a revision that is bound to no id cannot mount any of
 *        them. A dead worker counts until it is removed, because it may have the data.
 *   VO3  When another host begins to offer a volume, the sandboxes on hosts that no longer offer it are
 *        replaced. If the leader learns of such a sandbox only later, it replaces one that may write there.
 */
import { volumeNames, writableMounts, type VolumeOffer } from '../../model/functions/volume.ts';
import { allOffers } from '../cluster/offers.ts';
import { isListed } from '../cluster/roster.ts';
import type { Sandbox, WorkerNode } from '../nodes.ts';
import { restart } from '../rollouts/outdated.ts';
import type { LeaderState } from '../state.ts';
import { edit } from './edit.ts';

const keyOf = (offers: readonly VolumeOffer[] = []): string =>
  offers.map(({ name, id, fault, allowed }) => [name, id, fault, ...allowed].join()).join('\n');

/**
 * Stores the worker's offers, and marks the names with several ids (VO2). @returns whether waiting revisions
 * may have a worker now
 */
export function noteVolumes(s: LeaderState, node: WorkerNode, offers: readonly VolumeOffer[] = []): boolean {
  const before = s.cluster.offers.get(node);
  if (before === undefined && offers.length === 0) return false;
  edit(s.cluster).offers.set(node, offers);
  edit(node).volumeHost = node.view.info?.condition?.host ?? node.volumeHost;
  // The removal of a worker ends a conflict without any change in the reports.
  if (keyOf(before) === keyOf(offers) && s.cluster.conflictingVolumes.size === 0) return false;
  const known = allOffers(s).filter(({ id }) => id !== '');
  const ids = new Map(known.map(({ name, id }) => [name, id]));
  const conflicting = new Set(known.filter(({ name, id }) => ids.get(name) !== id).map(({ name }) => name));
  edit(s.cluster).conflictingVolumes = conflicting;
  for (const [worker, own] of s.cluster.offers) {
    const marked = own.map((offer) => ({ ...offer, isContested: conflicting.has(offer.name) }));
    edit(worker).volumes = isListed(worker) ? marked : [];
    if (!isListed(worker)) edit(s.cluster).offers.delete(worker);
  }
  const usable = new Set(before?.filter(({ fault }) => fault === '').map(({ name }) => name));
  for (const { name, fault } of offers) if (fault === '' && !usable.has(name)) followMove(s, name, node);
  return true;
}

/**
 * Whether the worker is on another host than `target`, and is known not to offer the volume. One that has
 * offered nothing in this term has no list of volumes.
 */
const lacksOffer = ({ host, view, volumes = [] }: WorkerNode, volume: string, target: WorkerNode): boolean =>
  host !== target.host && view.info !== undefined && volumes.every(({ name }) => name !== volume);

/**
 * Restarts the functions that still use the volume on a host that no longer offers it (VO3). If a volume
 * moves within a host, the worker stops its sandboxes itself.
 */
function followMove(s: LeaderState, volume: string, target: WorkerNode): void {
  for (const record of s.revisions.functionsWithVolumes()) {
    const users = record.revisions.filter(({ spec }) => volumeNames(spec.sandbox.volumes).includes(volume));
    const servers = users.flatMap(({ id }) => [...(s.revisions.peek(id)?.placed ?? [])]);
    const tasks = [...(s.tasks.byFunction.get(record.name)?.placed ?? [])].filter(({ task }) =>
      users.some(({ number }) => number === task.number),
    );
    if ([...servers, ...tasks].some(({ worker }) => lacksOffer(worker, volume, target))) restart(s, record);
  }
}

/**
 * Call this when the leader first has a worker's sandboxes and offers, after a failover or its return from a
 * partition. A volume may have moved meanwhile, and their writes would then go to its earlier directory
 * (VO3).
 */
export function followMissedMoves(s: LeaderState, node: WorkerNode): void {
  if (s.cluster.offers.size === 0) return;
  const written = new Set([...node.placed.values()].flatMap((sandbox) => writableVolumesOf(s, sandbox)));
  if (written.size === 0) return;
  for (const { name, fault, worker } of allOffers(s))
    if (fault === '' && written.has(name) && lacksOffer(node, name, worker)) followMove(s, name, worker);
}

function writableVolumesOf({ revisions }: LeaderState, sandbox: Sandbox): string[] {
  const revision =
    sandbox.kind === 'task'
      ? revisions.function(sandbox.task.uid)?.revisions.find(({ number }) => number === sandbox.task.number)
      : revisions.peek(sandbox.revision);
  const keys = revision?.spec.sandbox;
  return keys?.volumes === undefined ? [] : writableMounts(keys).map(({ name }) => name);
}
