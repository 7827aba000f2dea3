/** Alerts of the production roles, in virtual time. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { memoryKill } from '../../src/core/model/messages/exit.ts';
import { ROOT } from '../../src/core/model/cluster/token.ts';
import { sandboxId } from '../../src/lib/ids.ts';
import { limits } from '../../src/lib/limits.ts';
import { ApiService } from '../../src/api/server/service.ts';
import type { EditUpkeep } from '../../src/core/model/metadata.ts';
import { BatonError } from '../../src/lib/errors.ts';
import { encodeMetadataCommand } from '../../src/wire/metadata-codec.ts';
import { gistOf, type JsonMessage } from '../upkeep/webhook.ts';
import { CallCluster } from './calls/cluster.ts';
import { CanaryRun } from './canaries.ts';

/**
 * Call it before the cluster runs.
 * @returns the gists of the messages to `chat`; any other receiver refuses
 */
function receive({ world }: CallCluster): string[] {
  const gists: string[] = [];
  world.callWebhook = (url, payload) => {
    if (!url.endsWith('/chat')) return Promise.resolve({ reason: 'refused', retryAfterMs: 0 });
    gists.push(gistOf(JSON.parse(payload?.body ?? '') as JsonMessage));
    return Promise.resolve(undefined);
  };
  return gists;
}

const add = (cluster: CallCluster, name: string, timing: object = { afterMs: 10_000 }): Promise<unknown> =>
  cluster.api('addReceiver', {
    name,
    url: `https://hooks.example/${name}`,
    requestId: `0-receiver-${name}`,
    ...timing,
  });

it('a dead worker stays an open alert under leaders that never knew it, until it is forgotten', async () => {
  const cluster = new CallCluster(1);
  const gists = receive(cluster);
  await cluster.run(async () => {
    await add(cluster, 'chat');
    await cluster.sleep(5_000);
    cluster.world.workers[0]?.process?.kill();
    await cluster.until('the alert', () => gists.length > 0);
    await cluster.sleep(1_000);
    await cluster.api('transferLeadership', { to: '' });
    await cluster.sleep(30_000);
    expect(gists).toEqual(['firing worker/w1']);
    expect((await cluster.api('getStatus', {})).problems).toMatchObject([
      { kind: 'unreported', subject: 'w1' },
    ]);
    expect(await cluster.api('forgetProcesses', { ids: ['w1'] })).toEqual({ ids: ['w1'] });
    expect((await cluster.api('getStatus', {})).problems).toEqual([]);
    await cluster.until('the end', () => gists.includes('resolved worker/w1'));
  });
});

it('the surviving replica reports that there is no leader', async () => {
  const cluster = new CallCluster(2);
  const gists = receive(cluster);
  await cluster.run(async () => {
    await add(cluster, 'chat');
    await cluster.sleep(5_000);
    for (const { process } of cluster.world.replicas.slice(0, 2)) process?.kill();
    await cluster.sleep(30_000);
    cluster.startAll();
    await cluster.sleep(30_000);
    expect(gists).toEqual(['firing leader/', 'resolved leader/']);
  });
});

it('a failing receiver, a dead letter and failing requests are sent', async () => {
  const cluster = new CallCluster(3);
  const gists = receive(cluster);
  await cluster.run(async () => {
    await add(cluster, 'chat');
    await add(cluster, 'watchdog', { heartbeatMs: 60_000 });
    await cluster.deploy('job');
    await cluster.submit('job', { plan: [{ status: 404 }] });
    for (let n = 0; n < 50; n++)
      await Promise.all([cluster.send('/function/job', { plan: [{ status: 500 }] }), cluster.sleep(2_000)]);
    expect(gists.join(', ').split(', ').sort()).toEqual([
      'firing dead-letters/job',
      'firing errors/job',
      'firing receiver/watchdog',
    ]);
    expect((await cluster.api('getStatus', {})).problems).toMatchObject([{ kind: 'receiver' }]);
  });
});

it('abandoned requests are sent for a function that hangs or is overloaded, but not for long polls', async () => {
  const cluster = new CallCluster(7);
  const gists = receive(cluster);
  const call = (name: string, takesMs: number): Promise<unknown> =>
    cluster.send(`/function/${name}`, { plan: [{ takesMs }], patienceMs: 5_000 });
  await cluster.run(async () => {
    await add(cluster, 'chat');
    await cluster.deploy('hangs');
    await cluster.deploy('polls');
    await cluster.deploy('full', { concurrency: 1, max: 1 });
    await call('hangs', 10);
    for (let second = 0; second < 110; second += 2) {
      void call('hangs', 30_000);
      void call('polls', second % 70 === 0 ? 10 : 30_000);
      // Two callers of each wave succeed, and the queue is empty before the next one.
      if (second % 10 === 0) for (let n = 0; n < 6; n++) void call('full', 2_000);
      await cluster.sleep(2_000);
    }
    expect(gists.join(', ').split(', ').sort()).toEqual(['firing errors/full', 'firing errors/hangs']);
  });
});

it('abandoned requests are sent for a function that has no queue and also succeeds, if it is limited by CPU', async () => {
  const cluster = new CallCluster(8, { replicas: 1, workers: 1, lyingDisks: false });
  const gists = receive(cluster);
  cluster.world.sandboxes.cores = 1;
  await cluster.run(async () => {
    await add(cluster, 'chat');
    await cluster.deploy('busy', { min: 1, target: 1 });
    for (let second = 0; second < 100; second++) {
      const work = second % 10 === 0 ? { takesMs: 1 } : { cpuMs: 6_000 };
      void cluster.send('/function/busy', { plan: [work], patienceMs: 5_000 });
      await cluster.sleep(1_000);
    }
    expect(gists).toEqual(['firing errors/busy']);
  });
});

it('a quiet function that keeps failing is one alert, also under a new leader, until a success', async () => {
  const cluster = new CallCluster(9, { workers: 1, dataPlanes: 1, lyingDisks: false });
  const gists = receive(cluster);
  await cluster.run(async () => {
    await add(cluster, 'chat');
    await cluster.deploy('form');
    for (let n = 0; n < 5; n++) {
      expect(gists).toEqual([]);
      await cluster.send('/function/form', { method: 'POST', plan: [{ status: 500 }] });
      await cluster.sleep(25_000);
    }
    expect(await cluster.world.leader()?.controlPlane?.functionSeries('')).toContain(
      'baton_function_failing{function="form"} 1',
    );
    await cluster.api('transferLeadership', { to: '' });
    await cluster.sleep(150_000);
    expect(gists).toEqual(['firing errors/form']);
    await cluster.send('/function/form');
    await cluster.until('the end', () => gists.includes('resolved errors/form'));
  });
});

it('kills for memory are crashes, for the alert and for Prometheus', async () => {
  const cluster = new CallCluster(10, { replicas: 1, workers: 1, dataPlanes: 1, lyingDisks: false });
  const gists = receive(cluster);
  const series = () => cluster.world.leader()?.controlPlane?.functionSeries('');
  await cluster.run(async () => {
    await add(cluster, 'chat');
    await cluster.deploy('leak', { min: 1 });
    expect(await series()).toContain('baton_function_crashes_total{function="leak"} 0');
    for (let n = 0; n < 3; n++) {
      await cluster.sleep(35_000);
      const { rows } = await cluster.api('listSandboxes', {});
      for (const { id } of rows)
        for (const { process, driver } of cluster.world.workers)
          process?.enter(() => driver?.crash(sandboxId(id), memoryKill('in any words')));
    }
    await cluster.until('the alert', () => gists.includes('firing crashes/leak'));
    expect(await series()).toContain('baton_function_crashes_total{function="leak"} 3');
  });
});

it('a rolled-back canary is sent', async () => {
  const run = new CanaryRun(1, { 2: 1 });
  const gists = receive(run.cluster);
  await run.run(async () => {
    await add(run.cluster, 'chat');
    await run.ended();
    run.hasTraffic = false;
    await run.cluster.until('the notice', () => gists.length > 0);
    expect(gists).toEqual([expect.stringMatching(/^firing canary\/\w+$/)]);
  });
});

it('a process that crashes every 40 s is one alert, also under a new leader, until it keeps running', async () => {
  const cluster = new CallCluster(4);
  const gists = receive(cluster);
  cluster.world.sandboxes.commandOf = () => ({ takesMs: 40_000, exitStatus: 1 });
  await cluster.run(async () => {
    await add(cluster, 'chat');
    await cluster.deploy('job', { web: false, processes: { work: { command: 'work', count: 1 } } });
    await cluster.sleep(145_000);
    expect(gists).toEqual(['firing crashes/job']);
    await cluster.api('transferLeadership', { to: '' });
    await cluster.sleep(130_000);
    expect(gists).toEqual(['firing crashes/job']);
    cluster.world.sandboxes.commandOf = () => ({ takesMs: undefined });
    await cluster.until('the end', () => gists.includes('resolved crashes/job'), 180_000);
  });
});

it('a slow loop of crashes is found although other events displace its exits', async () => {
  const cluster = new CallCluster(4);
  const gists = receive(cluster);
  cluster.world.sandboxes.commandOf = () => ({ takesMs: 40_000, exitStatus: 1 });
  await cluster.run(async () => {
    await add(cluster, 'chat');
    await cluster.deploy('job', { web: false, processes: { work: { command: 'work', count: 1 } } });
    await cluster.sleep(100_000);
    for (let i = 0; i < 2 * limits.events; i++)
      cluster.world.leader()?.controlPlane?.addEvent('placed', 'other', '', ROOT);
    await cluster.sleep(45_000);
    expect(gists).toEqual(['firing crashes/job']);
  });
});

it('the only replica that returns after the loss of all reports that there is no leader', async () => {
  const cluster = new CallCluster(5);
  const { world } = cluster;
  const gists = receive(cluster);
  await cluster.run(async () => {
    await add(cluster, 'chat');
    await cluster.sleep(5_000);
    for (const { process } of world.replicas) process?.kill();
    for (const replica of world.replicas.slice(-1)) world.startReplica(replica);
    await cluster.sleep(30_000);
    expect(gists).toEqual(['firing leader/']);
  });
});

it('a brief status with allProblems names a failing function', async () => {
  const cluster = new CallCluster(6);
  await cluster.run(async () => {
    const request = { brief: true, allProblems: true, pageSize: 1 };
    await cluster.deploy('job', { min: 1 });
    await cluster.sleep(5_000);
    expect(await cluster.api('getStatus', request)).toMatchObject({ problems: [], functions: [] });
    for (const { process } of cluster.world.workers) process?.kill();
    await cluster.sleep(20_000);
    const { problems } = await cluster.api('getStatus', request);
    expect(problems).toContainEqual(expect.objectContaining({ kind: 'function', subject: 'job' }));
  });
});

it('the heartbeat stops while the leader cannot read the status', async () => {
  const cluster = new CallCluster(7);
  let beats = 0;
  cluster.world.callWebhook = () => {
    beats++;
    return Promise.resolve(undefined);
  };
  await cluster.run(async () => {
    await add(cluster, 'watchdog', { heartbeatMs: 2_000 });
    await cluster.until('a heartbeat', () => beats > 0);
    const fault = vi
      .spyOn(ApiService.prototype, 'ownStatus')
      .mockRejectedValue(new BatonError('io', 'broken'));
    onTestFinished(() => fault.mockRestore());
    await cluster.sleep(25_000);
    beats = 0;
    await cluster.sleep(10_000);
    expect(beats).toBe(0);
    fault.mockRestore();
    await cluster.until('the next heartbeat', () => beats > 0);
  });
});

it('a receiver that is still paused a day after its restore is a problem', async () => {
  const cluster = new CallCluster(8);
  const { world } = cluster;
  const problems = async (): Promise<string[]> =>
    (await cluster.api('getStatus', {})).problems.map(({ message }) => message);
  await cluster.run(async () => {
    await add(cluster, 'chat');
    const [entry] = (await world.leader()?.controlPlane?.read())?.tables.upkeep.backup() ?? [];
    await cluster.api('removeReceiver', { name: 'chat', requestId: '0-remove-chat' });
    await cluster.api('restore', {
      entry: encodeMetadataCommand(entry as EditUpkeep),
      requestId: '0-restore-chat',
    });
    expect(await problems()).toEqual([]);
    for (const skew of world.skews.values()) skew.wallMs += 86_400_000;
    await cluster.sleep(15_000);
    expect(await problems()).toEqual(['alerts are still paused, over a day after the restore']);
    await cluster.api('resumeAlerts', { requestId: '0-resume-chat' });
    expect(await problems()).toEqual([]);
  });
});
