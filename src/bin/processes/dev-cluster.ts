/** Control plane, worker and data plane in this process, with an in-memory bus. */
import { randomBytes, randomUUID } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { ApiClient } from '../../api/client/client.ts';
import { dashboardUrl } from '../../lib/dashboard-url.ts';
import { isHoldText } from '../../lib/holds.ts';
import { until } from '../../lib/waiting.ts';
import { ArtifactCache } from '../../sandbox/artifacts/artifact-cache.ts';
import { FileArtifactStore } from '../../adapters/artifact-file/artifact-file.ts';
import { artifactHttp } from '../../adapters/artifact-http/artifact-http.ts';
import { SocketFront } from '../../proxy/server/front.ts';
import { SocketUpstream } from '../../proxy/client/upstream.ts';
import { joseJwt } from '../../adapters/jwt/jose-jwt.ts';
import { NatsSources } from '../../adapters/jetstream/sources.ts';
import { FileLogStore } from '../../adapters/log-file/log-file.ts';
import { MemoryCallStore } from '../../adapters/memory-call-store/memory-call-store.ts';
import { MemoryBroker } from '../../adapters/memory-bus/broker.ts';
import { secretOpener } from '../../adapters/secret-crypto/secret-crypto.ts';
import { freePort } from '../../adapters/system/free-port.ts';
import { startTracer } from '../../adapters/otel/start-tracer.ts';
import { systemClock } from '../../os/clock.ts';
import { ZlibDeflater } from '../../adapters/system/deflater.ts';
import { systemNonce, systemRandom } from '../../adapters/system/random.ts';
import { FileTable } from '../../adapters/table-file/file.ts';
import { workerStateFile } from '../../adapters/worker-state/worker-state.ts';
import { withinRanges } from '../../config/address-range.ts';
import { addKey } from '../../config/key-file.ts';
import { controlPlaneDefaults } from '../../control-plane/config.ts';
import { tracingOf } from '../../config/tracing.ts';
import { DATA_PLANE_DEFAULTS } from '../../data-plane/config.ts';
import { DataPlane } from '../../data-plane/data-plane.ts';
import { clusterId, dataPlaneId, replicaId, workerId } from '../../lib/ids.ts';
import type { CallStore } from '../../ports/call-store.ts';
import { workerDefaults } from '../../worker/config.ts';
import { Worker } from '../../worker/worker.ts';
import { callRelayFor } from './call-relay.ts';
import type { DevCluster, DevClusterOptions } from '../../dev/cluster.ts';
import { DevDriver } from '../../dev/dev-driver.ts';
import { ROUTE_ALIAS_SUFFIX } from '../../dev/dev-routes.ts';
import { cipherWith, serveReplica } from './control-plane.ts';
import { processFacts } from './facts.ts';
import { withInPlace } from '../../dev/in-place.ts';

const HOST = '127.0.0.1';
const CALL_STORE_BYTES = 536_870_912;
const CLUSTER = clusterId('dev');
const TOKENS = { api: randomUUID(), replica: randomUUID(), worker: randomUUID(), dataPlane: randomUUID() };

/** Resolves once functions can be deployed and called. */
export async function startDevCluster(wanted: DevClusterOptions): Promise<DevCluster> {
  const options = { ...wanted, port: wanted.port === 0 ? await freePort(HOST) : wanted.port };
  const broker = new MemoryBroker(systemClock, options.logger);
  const peers = artifactHttp(TOKENS.replica);
  const callStore = new MemoryCallStore(systemClock, randomBytes(16).toString('hex'), CALL_STORE_BYTES);
  const { replica, grpc, http } = await startReplica(options, broker, peers, callStore);
  const inPlace = new Map<string, string>();
  const volumes: DevCluster['volumes'] = new Map();
  const driver = devDriver(options);
  const worker = devWorker(options, broker, peers, { inPlace, volumes, driver });
  await worker.start();
  const dataPlane = await devDataPlane(options, broker, callStore);
  await dataPlane.start();
  // With `stopFirst`, the old code serves until its work has ended, and a save would seem to have no effect.
  const progress = (line: string): void => {
    if (isHoldText(line)) options.onLine(line);
  };
  const client = new ApiClient({ servers: [grpc], token: TOKENS.api, timeoutMs: 30_000, progress });
  const isReady = async (): Promise<boolean> =>
    dataPlane.isReady && (await client.call('listWorkers', {})).rows.length > 0;
  await until(systemClock, isReady, { everyMs: 10 });
  return {
    client,
    server: grpc,
    token: TOKENS.api,
    sandboxes: driver,
    inPlace,
    volumes,
    dashboardUrl: dashboardUrl(http, TOKENS.api),
    url: `http://${HOST}:${dataPlane.callerPort}`,
    async stop() {
      await dataPlane.stop();
      await worker.stop();
      await replica.stop();
      await peers.close();
    },
  };
}

type Peers = ReturnType<typeof artifactHttp>;

async function startReplica(
  { directory, sources = {}, requestTimeoutMs, logger, onFatal }: DevClusterOptions,
  broker: MemoryBroker,
  peers: Peers,
  callStore: CallStore,
): Promise<{ readonly replica: { stop(): Promise<void> }; readonly grpc: string; readonly http: string }> {
  const [grpcPort, httpPort] = [await freePort(HOST), await freePort(HOST)];
  const id = replicaId('r1');
  const log = join(directory, 'log');
  const blank = new FileLogStore(log);
  await blank.create({
    ...{ cluster: CLUSTER, replica: id, epoch: 1, incarnationMs: 0, voter: true, votesAboveTerm: 0 },
  });
  await blank.close();
  const keyFile = join(directory, 'secrets.key');
  addKey(keyFile);
  const grpc = `${HOST}:${grpcPort}`;
  const http = `http://${HOST}:${httpPort}`;
  const members = [{ id, grpc, http }];
  const replica = await serveReplica(
    { ...controlPlaneDefaults, cluster: CLUSTER, replica: id, members, isTemporary: true, requestTimeoutMs },
    {
      file: { grpc: { host: HOST, port: grpcPort }, http: { host: HOST, port: httpPort }, tokens: TOKENS },
      logger,
      ports: {
        clock: systemClock,
        random: systemRandom(),
        raftBus: broker.connect('replica-r1-raft'),
        bus: broker.connect('replica-r1'),
        callStore,
        // Several developers may read the same stream.
        sources: new NatsSources(sources, {
          prefix: `baton-dev-${randomBytes(4).toString('hex')}`,
          isTemporary: true,
        }),
        store: new FileLogStore(log),
        artifacts: new FileArtifactStore(join(directory, 'artifacts')),
        peers,
        cipher: cipherWith(keyFile),
        logger,
        nonce: systemNonce(),
        onFatal,
      },
    },
  );
  return { replica, grpc, http };
}

function devDriver({ directory, port, logger, onLine }: DevClusterOptions): DevDriver {
  const home = join(directory, 'home');
  mkdirSync(home);
  const options = {
    directory: join(directory, 'w1'),
    stemCells: 1,
    ports: { from: 20_000, to: 29_999 },
    host: undefined,
    relay: callRelayFor({ cluster: CLUSTER, callerUrl: `http://${HOST}:${port}`, tokens: TOKENS }),
    mergesOutput: true,
    home,
    clock: systemClock,
    random: systemRandom(),
    logger,
  };
  return new DevDriver(options, onLine);
}

function devWorker(
  { directory, logger, onFatal }: DevClusterOptions,
  broker: MemoryBroker,
  peers: Peers,
  { inPlace, volumes, driver }: Pick<DevCluster, 'inPlace' | 'volumes'> & { readonly driver: DevDriver },
): Worker {
  const own = join(directory, 'w1');
  return new Worker(
    {
      ...workerDefaults,
      // Background processes get SIGTERM at Ctrl-C.
      drainGraceMs: 2_000,
      callGraceMs: 0,
      cluster: CLUSTER,
      id: workerId('w1'),
      capacity: { cpuMillis: 16_000, memoryMiB: 16_384, sandboxes: 64 },
    },
    {
      clock: systemClock,
      bus: broker.connect('worker-w1'),
      driver,
      artifacts: withInPlace(
        new ArtifactCache(join(own, 'unpacked'), new FileArtifactStore(join(own, 'artifacts')), peers),
        inPlace,
      ),
      state: workerStateFile(join(own, 'worker.state')),
      projectVolumes: volumes,
      opener: secretOpener(),
      facts: processFacts(),
      logger,
      nonce: systemNonce(),
      onFatal,
    },
  );
}

async function devDataPlane(
  { directory, port, trustedProxies, logger }: DevClusterOptions,
  broker: MemoryBroker,
  callStore: CallStore,
): Promise<DataPlane> {
  return new DataPlane(
    {
      ...DATA_PLANE_DEFAULTS,
      cluster: CLUSTER,
      id: dataPlaneId('dp1'),
      caller: { host: HOST, port },
      peer: { host: HOST, port: 0 },
      peerToken: TOKENS.dataPlane,
      isTrustedProxy: withinRanges(trustedProxies),
      routeAliasSuffix: ROUTE_ALIAS_SUFFIX,
      drainGraceMs: 500,
      callGraceMs: 0,
      // A page that listens to events is to connect to the new version soon after an edit.
      streamGraceMs: 1_000,
    },
    {
      clock: systemClock,
      random: systemRandom(),
      bus: broker.connect('data-plane-dp1'),
      front: new SocketFront({ portSetting: '--port' }),
      peerFront: new SocketFront({ portSetting: 'peer' }),
      upstream: new SocketUpstream(),
      tableFile: new FileTable(join(directory, 'tables')),
      callStore,
      deflater: new ZlibDeflater(systemClock),
      jwt: joseJwt,
      tracer: await startTracer(tracingOf(undefined, process.env), 'dp1', logger),
      facts: processFacts(),
      logger,
    },
  );
}
