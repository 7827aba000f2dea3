/**
 * Finds the connected data planes, for R8: their reports show that they have both tables of a leader whose
 * reconstruction has ended.
 */
import type { Beacon } from '../../src/core/model/messages/broadcast.ts';
import type { DataPlaneReport } from '../../src/core/model/messages/data-plane-report.ts';
import { compareFence } from '../../src/core/model/fence.ts';
import type { World } from './world.ts';

/** A report does not show whether a beacon has arrived, so several must have had the chance. */
const BEACONS_MS = 1_000;

export class Connections {
  readonly #world: World;
  #last: { readonly beacon: Beacon; readonly atMs: number } | undefined;
  #incompleteMs = 0;

  constructor(world: World) {
    this.#world = world;
  }

  onBeacon(beacon: Beacon): void {
    if (compareFence(beacon.fence, this.#last?.beacon.fence ?? beacon.fence) < 0) return;
    this.#last = { beacon, atMs: this.#world.nowMs };
    if (!beacon.complete) this.#incompleteMs = this.#world.nowMs;
  }

  onReport(from: string, { fence, specIndex, endpointSeq }: DataPlaneReport): void {
    const process = this.#world.planes.find(({ id }) => id === from)?.process;
    if (process === undefined || this.#last === undefined) return;
    const { beacon, atMs } = this.#last;
    if (atMs - this.#incompleteMs < BEACONS_MS || !this.#world.isWithinReach(from, BEACONS_MS)) return;
    const hasTables = specIndex >= beacon.specIndex && endpointSeq >= beacon.endpointSeq;
    if (hasTables && compareFence(fence, beacon.fence) === 0) this.#world.connectedMs.set(process, atMs);
  }
}
