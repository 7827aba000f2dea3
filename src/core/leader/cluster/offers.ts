/** The volumes that the listed workers offer. */
import type { VolumeOffer } from '../../model/volume.ts';
import type { WorkerNode } from '../nodes.ts';
import type { LeaderState } from '../state.ts';
import { isListed } from './forgetting.ts';

export interface WorkerOffer extends VolumeOffer {
  readonly worker: WorkerNode;
}

export function allOffers(s: LeaderState): WorkerOffer[] {
  return [...s.cluster.offers].flatMap(([worker, offers]) =>
    isListed(worker) ? offers.map((offer) => ({ worker, ...offer })) : [],
  );
}
