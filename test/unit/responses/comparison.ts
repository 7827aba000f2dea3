/**
 * The differential test of responses. Each scenario is fetched directly, and through baton with and without
 * compression and a split. The client must see the same, apart from the table in permitted.ts.
 */
import { isDeepStrictEqual } from 'node:util';
import { bodyOf } from './application.ts';
import type { Client } from './clients.ts';
import { observe, type Observation } from './observation.ts';
import { PERMITTED, type Pair } from './permitted.ts';
import { valueOf, type Scenario } from './scenarios.ts';
import { DEPLOYMENTS, functionNameOf, type Stage } from './stage.ts';

export interface Caller {
  readonly name: string;
  readonly client: Client;
  readonly readsTrailers?: boolean;
  /** Whether it holds pieces back even without baton. */
  readonly buffers?: (scenario: Scenario) => boolean;
  /** It is a proxy that asks for gzip on behalf of its client. */
  readonly decodesGzip?: boolean;
  readonly hasCache?: boolean;
  /** Removes from a response what a proxy decides by itself, also without baton. */
  readonly ignoreOwn?: (seen: Observation, scenario: Scenario) => void;
}

export interface Difference {
  /** Such as `status` or `header vary`, with the kind of request. */
  readonly aspect: string;
  readonly function: string;
  readonly direct: unknown;
  readonly baton: unknown;
  readonly scenario: Scenario;
}

const PARALLEL_SCENARIOS = 4;

export class Comparison {
  readonly differences: Difference[] = [];
  readonly #stage: Stage;
  readonly #caller: Caller;
  readonly #patienceMs: number;
  #addresses = 0;

  /** @param patienceMs after this time, a piece that has not reached the client counts as held back */
  constructor(stage: Stage, caller: Caller, patienceMs: number) {
    this.#stage = stage;
    this.#caller = caller;
    this.#patienceMs = patienceMs;
  }

  async run(scenarios: readonly Scenario[]): Promise<this> {
    const queue = scenarios.values();
    const work = async (): Promise<void> => {
      for (const scenario of queue)
        await this.#compare(this.#caller.readsTrailers ? scenario : { ...scenario, trailer: undefined });
    };
    await Promise.all(Array.from({ length: PARALLEL_SCENARIOS }, work));
    return this;
  }

  async #compare(scenario: Scenario): Promise<void> {
    const origins = scenario.isTls ? this.#stage.tls : this.#stage.plain;
    const expected = await this.#observe(origins.direct, scenario);
    // A cache that has not noticed the break serves the broken response again. baton need not.
    const isUnnoticed = expected[0]?.isComplete === true || expected[1]?.reachedApplication === false;
    if (scenario.ending !== 'complete' && isUnnoticed) expected.length = 1;
    for (const deployment of DEPLOYMENTS) {
      const name = functionNameOf(deployment, scenario.isOwned);
      const waits = !deployment.isSplit || !isMissingScript(scenario);
      const seen = await this.#observe(`${origins.baton}/function/${name}`, scenario, waits);
      const firstEtag = seen[0]?.headers.get('etag')?.join(', ');
      for (const [i, direct] of expected.entries()) {
        const baton = seen[i] ?? direct;
        const isGzip = baton.headers.has('content-encoding') && !direct.headers.has('content-encoding');
        const mayBeCompressed = deployment.compresses && (isGzip || this.#caller.decodesGzip === true);
        const played: Scenario = i === 0 ? scenario : { ...scenario, ending: 'complete' };
        const pair = {
          scenario: played,
          direct,
          baton,
          sent: bodyOf(scenario),
          mayBeCompressed,
          firstEtag,
          hasCache: this.#caller.hasCache === true,
          ...deployment,
        };
        for (const { undo } of PERMITTED) undo?.(pair);
        const request = i === 0 ? 'first request' : scenario.sequel;
        for (const { aspect, ...values } of differencesOf(pair))
          this.differences.push({ aspect: `${request}: ${aspect}`, function: name, ...values, scenario });
      }
    }
  }

  async #observe(base: string, scenario: Scenario, waits = true): Promise<Observation[]> {
    const { client, buffers, ignoreOwn } = this.#caller;
    const url = `${base}/${this.#addresses++}${scenario.purpose === 'script' ? '.js' : ''}`;
    const patienceMs = waits && buffers?.(scenario) !== true ? this.#patienceMs : undefined;
    const seen = await observe({ application: this.#stage.application, client, url, patienceMs }, scenario);
    for (const one of seen) ignoreOwn?.(one, scenario);
    return seen;
  }
}

/**
 * baton discards this response and asks the other revision, so the application cannot wait for the client.
 */
function isMissingScript({ purpose, status, headers }: Scenario): boolean {
  return (
    purpose === 'script' &&
    (status === 404 || valueOf(headers, 'content-type')?.startsWith('text/html') === true)
  );
}

function differencesOf({ direct, baton }: Pair): Pick<Difference, 'aspect' | 'direct' | 'baton'>[] {
  const names = new Set([...direct.headers.keys(), ...baton.headers.keys()]);
  const aspects: [string, (seen: Observation) => unknown][] = [
    ['status', ({ status }) => status],
    ...Array.from(names, (name): (typeof aspects)[number] => [
      `header ${name}`,
      (seen) => fieldOf(seen, name),
    ]),
    ['trailers', ({ trailers }) => [...trailers]],
    ['ending', ({ isComplete }) => (isComplete ? 'complete' : 'broken')],
    ['source', ({ reachedApplication }) => (reachedApplication ? 'application' : 'cache')],
  ];
  const found = aspects
    .map(([aspect, read]) => ({ aspect, direct: read(direct), baton: read(baton) }))
    .filter((values) => !isDeepStrictEqual(values.direct, values.baton));
  if (!direct.body.equals(baton.body))
    found.push({
      aspect: 'body',
      direct: `${direct.body.length} bytes`,
      baton: `${baton.body.length} other bytes`,
    });
  // If the direct route holds pieces back too, the caller's `buffers` is wrong.
  if (direct.wasHeldBack || baton.wasHeldBack)
    found.push({ aspect: 'a piece is held back', direct: direct.wasHeldBack, baton: baton.wasHeldBack });
  return found;
}

/** Several lines of a header mean the same as one list, except for cookies (RFC 9110, section 5.3). */
function fieldOf({ headers }: Observation, name: string): string | undefined {
  return headers.get(name)?.join(name === 'set-cookie' ? '\n' : ', ');
}

/** For each aspect, the number of differences, and the one with the simplest scenario. */
export function summaryOf(differences: readonly Difference[]): string[] {
  const sizeOf = ({ scenario }: Difference): number => JSON.stringify(scenario).length;
  const aspects = [...new Set(differences.map(({ aspect }) => aspect))].toSorted();
  return aspects.map((wanted) => {
    const all = differences.filter(({ aspect }) => aspect === wanted);
    const { aspect, ...simplest } = all.reduce((a, b) => (sizeOf(b) < sizeOf(a) ? b : a));
    return `${aspect}, ${all.length} times, as in ${JSON.stringify(simplest)}`;
  });
}
