/** One data plane as a process. */
import { join } from 'node:path';
import { hostId } from '../../adapters/system/host-id.ts';
import { JailAddresses } from '../../sandbox/jail/network/jail-addresses.ts';
import { SocketFront } from '../../proxy/server/front.ts';
import { Certificates } from '../../proxy/server/tls.ts';
import { SocketUpstream } from '../../proxy/client/upstream.ts';
import { joseJwt } from '../../adapters/jwt/jose-jwt.ts';
import { natsBus } from '../../adapters/nats/nats-bus.ts';
import { startTracer } from '../../adapters/otel/start-tracer.ts';
import { systemClock } from '../../os/clock.ts';
import { nodeMetrics } from '../../adapters/system/node-metrics.ts';
import { ZlibDeflater } from '../../adapters/system/deflater.ts';
import { systemRandom } from '../../adapters/system/random.ts';
import { FileTable } from '../../adapters/table-file/file.ts';
import { withinRanges } from '../../config/address-range.ts';
import { loadDataPlaneFile, publishedUrl } from '../../config/data-plane.ts';
import { tracingOf } from '../../config/tracing.ts';
import { DATA_PLANE_DEFAULTS } from '../../data-plane/config.ts';
import { throttledWarning } from '../../data-plane/invocation/warnings.ts';
import { DataPlane } from '../../data-plane/data-plane.ts';
import { limits } from '../../lib/limits.ts';
import { subjects } from '../../wire/subjects.ts';
import { clusterClock, clusterTime } from './cluster-clock.ts';
import { watchCondition } from './condition.ts';
import { processFacts } from './facts.ts';
import { joinRecordOf } from './joined.ts';
import { beginProcess } from './lifecycle.ts';
import { followServers } from './nats-servers.ts';
import { publicFrontOf } from './public-front.ts';
import { callStoreOf } from './queue.ts';
import { SharedPorts } from './shared-ports.ts';
import { identityOf, warnOfPlain } from './tls.ts';

/** Callers may be far away, behind proxies, or slow. */
const LAST_CALL_MS = 1_000;

export async function runDataPlane(path: string, isEphemeral = false): Promise<void> {
  const file = loadDataPlaneFile(path);
  const { logger, untilStopped } = beginProcess(file.log.level, {
    component: 'data-plane',
    id: file.dataPlane,
  });
  const identity = identityOf(file, { peer: file.peer.host }, logger, 'data-plane');
  const host = file.sharedPorts && new SharedPorts(file.dataPlane, file.sharedPorts);
  const shared = host?.agentPorts;
  const lists = followServers(path, file, loadDataPlaneFile, logger, (next) => host?.onFile(next));
  const bus = natsBus(
    {
      ...file.nats,
      ...lists.bus,
      identity,
      name: file.dataPlane,
      beacons: subjects(file.cluster).beacons,
      system: undefined,
    },
    systemClock,
    logger,
  );
  const callStore = callStoreOf(file, lists, identity, logger);
  const { callerIdleMs } = file;
  const { tls } = file.caller;
  const certificates = tls.length === 0 ? undefined : new Certificates(tls, logger);
  if (certificates === undefined) warnOfPlain({ caller: file.caller.host }, 'caller.tls', logger);
  const callerScheme = certificates === undefined ? 'http' : 'https';
  const isListed = withinRanges(file.trustedProxies);
  const jails = new JailAddresses();
  // This host's functions reach the public ports directly, and a range such as 10.0.0.0/8 may include their
  // addresses.
  const isTrustedProxy = (address: string): boolean => isListed(address) && !jails.has(address);
  const proxyProtocolFrom = file.proxyProtocol ? isTrustedProxy : undefined;
  const forCallers = {
    shared,
    proxyProtocolFrom,
    onMalformedProxyHeader: throttledWarning(
      systemClock,
      logger,
      'malformed PROXY header; closing the connection',
    ),
    // A TCP balancer cannot move an open connection.
    isCutOff: (): boolean => file.proxyProtocol && dataPlane.isCutOff,
    bodyIdleMs: callerIdleMs,
    idleTimeoutMs: file.callerKeepAliveMs,
    lastCallMs: LAST_CALL_MS,
  };
  const dataPlane = new DataPlane(
    {
      ...DATA_PLANE_DEFAULTS,
      cluster: file.cluster,
      id: file.dataPlane,
      caller: file.caller,
      callerScheme,
      public: file.public && { ...file.public, host: file.public.host ?? file.caller.host },
      peer: file.peer,
      admin: file.admin,
      peerScheme: identity === undefined ? 'tcp' : 'tls',
      advertiseHost: file.advertiseHost,
      advertiseUrl: file.advertiseUrl ?? publishedUrl(callerScheme, process.env),
      domain: file.domain,
      peerToken: file.tokens.dataPlane,
      isTrustedProxy,
      lookupTimeoutMs: file.lookupTimeoutMs,
      drainGraceMs: file.drainGraceMs,
      callGraceMs: file.callGraceMs,
      streamGraceMs: file.streamGraceMs,
      slowRequestMs: file.slowRequestMs,
      accessLog: file.accessLog,
      hostId: hostId(process.env),
      isEphemeral,
    },
    {
      clock: clusterClock,
      clusterTime,
      random: systemRandom(),
      bus,
      callStore,
      front: new SocketFront({ ...forCallers, portSetting: 'caller.port', certificates }),
      publicFront: file.public && publicFrontOf(file.stateDir, certificates, forCallers),
      // The data plane that received the request from the caller applies its limits first.
      peerFront: new SocketFront({
        portSetting: 'peer.port',
        identity,
        bodyIdleMs: 2 * callerIdleMs,
        // All gRPC calls from another data plane share one.
        streamsPerConnection: limits.connectionsPerAddress,
      }),
      // Some balancers send the header with their health checks too.
      adminFront: file.admin && new SocketFront({ portSetting: 'admin.port', proxyProtocolFrom, shared }),
      host: host?.listeners({
        certificates,
        bodyIdleMs: callerIdleMs,
        idleTimeoutMs: file.callerKeepAliveMs,
      }),
      upstream: new SocketUpstream({ idleMs: file.sandboxIdleMs, identity, takesSockets: true }),
      tableFile: new FileTable(join(file.stateDir, 'tables')),
      joinRecord: joinRecordOf(file, logger),
      deflater: new ZlibDeflater(clusterClock),
      jwt: joseJwt,
      peers: identity?.peers,
      tracer: await startTracer(tracingOf(file.tracing, process.env), file.dataPlane, logger),
      keySetFile: FileTable.synced(join(file.stateDir, 'key-sets')),
      facts: processFacts({
        identity,
        callers: () => certificates?.all ?? [],
        condition: watchCondition(file.stateDir),
      }),
      logger,
      processMetrics: nodeMetrics(),
    },
  );
  await shared?.untilUnpaused();
  await dataPlane.start();
  shared?.announceUp();
  logger.info({ caller: dataPlane.callerPort, peer: dataPlane.peerPort }, 'data plane is up');
  // The only data plane of a host gives a grace to its running requests, and another to those that came
  // meanwhile.
  const graceMs = file.drainGraceMs * (host === undefined ? 1 : 2);
  await untilStopped(async (extend) => {
    await dataPlane.stop((running) => extend(`waiting for running asynchronous calls: ${running}`));
    await Promise.all([bus.close(), callStore.close()]);
    shared?.close();
  }, graceMs);
  process.exit(0);
}
