/**
 * The volumes that workers offer.
 *
 *   VO1  a function starts only on a worker that offers it all of its volumes;
 *   VO2  while workers report different ids for a name, none of them offers it. A dead worker counts until it is removed: it may have the data.
 */
import type { VolumeOffer } from '../../model/volume.ts';
import type { WorkerNode } from '../nodes.ts';
import type { LeaderState } from '../state.ts';
import { edit } from './edit.ts';
import { isListed } from './forgetting.ts';

export interface WorkerOffer extends VolumeOffer {
  readonly worker: WorkerNode;
}

export function allOffers(s: LeaderState): WorkerOffer[] {
  return [...s.cluster.offers].flatMap(([worker, offers]) =>
    isListed(worker) ? offers.map((offer) => ({ worker, ...offer })) : [],
  );
}

const keyOf = (offers: readonly VolumeOffer[] = []): string =>
  offers.map(({ name, id, fault, allowed }) => [name, id, fault, ...allowed].join()).join('\n');

/** @returns whether waiting revisions may have a worker now */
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
    edit(worker).volumes = isListed(worker) ? own.filter(({ name }) => !conflicting.has(name)) : [];
    if (!isListed(worker)) edit(s.cluster).offers.delete(worker);
  }
  return true;
}
