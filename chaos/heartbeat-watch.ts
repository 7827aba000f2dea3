/** Listens to Raft's subjects with each replica's own NATS user, and measures the silences of leaders. */
import { connect, type NatsConnection, type Subscription } from 'nats';
import type { Chronicle } from './histories/chronicle.ts';
import type { Stage } from './stage.ts';

export class HeartbeatWatch {
  readonly #cluster: string;
  readonly #chronicle: Chronicle;
  readonly #connections: ReadonlyMap<string, NatsConnection>;
  readonly #subscriptions = new Map<string, Subscription>();
  /** By sender: when its messages arrived. */
  readonly #arrivals = new Map<string, number[]>();

  private constructor(cluster: string, chronicle: Chronicle, connections: Map<string, NatsConnection>) {
    this.#cluster = cluster;
    this.#chronicle = chronicle;
    this.#connections = connections;
    for (const id of connections.keys()) this.listen(id);
  }

  static async open(stage: Stage, chronicle: Chronicle): Promise<HeartbeatWatch> {
    const { cluster, host, nats, passwords } = stage.config;
    const connections = new Map<string, NatsConnection>();
    for (const id of stage.ids('replica')) {
      const user = `replica-${id}`;
      const login = { user, pass: passwords[user] ?? '', name: 'chaos', ...stage.natsTls };
      connections.set(id, await connect({ servers: `${host}:${nats[0]?.port}`, ...login }));
    }
    return new HeartbeatWatch(cluster, chronicle, connections);
  }

  /** To the messages for this replica. */
  listen(id: string): void {
    const subscription = this.#connections.get(id)?.subscribe(`baton.${this.#cluster}.raft.${id}.*`, {
      callback: (error, { subject }) => {
        if (error !== null) return;
        const sender = subject.slice(subject.lastIndexOf('.') + 1);
        const arrivals = this.#arrivals.get(sender) ?? [];
        arrivals.push(this.#chronicle.now());
        this.#arrivals.set(sender, arrivals);
      },
    });
    if (subscription !== undefined) this.#subscriptions.set(id, subscription);
  }

  /** Before a kill: followers detect it by the absence of subscribers. */
  async ignore(id: string): Promise<void> {
    this.#subscriptions.get(id)?.unsubscribe();
    await this.#connections.get(id)?.flush();
  }

  /** The longest time without a message of this replica that overlaps the span. */
  longestGapMs(id: string, fromMs: number, toMs: number): number {
    const arrivals = this.#arrivals.get(id) ?? [];
    let lastMs = arrivals.findLast((atMs) => atMs <= fromMs) ?? fromMs;
    let longestMs = 0;
    for (const atMs of [...arrivals.filter((one) => one > fromMs && one < toMs), toMs]) {
      longestMs = Math.max(longestMs, atMs - lastMs);
      lastMs = atMs;
    }
    return Math.round(longestMs);
  }

  async close(): Promise<void> {
    await Promise.all([...this.#connections.values()].map((connection) => connection.close()));
  }
}
