/**
 * The links of one host are slow, or narrow, in both directions. A leader whose answers take half an election
 * timeout must stay the leader; nothing may be lost, and no backlog may remain.
 *
 * A slow link has 20 to 60 ms of latency each way, and a narrow one 64 to 256 KB/s.
 */
import { slowHost } from '../faults/partitions.ts';
import type { Scenario } from '../scenario.ts';
import { siege } from '../siege.ts';

export const slowLink: Scenario = siege({
  name: 'slow-link',
  about: 'high latency or low bandwidth on the links of a host',
  plan: { nats: 3, proxied: ['bus'] },
  strike: (play, random, n) => slowHost(play, random, (play.world.options.seed + n) % 4),
  leaderChanges: () => 0,
  isStable: true,
});
