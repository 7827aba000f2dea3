/** A simulated cluster whose hosts have 1,500 MiB each. */
import type { ReplyOf } from '../../src/api/methods/types.ts';
import type { WrittenDocument } from '../../src/api/resources/documents/spec.ts';
import { CallCluster } from './calls/cluster.ts';

export class Hosts extends CallCluster {
  /** The functions whose sandboxes the kernel has killed. */
  readonly killed: string[] = [];

  constructor(workers = 1, replicas = 1, dataPlanes = 1) {
    super(1, { replicas, workers, dataPlanes, lyingDisks: false, startMs: 10 });
    this.world.sandboxes.host = { totalMiB: 1_500, onKill: (name) => this.killed.push(name) };
  }

  async add(
    name: string,
    mebibytes: number,
    keys: Partial<WrittenDocument> = {},
    trial = true,
  ): Promise<string> {
    const env = { MIB: `${mebibytes}`, ...keys.env };
    return (await this.deploy(name, { ...keys, env }, trial)).trialSkipped;
  }

  async call(name: string): Promise<number> {
    return (await this.send(`/function/${name}`, { plan: [{ takesMs: 500 }], patienceMs: 40_000 })).status;
  }

  /** @returns the status of each response */
  async burst(name: string, callers: number, ms: number): Promise<number[]> {
    const endMs = this.world.nowMs + ms;
    const statuses: number[] = [];
    const caller = async (): Promise<void> => {
      while (this.world.nowMs < endMs) statuses.push(await this.call(name));
    };
    await Promise.all(Array.from({ length: callers }, caller));
    return statuses;
  }

  async ready(): Promise<string[]> {
    const { rows } = await this.api('listSandboxes', {});
    return rows.flatMap((row) => (row.state === 'ready' ? row.function : [])).sort();
  }

  async scaleOf(name: string): Promise<ReplyOf<'getFunction'>['scale']> {
    return (await this.api('getFunction', { name })).scale;
  }

  async problems(): Promise<string[]> {
    const { problems } = await this.api('getStatus', {});
    return problems.flatMap(({ kind, message }) => (/memory|headroom/.test(kind) ? message : []));
  }

  async events(kind: string, name: string): Promise<string[]> {
    const { rows } = await this.api('listEvents', { kinds: [kind], function: name, after: 0, afterTerm: 0 });
    return rows.map(({ message }) => message);
  }
}
