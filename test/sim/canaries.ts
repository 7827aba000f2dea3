/** A function under steady traffic in a simulated cluster, and a canary of it. */
import { writtenToWire } from '../../src/api/resources/documents/document.ts';
import type { Canary, FunctionMessage } from '../../src/wire/gen/baton/api/v1/api.ts';
import { CallCluster } from './calls/cluster.ts';
import { ARTIFACT } from './clients.ts';

export const STEP_MS = 4_000;
const CALL_EVERY_MS = 10;

export class CanaryRun {
  readonly cluster: CallCluster;
  /** While it is false, the function gets no requests. */
  hasTraffic = true;

  /** @param errorRates by revision number */
  constructor(seed: number, errorRates: Readonly<Record<number, number>>) {
    this.cluster = new CallCluster(seed, { lyingDisks: false });
    const random = this.cluster.world.random.fork('errors');
    this.cluster.world.sandboxes.script = (_name, _request, revision) => ({
      status: random.float() < (errorRates[revision] ?? 0) ? 500 : 200,
    });
  }

  /** Deploys revision 1, and then revision 2 as a canary of 10 and 50 %. */
  run(script: () => Promise<void>): Promise<void> {
    const { cluster } = this;
    const call = (): void => {
      if (this.hasTraffic) void cluster.send('/function/shop');
      cluster.world.scheduler.after(CALL_EVERY_MS, call);
    };
    return cluster.run(async () => {
      await cluster.deploy('shop', { min: 1 });
      call();
      await cluster.api('putFunction', {
        function: writtenToWire({
          name: 'shop',
          artifact: ARTIFACT,
          entry: 'index.mjs',
          min: 1,
          env: { VERSION: '2' },
        }),
        requestId: '0-canary',
        trial: false,
        canary: { percents: [10, 50] },
        stepMs: STEP_MS,
      });
      await script();
    });
  }

  read(): Promise<FunctionMessage> {
    return this.cluster.api('getFunction', { name: 'shop' });
  }

  async until(what: string, isSo: (canary: Canary) => boolean): Promise<FunctionMessage> {
    await this.cluster.until(what, async () => isSo((await this.read()).canary as Canary), 120_000);
    return this.read();
  }

  ended(): Promise<FunctionMessage> {
    return this.until('the end of the canary', ({ state }) => state !== 'running');
  }

  /** It stays down, so the verdict must be committed without it. */
  killLeader(): void {
    const leader = this.cluster.world.leader();
    if (leader === undefined) throw new Error('there is no leader to kill');
    leader.process?.kill();
  }
}
