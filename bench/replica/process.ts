/**
 * One replica that is controlled by its parent process: the roles, adapters and configuration file of `baton
 * control-plane`, and beside them, in the same process, a generator of registrations and a way to hold the
 * thread. Production code has neither. Started with `fork`; ends when its parent does.
 *
 * Registrations go to the leader's service layer directly, to measure them without gRPC.
 */
import { join } from 'node:path';
import { FileArtifactStore } from '../../src/adapters/artifact-file/artifact-file.ts';
import { artifactHttp } from '../../src/adapters/artifact-http/artifact-http.ts';
import { FileLogStore } from '../../src/adapters/log-file/log-file.ts';
import { natsBus } from '../../src/adapters/nats/nats-bus.ts';
import { systemClock } from '../../src/os/clock.ts';
import { systemLogger } from '../../src/adapters/system/logger.ts';
import { systemNonce, systemRandom } from '../../src/adapters/system/random.ts';
import { parseFunctionDocument } from '../../src/api/resources/documents/spec.ts';
import { serveReplica } from '../../src/bin/processes/control-plane.ts';
import { logDirectory } from '../../src/bin/processes/data-directory.ts';
import { loadControlPlaneFile } from '../../src/config/control-plane.ts';
import { controlPlaneDefaults } from '../../src/control-plane/config.ts';
import type { ControlPlane } from '../../src/control-plane/control-plane.ts';
import { explain } from '../../src/lib/errors.ts';
import { functionName } from '../../src/lib/ids.ts';
import { until } from '../../src/lib/waiting.ts';
import { registrations, runLoad, type LoadFigures, type Registration } from './registrations.ts';

export type Order =
  | { readonly kind: 'load'; readonly callers: number; readonly seconds: number; readonly series: string }
  | { readonly kind: 'block'; readonly ms: number };

export type Report =
  | { readonly kind: 'load'; readonly figures: LoadFigures }
  | { readonly kind: 'blocked'; readonly ms: number }
  | { readonly kind: 'failed'; readonly error: string };

/** After this many registrations the commit index, the base of request ids, is read again. */
const READ_BASE_EVERY = 1_000;
const LEAD_WAIT_MS = 2_000;

function end(error: Error): void {
  process.stderr.write(`${explain(error)}\n`);
  process.exit(1);
}

async function open(path: string): Promise<ControlPlane> {
  const file = loadControlPlaneFile(path);
  const { cluster, replica, members, nats, raft, leader } = file;
  const logger = systemLogger('warn', { component: 'control-plane', id: replica });
  const { servers, user, password, system } = nats;
  const { controlPlane } = await serveReplica(
    {
      ...controlPlaneDefaults,
      cluster,
      replica,
      members: members.map(({ id, grpc, http }) => ({ id, grpc, http: `http://${http}` })),
      electionTimeoutMs: raft.electionTimeoutMs,
      heartbeatMs: raft.heartbeatMs,
      ...leader,
    },
    {
      file,
      logger,
      ports: {
        clock: systemClock,
        random: systemRandom(),
        raftBus: natsBus({ servers, user, password, system, name: `${replica} raft` }, systemClock, logger),
        bus: natsBus({ servers, user, password, system: undefined, name: replica }, systemClock, logger),
        store: new FileLogStore(logDirectory(file.dataDir)),
        artifacts: new FileArtifactStore(join(file.dataDir, 'artifacts')),
        peers: artifactHttp(file.tokens.replica),
        logger,
        nonce: systemNonce(),
        onFatal: end,
      },
    },
  );
  return controlPlane;
}

/** Of this process: no request id is used twice. */
let loads = 0;

/** @throws BatonError when a registration is refused */
async function loadFrom(
  controlPlane: ControlPlane,
  order: Extract<Order, { kind: 'load' }>,
): Promise<LoadFigures> {
  // It leads once the no-op of its term is applied.
  await until(systemClock, () => controlPlane.leader().kind === 'self', {
    what: 'leadership',
    everyMs: 5,
    timeoutMs: LEAD_WAIT_MS,
  });
  const load = ++loads;
  let base = 0;
  let sent = 0;
  const source = registrations(order.series);
  const { spec } = parseFunctionDocument(source.next().value);
  const register = async ({ name, entry }: Registration): Promise<void> => {
    if (sent++ % READ_BASE_EVERY === 0) base = controlPlane.raft().commit;
    await controlPlane.put({
      name: functionName(name),
      spec: { ...spec, sandbox: { ...spec.sandbox, entry } },
      percent: 100,
      tag: '',
      origin: '',
      requestId: { base, nonce: `${controlPlane.self.id}-${load}-${sent}` },
      ifGeneration: undefined,
      trial: false,
      written: { present: [] },
    });
  };
  return runLoad(order.callers, order.seconds, register, source);
}

/** Blocks the thread: no timer, message or heartbeat runs meanwhile. */
function holdThread(ms: number): number {
  const beganMs = performance.now();
  while (performance.now() - beganMs < ms);
  return performance.now() - beganMs;
}

process.on('uncaughtException', end);
process.on('disconnect', () => process.exit(0));
// Ctrl-C reaches the whole process group; the parent gets it too and ends this process.
process.on('SIGINT', () => undefined);
const controlPlane = await open(process.argv[2] ?? '');
process.on('message', (order: Order) => {
  const report = (answer: Report): void => void process.send?.(answer);
  if (order.kind === 'block') return report({ kind: 'blocked', ms: holdThread(order.ms) });
  void loadFrom(controlPlane, order).then(
    (figures) => report({ kind: 'load', figures }),
    (error: unknown) => report({ kind: 'failed', error: explain(error) }),
  );
});
