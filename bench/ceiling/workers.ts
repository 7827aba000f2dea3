/**
 * The driver's workers: the real core of each on one connection, with sandboxes that are ready at once and do
 * not exist.
 */
import { systemClock } from '../../src/os/clock.ts';
import { NO_FENCE } from '../../src/core/model/fence.ts';
import type { WorkerEffect } from '../../src/core/worker/types.ts';
import { WorkerCore } from '../../src/core/worker/worker-core.ts';
import type { WorkerId } from '../../src/lib/ids.ts';
import { limits } from '../../src/lib/limits.ts';
import type { Bus } from '../../src/ports/bus.ts';
import { decodeBeacon } from '../../src/wire/broadcast-codec.ts';
import type { Subjects } from '../../src/wire/subjects.ts';
import {
  decodeCommand,
  decodeNotice,
  encodeWorkerReport,
  splitStatuses,
} from '../../src/wire/worker-codec.ts';
import { workerDefaults } from '../../src/worker/config.ts';

const CAPACITY = { cpuMillis: 64_000, memoryMiB: 262_144, sandboxes: limits.sandboxesPerWorker };
const STARTED = { address: 'tcp:10.0.0.1:20000', pid: 1, stages: [{ name: 'start', micros: 0 }] };

export class DrivenWorkers {
  readonly #bus: Bus;
  readonly #subjects: Subjects;
  readonly #cores = new Map<WorkerId, WorkerCore>();
  /** Workers with an input in this turn. */
  readonly #touched = new Set<WorkerId>();

  /** Beacons are their clock: each one sends the heartbeats that are due. */
  constructor(bus: Bus, subjects: Subjects, ids: readonly WorkerId[]) {
    this.#bus = bus;
    this.#subjects = subjects;
    for (const id of ids) this.#add(id);
    bus.subscribe(subjects.beacons, ({ payload }) => {
      const { fence } = decodeBeacon(payload);
      for (const [id, core] of this.#cores) {
        core.onBeacon(fence, systemClock.now());
        this.#touch(id);
      }
    });
  }

  get sandboxes(): number {
    return [...this.#cores.values()].reduce((sum, core) => sum + core.sandboxes.size, 0);
  }

  #add(id: WorkerId): void {
    const bus = this.#bus;
    const core = new WorkerCore(
      {
        ...workerDefaults,
        incarnation: { ms: systemClock.wall(), nonce: 1 },
        capacity: CAPACITY,
        driver: 'simulated',
        isolation: 'nothing runs',
        isolates: true,
        fence: NO_FENCE,
        cordoned: false,
        draining: false,
        artifacts: [],
      },
      splitStatuses,
    );
    this.#cores.set(id, core);
    core.onConnected(bus.status().server, systemClock.now());
    bus.subscribe(this.#subjects.commandInbox(id), ({ payload }) => {
      core.onCommand(decodeCommand(payload), systemClock.now());
      this.#touch(id);
    });
    bus.subscribe(this.#subjects.noticeInbox(id), ({ payload, reply }) => {
      if (payload.length === 0) return bus.publish(reply, payload);
      core.onNotice(decodeNotice(payload));
      this.#touch(id);
    });
  }

  #touch(id: WorkerId): void {
    if (this.#touched.size === 0) systemClock.soon(() => this.#flush());
    this.#touched.add(id);
  }

  #flush(): void {
    const nowMs = systemClock.now();
    for (const id of this.#touched) {
      const core = this.#cores.get(id);
      if (core === undefined) continue;
      for (const effect of core.takeEffects()) this.#perform(id, core, effect);
      core.tick(nowMs);
      for (const effect of core.takeEffects()) this.#perform(id, core, effect);
    }
    this.#touched.clear();
  }

  #perform(id: WorkerId, core: WorkerCore, effect: WorkerEffect): void {
    if (effect.kind === 'start') core.onStarted(effect.create.sandbox, STARTED);
    else if (effect.kind === 'drain' || effect.kind === 'kill') core.onGone(effect.sandbox, 'drained', '');
    else if (effect.kind === 'report') {
      const { term, report } = effect;
      const kind = report.kind === 'heartbeat' && report.changes.length > 0 ? 'change' : 'heartbeat';
      this.#bus.publish(this.#subjects.lead(term, kind, id), encodeWorkerReport(report));
    }
  }
}
