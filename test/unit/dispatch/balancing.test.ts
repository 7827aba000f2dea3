import { describe, expect, it } from 'vitest';
import { BALANCING } from '../../../src/core/dispatch/balancing.ts';
import { EndpointState } from '../../../src/core/dispatch/endpoint.ts';
import { revisionId, sandboxId, workerId } from '../../../src/lib/ids.ts';
import { prng } from '../../../src/lib/prng.ts';

function endpoint(name: string, sinceMs: number): EndpointState {
  const place = { sandbox: sandboxId(name), worker: workerId(name), address: `tcp:${name}:1` };
  return new EndpointState({ revision: revisionId(1), owner: undefined, ...place }, sinceMs, undefined);
}

describe.each(['two-choices', 'least-loaded'] as const)('beside a sandbox that only fails, %s', (policy) => {
  /** @returns the sandboxes that the next request may go to */
  function choices(prepare?: (sibling: EndpointState) => unknown, failedMs = 20): string[] {
    const [failing, sibling] = [endpoint('failing', 0), endpoint('sibling', 10)];
    failing.outcomes.failed('failed', [], failedMs);
    failing.activeMs = failedMs;
    prepare?.(sibling);
    const free = [failing, sibling];
    const random = prng(policy);
    const choose = (): string =>
      BALANCING[policy]({ free, ready: free, random, nearer: (picked) => picked, cursor: 0 }).endpoint
        .sandbox;
    return [...new Set(Array.from({ length: 50 }, choose))].sort();
  }

  it('chooses an untried one', () => {
    expect(choices()).toEqual(['sibling']);
  });

  it('does not choose an untried one that has more open requests', () => {
    expect(choices((sibling) => sibling.inFlight++)).toEqual(['failing']);
  });

  it('chooses at random if the failures were before the untried one arrived', () => {
    expect(choices(undefined, 5)).toEqual(['failing', 'sibling']);
  });

  it('chooses at random once the other has a result', () => {
    expect(choices(({ outcomes }) => outcomes.succeeded(30))).toEqual(['failing', 'sibling']);
    expect(choices(({ outcomes }) => outcomes.failed('failed', [], 30))).toEqual(['failing', 'sibling']);
  });
});
