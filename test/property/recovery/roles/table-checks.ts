/**
 * R2, in the tables of data planes: during a reconstruction, no endpoint goes that serves and is wanted, but
 * by a withdrawal of that leader (which bus-checks.ts judges) or because the sandbox refused a connection.
 */
import { compareFence, type Fence } from '../../../../src/core/model/fence.ts';
import type { SimDataPlane } from '../../../sim/members.ts';
import type { World } from '../../../sim/world.ts';
import { tableOf } from './endpoint-table.ts';
import type { BusChecks } from './bus-checks.ts';

interface Look {
  readonly process: SimDataPlane['process'];
  readonly fence: Fence;
  readonly sandboxes: readonly string[];
}

export class TableChecks {
  readonly #world: World;
  readonly #busChecks: BusChecks;
  readonly #last = new Map<string, Look>();

  constructor(world: World, busChecks: BusChecks) {
    this.#world = world;
    this.#busChecks = busChecks;
  }

  sample(): void {
    for (const plane of this.#world.planes) {
      const view = tableOf(plane);
      if (view === undefined) continue;
      const { epoch, term, endpoints } = view;
      const look: Look = {
        process: plane.process,
        fence: { epoch, term },
        sandboxes: endpoints.map(({ sandbox }) => sandbox),
      };
      this.#judge(plane.id, look);
      this.#last.set(plane.id, look);
    }
  }

  #judge(id: string, { process, fence, sandboxes }: Look): void {
    const last = this.#last.get(id);
    // What changed between two leaders may be the work of either.
    if (last?.process !== process || compareFence(last?.fence ?? fence, fence) !== 0) return;
    if (!this.#busChecks.isReconstructing(fence)) return;
    const held = new Set(sandboxes);
    for (const sandbox of last?.sandboxes ?? []) {
      if (held.has(sandbox) || this.#busChecks.mayGo(id, sandbox)) continue;
      this.#world.violation(`R2: ${id} drops ${sandbox}, which term ${fence.term} never withdrew`);
    }
  }
}
