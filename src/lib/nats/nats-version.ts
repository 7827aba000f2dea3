/** The versions of nats-server that lack a feature or a fix. */

/**
 * The first version that has expiry per message and compare-and-set over several subjects, which the queue
 * needs.
 */
const QUEUE_NATS = [2, 12] as const;

/** The first version that can move a stream off a server, and elect a leader without lost servers. */
export const ELASTIC_NATS = [2, 15] as const;

/** The first version that syncs the blocks that a compaction rewrites. */
export const DURABLE_NATS = [2, 15, 1] as const;

/** By minor version of 2: the last patch whose message tracing ignores publish permissions. */
const LAST_UNSAFE_PATCH: Readonly<Record<number, number>> = { 11: 14, 12: 5 };

const numbersOf = (version: string): number[] => version.split('.').map((part) => Number.parseInt(part, 10));

/** An unknown version is not older. */
function isOlder(version: string, than: readonly [number, number, number?]): boolean {
  const found = numbersOf(version);
  const differences = than.map((part = 0, i) => (found[i] ?? 0) - part);
  return (differences.find((difference) => difference !== 0) ?? 0) < 0;
}

export function canRunQueue(version: string): boolean {
  return !isOlder(version, QUEUE_NATS);
}

export function canRemoveServers(version: string): boolean {
  return !isOlder(version, ELASTIC_NATS);
}

/** Undefined: no defect of this version is known to affect baton. */
export function natsVersionWarning(version: string): string | undefined {
  return version === '2.15.0' ? queueWarning(version) : permissionsWarning(version);
}

/** Everything that will not work in a local cluster, which always has a queue. */
export function localNatsWarnings(version: string): string[] {
  return [queueWarning(version), permissionsWarning(version)].filter((warning) => warning !== undefined);
}

function queueWarning(version: string): string | undefined {
  if (!isOlder(version, DURABLE_NATS)) return undefined;
  const effect = canRunQueue(version)
    ? 'may lose queued calls in a power failure'
    : 'cannot run the queue, so asynchronous calls, schedules and triggers will not work';
  return `nats-server ${version} ${effect}; install ${DURABLE_NATS.join('.')} or later`;
}

function permissionsWarning(version: string): string | undefined {
  const [major, minor = 0, patch = 0] = numbersOf(version);
  const last = LAST_UNSAFE_PATCH[minor];
  if (major !== 2 || last === undefined || patch > last) return undefined;
  return `nats-server ${version} lets a client publish outside its permissions (CVE-2026-33249); install 2.${minor}.${last + 1} or later`;
}
