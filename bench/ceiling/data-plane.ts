/**
 * One of the driver's data planes: it sends demand and reports, and follows the endpoint stream. It has no
 * listener and no table.
 */
import { systemClock } from '../../src/os/clock.ts';
import type { EndpointBatch } from '../../src/core/model/messages/broadcast.ts';
import type { DataPlaneMessage, RevisionLoad } from '../../src/core/model/messages/data-plane-report.ts';
import { NO_FENCE, type Fence } from '../../src/core/model/fence.ts';
import { DATA_PLANE_DEFAULTS, reportBounds } from '../../src/data-plane/config.ts';
import type { DataPlaneId, RevisionId } from '../../src/lib/ids.ts';
import type { Bus } from '../../src/ports/bus.ts';
import { decodeBeacon, decodeEndpointBatch, decodeSpecBatch } from '../../src/wire/broadcast-codec.ts';
import { encodeDataPlaneMessage } from '../../src/wire/data-plane-codec.ts';
import type { Subjects } from '../../src/wire/subjects.ts';

const queued = (revision: RevisionId): RevisionLoad => ({ revision, inFlight: 0, queued: 1 });

export class DrivenDataPlane {
  /** Of the functions that were registered since it connected. */
  readonly revisions: RevisionId[] = [];
  readonly #bus: Bus;
  readonly #subjects: Subjects;
  readonly #id: DataPlaneId;
  readonly #incarnation = { ms: systemClock.wall(), nonce: 1 };
  readonly #waiting = new Map<RevisionId, () => void>();
  readonly #reports: NodeJS.Timeout;
  /** Goes into one demand message at the end of this turn. */
  #fresh: RevisionId[] = [];
  #fence: Fence = NO_FENCE;
  #endpointSeq = 0;
  #specIndex = 0;
  #seq = 0;

  constructor(bus: Bus, subjects: Subjects, id: DataPlaneId) {
    this.#bus = bus;
    this.#subjects = subjects;
    this.#id = id;
    bus.subscribe(subjects.beacons, ({ payload }) => {
      const beacon = decodeBeacon(payload);
      this.#fence = beacon.fence;
      this.#endpointSeq = beacon.endpointSeq;
      this.#specIndex = beacon.specIndex;
    });
    bus.subscribe(subjects.allEndpoints, ({ payload }) => this.#apply(decodeEndpointBatch(payload)));
    bus.subscribe(subjects.allSpecs, ({ payload }) => {
      for (const { revisions } of decodeSpecBatch(payload).put)
        this.revisions.push(...revisions.map((revision) => revision.id));
    });
    this.#reports = setInterval(() => this.#report(), DATA_PLANE_DEFAULTS.reportIntervalMs);
  }

  get term(): number {
    return this.#fence.term;
  }

  /** A request waits for the revision until its endpoint arrives. */
  demand(revision: RevisionId, onEndpoint: () => void): void {
    this.#waiting.set(revision, onEndpoint);
    if (this.#fresh.push(revision) > 1) return;
    systemClock.soon(() => {
      const loads = this.#fresh.map(queued);
      this.#fresh = [];
      this.#send('demand', { kind: 'demand', incarnation: this.#incarnation, seq: ++this.#seq, loads });
    });
  }

  stop(): void {
    clearInterval(this.#reports);
  }

  #apply({ seq, changes }: EndpointBatch): void {
    this.#endpointSeq = seq;
    for (const change of changes) {
      if (change.kind !== 'put') continue;
      this.#waiting.get(change.endpoint.revision)?.();
      this.#waiting.delete(change.endpoint.revision);
    }
  }

  #report(): void {
    this.#send('report', {
      kind: 'report',
      incarnation: this.#incarnation,
      seq: ++this.#seq,
      natsServer: this.#bus.status().server,
      caller: '',
      peer: '',
      fence: this.#fence,
      endpointSeq: this.#endpointSeq,
      specIndex: this.#specIndex,
      loads: [...this.#waiting.keys()].slice(0, reportBounds.loads).map(queued),
      withdrawing: [],
      refused: [],
      failing: 0,
      quarantined: [],
      owned: [],
      unfollowed: [],
      times: [],
    });
  }

  #send(kind: 'demand' | 'report', message: DataPlaneMessage): void {
    this.#bus.publish(this.#subjects.lead(this.term, kind, this.#id), encodeDataPlaneMessage(message));
  }
}
