/**
 * Workers and data planes are suspended in turn, for up to 10 s. With TLS, requests wait in the sockets of
 * both, and run when the process continues. By then their callers may have sent further requests.
 *
 * A pause lasts at least 4 s. No GET may fail, and the check `effects` must hold.
 */
import { pick } from '../draw.ts';
import { suspendMember } from '../faults/stalls.ts';
import type { Scenario } from '../scenario.ts';
import { siege } from '../siege.ts';

/** Longer than the time after which a peer is unreachable. */
const STOPPED_MS = { least: 4_000, spread: 6_000 } as const;

export const edgePause: Scenario = siege({
  name: 'edge-pause',
  about: 'workers and data planes suspended for up to 10 s, with requests in their sockets',
  plan: { driver: 'process', tls: true, hasStore: true },
  traffic: { functions: 2, ratePerSecond: 20, cold: { functions: 8, everyMs: 2_500 } },
  usual: { kind: 'time', faultsMs: 30_000, least: 2 },
  strike: (play, random, n) => {
    const victim = pick(random, play.stage.ids(n % 2 === 0 ? 'worker' : 'data-plane'));
    return suspendMember(play, victim, random, STOPPED_MS);
  },
  leaderChanges: () => 0,
  isStable: false,
});
