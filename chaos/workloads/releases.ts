/**
 * Deployments whose release command appends to a file, sent by a client that often gives up an attempt and
 * repeats it.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { writtenToWire } from '../../src/api/client/client.ts';
import { readToEnd } from '../../src/api/client/run-streams.ts';
import { explain, isTransient } from '../../src/lib/errors.ts';
import type { Prng } from '../../src/lib/prng.ts';
import { Obstacle } from '../../src/lib/waiting.ts';
import { drawn } from '../draw.ts';
import type { Stage } from '../stage.ts';
import type { ReleaseLine } from '../verifiers/releases.ts';

export const MIGRATED = 'migrated';
const DEPLOY_TIMEOUT_MS = 90_000;
/** The leader continues an attempt that its client has given up, so several are under way at once. */
const ATTEMPT_MS = { least: 100, spread: 3_000 } as const;
/** Longer than the leader waits for a silent worker. */
const PATIENT_MS = 30_000;

export interface Deployment {
  readonly number: number;
  /** In tenths of a second. */
  readonly ticks: number;
  /** It calls `startRelease` first and reads the output, as the command line does. */
  readonly isWatched: boolean;
  /** It gives up no attempt, so that it gets the first answer. */
  readonly isPatient?: boolean;
}

export class ReleaseClient {
  readonly acknowledged: number[] = [];
  retries = 0;
  readonly #stage: Stage;
  readonly #random: Prng;
  readonly #path: string;

  constructor(stage: Stage, random: Prng) {
    this.#stage = stage;
    this.#random = random;
    this.#path = join(stage.directory, 'releases.txt');
    writeFileSync(this.#path, '');
  }

  journal(): ReleaseLine[] {
    const lines = readFileSync(this.#path, 'utf8').split('\n').slice(0, -1);
    return lines.map((line) => {
      const [event = '', deployment] = line.split(' ');
      return { event, deployment: Number(deployment) };
    });
  }

  /** @throws the refusal of the deployment; Error if the output of its command is incomplete */
  async deploy({ number, ticks, isWatched, isPatient = false }: Deployment): Promise<void> {
    const { api } = this.#stage;
    const persist = <Reply>(attempt: (timeoutMs: number) => Promise<Reply>): Promise<Reply> =>
      this.#persist(`deployment ${number}`, () =>
        attempt(isPatient ? PATIENT_MS : drawn(this.#random, ATTEMPT_MS)),
      );
    const { spec } = await persist(() => api.call('getFunction', { name: 'echo' }));
    const note = (event: string): string => `echo ${event} ${number} | tee -a "$JOURNAL"`;
    const message = writtenToWire({
      name: MIGRATED,
      artifact: spec?.artifact,
      entry: spec?.entry,
      env: { JOURNAL: this.#path },
      release: `${note('begin')}; for i in $(seq ${ticks}); do sleep 0.1; ${note('tick')}; done; ${note('end')}`,
    });
    const newId = (): Promise<string> => persist(() => api.newRequestId());
    const request = { function: message, trial: true, releaseId: isWatched ? await newId() : undefined };
    if (isWatched) {
      const start = { ...request, requestId: await newId() };
      const run = await this.#stage.until(`release ${number} starts`, DEPLOY_TIMEOUT_MS, async () => {
        return (await persist((timeoutMs) => api.call('startRelease', start, timeoutMs))).run;
      });
      let lines = 0;
      await readToEnd(api, run, ({ output }) => void (lines += output.length));
      if (lines < ticks + 2) throw new Error(`release ${number}: got ${lines} of ${ticks + 2} lines`);
    }
    const put = { ...request, requestId: await newId() };
    await persist((timeoutMs) => api.call('putFunction', put, timeoutMs));
    this.acknowledged.push(number);
  }

  #persist<Reply>(what: string, attempt: () => Promise<Reply>): Promise<Reply> {
    return this.#stage.until(what, DEPLOY_TIMEOUT_MS, () =>
      attempt().catch((error: unknown) => {
        if (!isTransient(error)) throw error;
        this.retries++;
        return new Obstacle(explain(error));
      }),
    );
  }
}
