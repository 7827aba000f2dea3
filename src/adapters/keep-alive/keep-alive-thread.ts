/** The program of the thread that sends keep-alives. It has its own heap and its own NATS connection. */
import { parentPort, workerData } from 'node:worker_threads';
import { watchMainThread } from '../../os/main-thread.ts';
import { raiseThreadPriority } from '../../os/thread-priority.ts';
import type { Logger } from '../../ports/system.ts';
import { Identity } from '../../tls/identity.ts';
import { natsBus } from '../nats/nats-bus.ts';
import { systemClock } from '../../os/clock.ts';
import type { ThreadData, ThreadUpdate } from './keep-alive.ts';
import { Repeater } from './repeater.ts';

const ignore = (): void => undefined;
/** The main thread has the same login and certificate, and logs their problems. */
const logger: Logger = { debug: ignore, info: ignore, warn: ignore, error: ignore, child: () => logger };

// Under a CPU limit, the five threads of a garbage collection would use up the quota of several periods
// before this one runs.
raiseThreadPriority();

const { login, servers, tls, timing, sentMs } = workerData as ThreadData;
let setServers: (servers: readonly string[]) => void = ignore;
const bus = natsBus(
  {
    ...login,
    servers,
    onServers: (listener) => void (setServers = listener),
    identity: tls && new Identity(tls, logger),
    system: undefined,
  },
  systemClock,
  logger,
);
const repeater = new Repeater(timing, systemClock, bus, {
  sentMs: () => Number(Atomics.load(sentMs, 0)),
  isBlocked: watchMainThread(),
});

parentPort?.on('message', (update: ThreadUpdate) => {
  if (update.kind === 'servers') setServers(update.servers);
  else repeater.set(update.messages);
});
