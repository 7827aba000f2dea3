/**
 * Strangers repeat the messages of real processes with another version. One before the last release is
 * refused.
 */
import { expect, it } from 'vitest';
import { OLDEST_PEER_VERSION } from '../../src/core/model/capabilities.ts';
import {
  decodeDataPlaneMessage,
  encodeDataPlaneMessage,
  encodePull,
} from '../../src/wire/data-plane-codec.ts';
import { decodeWorkerReport, encodeWorkerReport } from '../../src/wire/worker-codec.ts';
import { CallCluster } from './calls/cluster.ts';
import { SimProcess } from './process.ts';

const TOO_OLD = OLDEST_PEER_VERSION - 1;

/** Until `stop`, worker w9 and data plane dp9 send what w1 and dp1 send. */
function imitate({ world }: CallCluster, version: number) {
  const { network, scheduler } = world;
  const worker = network.connect(new SimProcess('w9', scheduler), 'worker-w9');
  const dataPlane = network.connect(new SimProcess('dp9', scheduler), 'data-plane-dp9');
  const observe = network.onMessage;
  const received = new Set<string>();
  network.onMessage = (from, subject, payload) => {
    if (subject.includes('.worker.w9.')) received.add('notice');
    if (subject === '_INBOX_data-plane-dp9.pull') received.add('table');
    if (from !== 'w9' && from !== 'dp9') observe(from, subject, payload);
    if (subject.endsWith('.heartbeat.w1')) {
      const report = decodeWorkerReport(payload);
      // A gap in its changes makes a leader ask for an inventory.
      if (report.kind === 'heartbeat')
        worker.publish(
          subject.replace(/w1$/, 'w9'),
          encodeWorkerReport({
            ...report,
            sinceVersion: report.version + 1,
            version: report.version + 1,
            specVersion: version,
          }),
        );
    } else if (subject.endsWith('.report.dp1')) {
      const report = decodeDataPlaneMessage(payload);
      if (report.kind !== 'report') return;
      dataPlane.publish(
        subject.replace(/dp1$/, 'dp9'),
        encodeDataPlaneMessage({ ...report, settingsVersion: version }),
      );
      const pull = encodePull({ stream: 'specs', bound: 0, chunk: 0, settingsVersion: version });
      dataPlane.publish(subject.replace(/report.dp1$/, 'pull.dp9'), pull, '_INBOX_data-plane-dp9.pull');
    }
  };
  return { received, stop: () => void (network.onMessage = observe) };
}

const refusedIn = ({ world }: CallCluster): string[] =>
  [...(world.leader()?.controlPlane?.olderProcesses() ?? [])].sort();

it.each([
  ['before the last release get nothing, and are named', TOO_OLD, [], ['data plane dp9', 'worker w9']],
  ['of the last release are served', OLDEST_PEER_VERSION, ['notice', 'table'], []],
])('a worker and a data plane %s', (_, version, received, refused) => {
  const cluster = new CallCluster(1, { dataPlanes: 1 });
  return cluster.run(async () => {
    await cluster.deploy('app', {});
    const strangers = imitate(cluster, version);
    await cluster.sleep(3_000);
    expect([[...strangers.received].sort(), refusedIn(cluster)]).toEqual([received, refused]);
    strangers.stop();
    await cluster.sleep(6_000);
    expect(refusedIn(cluster)).toEqual([]);
    await cluster.deploy('next', {});
  });
});
