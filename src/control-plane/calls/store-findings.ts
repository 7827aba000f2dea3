/**
 * Turns the findings of store-watch.ts into states of the queue for `baton status`, each with a message and a
 * hint. A state about particular servers names them, with their hosts if those are known. store-status.ts
 * chooses among the states. The queue is a NATS stream, of which several servers may each have a copy.
 */
import type { QueueState } from '../../api/server/calls-backend.ts';
import type { StorageFault } from '../../lib/nats/jetstream-health.ts';
import type { StoreInfo } from '../../ports/call-store.ts';
import { REWOUND, type StoreFindings } from './store-watch.ts';

/**
 * How long the status shows that the stream has gone back to older contents. The leader repairs the queue, so
 * the loss is a problem only briefly, and a notice afterwards.
 */
const REWOUND_MS = { problem: 60_000, notice: 86_400_000 } as const;

const REFILL =
  '; if its files are damaged, stop it first, and in its store_dir run mv jetstream damaged-$(date +%s)';

function serversText(servers: readonly string[], { hostOf }: StoreFindings): string {
  const named = servers.map((server) => {
    const host = hostOf(server);
    return host === undefined ? server : `${server} on ${host}`;
  });
  return `NATS server${servers.length === 1 ? '' : 's'} ${named.join(', ')}`;
}

function causeOf({ kind, error }: StorageFault): string {
  if (kind === 'failed') return `a write to the disk failed (${error})`;
  return kind === 'full' ? 'the disk was full' : 'JetStream is off, as after a full disk';
}

/** Returns the state for servers of the queue that have stopped storing, or undefined if none has. */
export function storageState(
  findings: StoreFindings,
  health: StoreInfo | Error | undefined,
): QueueState | undefined {
  const isDown = health instanceof Error;
  // A server that no longer takes part in the queue also has JetStream (NATS's storage) off, but has no copy.
  // So `off` counts only for a server with a silent copy, or while the queue is down.
  const faults = findings.faults
    .filter(({ kind, server }) => kind !== 'off' || isDown || findings.silentCopies.includes(server))
    .toSorted((a, b) => a.server.localeCompare(b.server));
  if (faults.length === 0) return undefined;
  const servers = faults.map(({ server }) => server);
  const ids = servers.join(' ');
  const restart = servers.every((server) => findings.hostOf(server) !== undefined)
    ? 'the host then restarts NATS by itself'
    : `then restart NATS: systemctl restart baton-nats, or in a local cluster baton stop ${ids} && baton start ${ids}`;
  const effect = isDown ? 'the queue is unavailable' : 'the queue lacks a copy';
  const causes = [...new Set(faults.map(causeOf))].join('; ');
  return {
    state: isDown ? 'unavailable' : 'failing',
    isProblem: true,
    message: `${effect}: ${serversText(servers, findings)} stopped storing: ${causes}`,
    hint: `make room on the disk; ${restart}`,
  };
}

/**
 * Returns the state for copies that are silent both in the findings and in the stream's latest state, or
 * undefined if there are none.
 */
export function copiesState(
  findings: StoreFindings,
  { silentCopies = [] }: StoreInfo,
  isUsed: boolean,
): QueueState | undefined {
  const silent = findings.silentCopies.filter((server) => silentCopies.includes(server));
  if (silent.length === 0) return undefined;
  return {
    state: 'degraded',
    isProblem: isUsed,
    message: `the queue lacks a copy: no response from ${serversText(silent, findings)}`,
    // The other copies refill an empty one, but only one may be empty at a time.
    hint: `start the server; if it runs, check its disk and its route port, and restart it${silent.length === 1 ? REFILL : ''}`,
  };
}

/** Returns the state for a stream that has gone back to older contents, or undefined if it has not lately. */
export function rewoundState({ rewoundMs }: StoreFindings, nowMs: number): QueueState | undefined {
  const ageMs = Math.abs(nowMs - rewoundMs);
  if (rewoundMs === 0 || ageMs > REWOUND_MS.notice) return undefined;
  const isProblem = ageMs < REWOUND_MS.problem;
  return {
    state: isProblem ? 'rewound' : 'ok',
    isProblem,
    message: `${REWOUND}; noticed at ${new Date(rewoundMs).toISOString()}`,
    hint: 'new calls run again; submit the lost ones again, and check that NATS has sync_interval: always',
  };
}
