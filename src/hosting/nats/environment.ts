/** The defaults of Go's runtime for a NATS server that shares its machine with baton's other processes. */
import { availableParallelism } from 'node:os';
import { natsMemoryMiB } from '../../lib/host-memory.ts';

/**
 * For each message, Go wakes a second thread if it may use an idle core
 * (https://pkg.go.dev/runtime#hdr-Environment_Variables); on two cores, that is a quarter of the server's CPU
 * time.
 */
const CORES = Math.max(1, Math.floor(availableParallelism() / 2));

export function natsEnvironment(hostMiB: number): Readonly<Record<string, string>> {
  return { GOMAXPROCS: String(CORES), GOMEMLIMIT: `${natsMemoryMiB(hostMiB)}MiB` };
}
